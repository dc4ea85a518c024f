import { closeWithTest, stopClock } from "@raftkv/kit";
import { Op, RaftKvError, putReply } from "@raftkv/protocol";
import { expect } from "chai";
import type { Reply, WireRequest } from "@raftkv/protocol";
import { Logins } from "../../dist/requests/logins.js";
import { settle, track } from "../support/settle.js";
import { refusalWith, received } from "../support/plain-parts.js";

// `Logins` authenticates a client's connections, here as "ann". From cheapest to dearest, the proofs are the
// connection's existing login, a ticket from an earlier login, and the password.

const ACCEPTED = {
  requestId: 2,
  op: Op.login,
  enabled: true,
  user: "ann",
  ticket: "ticket",
  ttlMs: 60_000,
} as const;
const NOBODY = { ...ACCEPTED, user: null, ticket: null };
const REFUSED = refusalWith("LOGIN_FAILED");
const UNAVAILABLE = refusalWith("UNAVAILABLE");

/** Returns a fake connection that gives the replies in turn, and is lost once they have run out. */
function connectionAnswering(replies: Reply[]) {
  return {
    address: "n1:1",
    hasFailed: false,
    /** The ticket or password of each proof, or "connection" for a proof without a secret. */
    proofs: [] as string[],
    fail() {
      this.hasFailed = true;
    },
    async logIn(_id: number, request: WireRequest) {
      // The proof is a list of its kind and its fields, of which the last is the secret.
      const secret: Uint8Array | undefined = Object.values(Object(request[3]))
        .slice(1)
        .findLast((field) => field instanceof Uint8Array);
      this.proofs.push(secret === undefined ? "connection" : Buffer.from(secret).toString());
      return replies.shift() ?? null;
    },
  };
}

function newLogins({ hasTls = false, password = async () => Buffer.from("password") } = {}): Logins {
  const owner = { hasTls, nextRequestId: () => 2, anyConnection: () => null };
  const logins = new Logins({ user: "ann", password }, 60_000, owner);
  closeWithTest({ close: async () => logins.close() });
  return logins;
}

