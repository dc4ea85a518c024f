// A login request is `[id, op, deadlineMs, proof]`. The proof is `[1, user, password]`, `[2, ticket]`, or `[3]`, which
// asks about the connection's present login and so renews its ticket. A ticket is an expiring substitute for the
// password. Each test stubs the node's side as `logIn`, which `logins.logIn`, the method under test, calls.
import { Op, REPLY_ERROR } from "@raftkv/protocol";
import type { WireRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { Logins } from "../../dist/requests/logins.js";
import type { Connection } from "../../dist/transport/connection.js";

describe("Logins", () => {
  it("sends the password once for concurrent connections, and renews the ticket even at a busy node", async () => {
    const proofs: string[] = [];
    let onRenewal = (): void => {};
    const renewed = new Promise<void>((resolve) => (onRenewal = resolve));
    // The node first issues ticket A, which lasts 100 ms. It refuses the first renewal, and then issues ticket B.
    const logIn = async (_id: number, request: WireRequest): Promise<object> => {
      const [kind, ticket] = request[3] as [number, unknown];
      const proof = ["password", `ticket ${String(ticket)}`, "connection"][kind - 1] ?? "";
      proofs.push(proof);
      if (proof === "connection" && !proofs.slice(0, -1).includes(proof))
        return { op: REPLY_ERROR, code: "OVERLOADED", retryAfterMs: 1 };
      if (proof === "connection") onRenewal();
      const isRenewed = proofs.includes("connection");
      return { op: Op.login, user: "ann", ticket: isRenewed ? "B" : "A", ttlMs: isRenewed ? 3_600_000 : 100 };
    };
    const connection = (): Connection => ({ logIn }) as unknown as Connection;
    const first = connection();
    const credentials = { user: "ann", password: async () => Buffer.from("secret") };
    const logins = new Logins(credentials, 60_000, { nextRequestId: () => 2, anyConnection: () => first });
    try {
      await Promise.all([logins.logIn(first), logins.logIn(connection())]);
      await renewed;
      // This call sends nothing. It joins the renewal on `first`, and so waits until ticket B is stored.
      await logins.logIn(first);
      await logins.logIn(connection());
      expect(proofs).to.deep.equal(["password", "ticket A", "connection", "connection", "ticket B"]);
    } finally {
      logins.close();
    }
  });

  // Before protocol version 5, a node keeps the certificate's user after a failed login. The client must then end the
  // connection if that user may be somebody other than ann. The stub refuses ann's password, and answers the proof
  // `[3]` with the certificate's user.
  //
  // Each row has the protocol version, the user whom the client's certificate names, and whether the connection is kept
  // when ann's login fails. "a later user" is a certificate that the node does not map to a user yet.
  for (const [version, certified, isKept] of [
    [4, "root", false],
    [4, "ann", true],
    [4, null, true],
    [4, "a later user", false],
    [5, "root", true],
  ] as const)
    it(`A5: a failed login ${isKept ? "keeps" : "ends"} a connection of version ${version} with the certificate of ${certified ?? "nobody"}`, async () => {
      for (const code of ["UNAVAILABLE", "LOGIN_FAILED"]) {
        const logIn = async (_id: number, request: WireRequest): Promise<object> =>
          (request[3] as unknown[])[1] === "ann"
            ? { op: REPLY_ERROR, code, message: "not now", retryable: code === "UNAVAILABLE", leader: null }
            : {
                op: Op.login,
                enabled: true,
                user: certified === "a later user" ? null : certified,
                ticket: null,
                ttlMs: 0,
              };
        const ends: Error[] = [];
        const connection = {
          logIn,
          hasCertificate: certified !== null,
          welcome: { version },
          fail: (error: Error) => ends.push(error),
        };
        const credentials = { user: "ann", password: async () => Buffer.from("secret") };
        const owner = { hasTls: true, nextRequestId: () => 2, anyConnection: () => null };
        const logins = new Logins(credentials, 60_000, owner);
        const failure = await logins.logIn(connection as unknown as Connection);
        logins.close();
        // `logins.logIn` resolves with null for a retryable error, which here is UNAVAILABLE.
        expect([failure?.code ?? "UNAVAILABLE", ends.length]).to.deep.equal([code, isKept ? 0 : 1]);
      }
    });

  // The client sends an empty password, because the attempt makes the node drop the certificate's user.
  it("names its user to the node over TLS even if it cannot get the password (A5)", async () => {
    const sent: unknown[] = [];
    const logIn = async (_id: number, request: readonly unknown[]) => {
      sent.push((request.at(-1) as unknown[])[1]);
      return { op: Op.login, user: null, ticket: null, ttlMs: 0 };
    };
    const failure = Object.assign(new Error("the vault is sealed"), { retryable: false });
    const credentials = { user: "ann", password: () => Promise.reject(failure) };
    for (const hasTls of [false, true]) {
      const logins = new Logins(credentials, 60_000, {
        hasTls,
        nextRequestId: () => 2,
        anyConnection: () => null,
      });
      expect(await logins.logIn({ logIn } as unknown as Connection)).to.equal(failure);
      expect(sent).to.deep.equal(hasTls ? ["ann"] : []);
      logins.close();
    }
  });
});
