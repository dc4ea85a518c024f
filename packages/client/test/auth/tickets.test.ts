// A ticket is an expiring substitute for the password. A login that offers the "connection" as its proof asks about the
// connection's present user, and so renews its ticket.
import { closeWithTest } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import type { WireRequest, Reply } from "@raftkv/protocol";
import { expect } from "chai";
import { Logins } from "../../dist/requests/logins.js";
import type { LoginsOwner, LoginConnection } from "../../dist/requests/logins.js";
import { refusalWith } from "../support/plain-parts.js";

const LOGIN = { requestId: 2, op: Op.login, enabled: true } as const;
const ANN = { user: "ann", password: async () => Buffer.from("secret") };

function newLogins(owner: Partial<LoginsOwner>, credentials = ANN): Logins {
  const defaults = { nextRequestId: () => 2, anyConnection: () => null };
  const logins = new Logins(credentials, 60_000, { ...defaults, ...owner });
  closeWithTest({ close: async () => logins.close() });
  return logins;
}

/** Describes the proof in a login request, which is `[id, op, deadlineMs, [kind, user or ticket, …]]`. */
function proofIn(request: WireRequest): string {
  const [kind, userOrTicket] = request[3] as [number, unknown];
  if (kind === 1) return `password of ${String(userOrTicket)}`;
  if (kind === 2) return `ticket ${String(userOrTicket)}`;
  return kind === 3 ? "connection" : "unknown";
}

/** Returns a fake connection whose node answers each login with `replyTo`. */
function connectionTo(replyTo: (proof: string) => Reply): LoginConnection {
  const logIn = async (_id: number, request: WireRequest) => replyTo(proofIn(request));
  return { address: "n1:1", fail() {}, logIn };
}

describe("Logins", () => {
  it("sends the password once for concurrent connections, and renews the ticket even at a busy node", async () => {
    const proofs: string[] = [];
    let onRenewal = (): void => {};
    const renewed = new Promise<void>((resolve) => (onRenewal = resolve));
    function busyNode(proof: string): Reply {
      proofs.push(proof);
      const renewals = proofs.filter((one) => one === "connection").length;
      if (renewals === 0) return { ...LOGIN, user: "ann", ticket: "A", ttlMs: 100 };
      if (renewals === 1) return refusalWith("OVERLOADED", { retryAfterMs: 1 });
      onRenewal();
      return { ...LOGIN, user: "ann", ticket: "B", ttlMs: 3_600_000 };
    }
    const first = connectionTo(busyNode);
    const logins = newLogins({ anyConnection: () => first });

    await Promise.all([logins.logIn(first), logins.logIn(connectionTo(busyNode))]);
    await renewed;
    // This call sends nothing. It joins the renewal on `first`, and so waits until ticket B is stored.
    await logins.logIn(first);
    await logins.logIn(connectionTo(busyNode));
    expect(proofs).to.deep.equal(["password of ann", "ticket A", "connection", "connection", "ticket B"]);
  });

  // The client sends an empty password, because the attempt makes the node drop the certificate's user.
  it("names its user to the node over TLS even if it cannot get the password (A5)", async () => {
    const sealed = Object.assign(new Error("the vault is sealed"), { retryable: false });
    async function proofsSent(owner: { hasTls: boolean }): Promise<string[]> {
      const proofs: string[] = [];
      const connection = connectionTo((proof) => {
        proofs.push(proof);
        return { ...LOGIN, user: null, ticket: null, ttlMs: 0 };
      });
      const logins = newLogins(owner, { user: "ann", password: () => Promise.reject(sealed) });
      expect(await logins.logIn(connection)).to.equal(sealed);
      return proofs;
    }
    expect(await proofsSent({ hasTls: false })).to.deep.equal([]);
    expect(await proofsSent({ hasTls: true })).to.deep.equal(["password of ann"]);
  });
});
