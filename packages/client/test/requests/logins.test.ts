import { Op, REPLY_ERROR, RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { Logins } from "../../dist/requests/logins.js";

// `Logins` authenticates a client's connections, here as "ann". From cheapest to dearest, the proofs are the
// connection's existing login, a ticket from an earlier login (here "issued"), and the password. The second argument of
// `Logins.logIn` marks a renewal. A fake connection that has run out of replies acts as lost.

const ACCEPTED = { op: Op.login, enabled: true, user: "ann", ticket: "issued", ttlMs: 60_000 };
const REFUSED = { op: REPLY_ERROR, code: "LOGIN_FAILED", message: "" };
const NOBODY = { ...ACCEPTED, user: null, ticket: null };

/** Returns a connection that gives the replies in turn, and records the secret in each proof. */
function answering(replies: object[], { version = 5, hasCertificate = false } = {}) {
  return {
    welcome: { version },
    hasCertificate,
    hasFailed: false,
    proofs: [] as string[],
    fail() {
      this.hasFailed = true;
    },
    async logIn(_: number, [, , , fields]: [number, number, number, Uint8Array[]]) {
      this.proofs.push(fields.length === 1 ? "connection" : Buffer.from(fields.at(-1) ?? []).toString());
      return replies.shift() ?? null;
    },
  };
}

describe("Logins", () => {
  const opened: Logins[] = [];
  afterEach(() => {
    for (const logins of opened.splice(0)) logins.close();
  });

  function newLogins(hasTls = false, password = async () => Buffer.from("password")): Logins {
    const logins = new Logins({ user: "ann", password }, 60_000, {
      hasTls,
      nextRequestId: () => 2,
      anyConnection: () => null,
    });
    opened.push(logins);
    return logins;
  }

  it("sends the password once for connections that log in together", async () => {
    const [logins, one, other] = [newLogins(), answering([ACCEPTED]), answering([ACCEPTED])];
    await Promise.all([one, one, other].map((connection) => logins.logIn(connection as never)));
    expect([one.proofs, other.proofs, logins.ticket]).to.deep.equal([["password"], ["issued"], "issued"]);
  });

  it("renews with the cheapest proof that the node accepts", async () => {
    const [noTicket, noUsers, asBob] = [
      { ...ACCEPTED, ticket: null },
      { ...NOBODY, enabled: false },
      { ...ACCEPTED, user: "bob", ticket: "bob's" },
    ];
    // Each row lists the node's replies. All but the last make the client try the next proof.
    for (const replies of [
      [ACCEPTED],
      [noTicket, noTicket],
      [noUsers, noUsers],
      [asBob, asBob, ACCEPTED],
      [REFUSED, REFUSED, ACCEPTED],
      [{ ...REFUSED, code: "UNAVAILABLE" }],
    ]) {
      const [logins, connection] = [newLogins(), answering([...replies])];
      await logins.logIn(answering([ACCEPTED]) as never);
      expect(await logins.logIn(connection as never, true)).to.equal(null);
      expect(connection.proofs).to.deep.equal(["connection", "issued", "password"].slice(0, replies.length));
    }
  });

  it("withholds its ticket after a refusal, but not after a lost connection", async () => {
    const logins = newLogins();
    for (const [replies, code, ticket] of [
      [[ACCEPTED], undefined, "issued"],
      [[], undefined, "issued"],
      [[REFUSED, REFUSED], "LOGIN_FAILED", null],
      [[ACCEPTED], undefined, "issued"],
    ] as const)
      expect([(await logins.logIn(answering([...replies]) as never))?.code, logins.ticket]).to.deep.equal([
        code,
        ticket,
      ]);
  });

  it("closes a connection on which an older node may take it for another user (A5)", async () => {
    // The node refuses the password, and then says that the connection belongs to `user`. `version` is its protocol's.
    for (const [hasTls, version, user, hasCertificate, closes] of [
      [true, 4, "bob", true, true],
      [true, 5, "bob", true, false],
      [false, 4, "bob", true, false],
      [true, 4, "ann", true, false],
      [true, 4, null, true, true],
      [true, 4, null, false, false],
    ] as const) {
      const connection = answering([REFUSED, { ...NOBODY, user }], { version, hasCertificate });
      await newLogins(hasTls).logIn(connection as never);
      expect(connection.hasFailed).to.equal(closes);
    }
  });

  it("sends an empty password until the node drops the certificate's user, if it has no password (A5)", async () => {
    for (const hasTls of [true, false]) {
      const logins = newLogins(hasTls, () => Promise.reject(new RaftKvError("LOGIN_FAILED", "")));
      const connection = answering([{ ...REFUSED, code: "UNAVAILABLE" }, REFUSED]);
      for (let round = 0; round < 3; round += 1) await logins.logIn(connection as never);
      expect(connection.proofs).to.deep.equal(hasTls ? ["", ""] : []);
    }
  });

  it("closes a connection that answers with another operation", async () => {
    const connection = answering([{ op: Op.put }]);
    await newLogins().logIn(connection as never);
    expect(connection.hasFailed).to.equal(true);
  });
});