describe("Logins", () => {
  it("keeps its ticket for the next hello if a quota refuses one more connection (C5)", async () => {
    const logins = newLogins();
    await logins.logIn(connectionAnswering([ACCEPTED]));
    const overQuota = refusalWith("QUOTA_EXCEEDED");
    const failure = await logins.logIn(connectionAnswering([overQuota, overQuota]));
    expect([failure?.code, logins.ticket]).to.deep.equal(["QUOTA_EXCEEDED", "ticket"]);
  });

  it("holds a refused password back for a while, but not a new one or one that a caller insists on (A7)", async () => {
    const clock = stopClock();
    let password = "old";
    const logins = newLogins({ password: async () => Buffer.from(password) });
    async function sent(insists = false): Promise<string[]> {
      const connection = connectionAnswering([REFUSED]);
      expect(await logins.logIn(connection, { insists })).to.include({ code: "LOGIN_FAILED" });
      return connection.proofs;
    }
    expect([await sent(), await sent(), await sent(true)]).to.deep.equal([["old"], [], ["old"]]);
    clock.nowMs = 60_001;
    expect([await sent(), await sent()]).to.deep.equal([["old"], []]);
    password = "new";
    expect(await sent()).to.deep.equal(["new"]);
  });

  it("renews with the cheapest proof that the node accepts", async () => {
    /** Logs in, and then returns the proofs of a renewal that gets these replies. */
    async function proofsOfRenewal(...replies: Reply[]): Promise<string[]> {
      const logins = newLogins();
      await logins.logIn(connectionAnswering([ACCEPTED]));
      const connection = connectionAnswering(replies);
      const isRenewal = true;
      expect(await logins.logIn(connection, { isRenewal })).to.equal(null);
      return connection.proofs;
    }
    const noTicket = { ...ACCEPTED, ticket: null };
    const noUsers = { ...NOBODY, enabled: false };
    const asBob = { ...ACCEPTED, user: "bob", ticket: "bob's" };
    const allThree = ["connection", "ticket", "password"];
    expect(await proofsOfRenewal(ACCEPTED)).to.deep.equal(["connection"]);
    expect(await proofsOfRenewal(UNAVAILABLE)).to.deep.equal(["connection"]);
    expect(await proofsOfRenewal(noTicket, noTicket)).to.deep.equal(["connection", "ticket"]);
    expect(await proofsOfRenewal(noUsers, noUsers)).to.deep.equal(["connection", "ticket"]);
    expect(await proofsOfRenewal(asBob, asBob, ACCEPTED)).to.deep.equal(allThree);
    expect(await proofsOfRenewal(REFUSED, REFUSED, ACCEPTED)).to.deep.equal(allThree);
  });

  it("withholds its ticket after a refusal, but not after a lost connection", async () => {
    const logins = newLogins();
    async function logInWith(replies: Reply[]) {
      const error = await logins.logIn(connectionAnswering(replies));
      return { code: error?.code ?? null, ticket: logins.ticket };
    }
    const lostConnection: Reply[] = [];
    expect(await logInWith([ACCEPTED])).to.deep.equal({ code: null, ticket: "ticket" });
    expect(await logInWith(lostConnection)).to.deep.equal({ code: null, ticket: "ticket" });
    expect(await logInWith([REFUSED, REFUSED])).to.deep.equal({ code: "LOGIN_FAILED", ticket: null });
    expect(await logInWith([ACCEPTED])).to.deep.equal({ code: null, ticket: "ticket" });
  });

  it("sends an empty password until the node drops the certificate's user, if it has no password (A5)", async () => {
    async function proofsOfThreeLogins({ hasTls }: { hasTls: boolean }): Promise<string[]> {
      const password = () => Promise.reject(new RaftKvError("LOGIN_FAILED", ""));
      const logins = newLogins({ hasTls, password });
      // The refusal of the second login shows that the node has dropped the user.
      const connection = connectionAnswering([UNAVAILABLE, REFUSED]);
      for (let login = 0; login < 3; login += 1) await logins.logIn(connection);
      return connection.proofs;
    }
    expect(await proofsOfThreeLogins({ hasTls: true })).to.deep.equal(["", ""]);
    expect(await proofsOfThreeLogins({ hasTls: false })).to.deep.equal([]);
  });

  it("closes a connection that answers with another operation", async () => {
    const connection = connectionAnswering([received(putReply(2, 1))]);
    await newLogins().logIn(connection);
    expect(connection.hasFailed).to.equal(true);
  });

  it("does not wait for another connection's password if it has a ticket to try", async () => {
    const passwords = [Promise.resolve(Buffer.from("password"))];
    stopClock();
    const logins = newLogins({ password: () => passwords.shift() ?? new Promise(() => {}) });
    await logins.logIn(connectionAnswering([ACCEPTED]));
    // This node refuses the ticket, and the password for it never arrives.
    void logins.logIn(connectionAnswering([REFUSED]));
    await settle();
    const login = track(logins.logIn(connectionAnswering([ACCEPTED])));
    await settle();
    expect(login.state).to.equal("resolved");
  });

  it("keeps trying to renew its ticket while it has no connection, but not after a refusal", async () => {
    const timers = stopClock();
    const logins = newLogins();
    await logins.logIn(connectionAnswering([ACCEPTED]));
    timers.fire();
    await settle();
    expect(timers.delays()).to.have.length(1);
    await logins.logIn(connectionAnswering([REFUSED, REFUSED]));
    timers.fire();
    await settle();
    expect(timers.delays()).to.deep.equal([]);
  });

  it("sets no timer for a ticket that arrives after it is closed (C4)", async () => {
    const timers = stopClock();
    const logins = newLogins();
    const login = logins.logIn(connectionAnswering([ACCEPTED]));
    logins.close();
    await login;
    expect(timers.delays()).to.deep.equal([]);
  });
});
