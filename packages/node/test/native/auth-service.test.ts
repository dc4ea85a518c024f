import { stoppedClock } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/protocol/timers";
import { expect } from "chai";
import { Login } from "../../dist/auth/login.js";
import { NOT_CURRENT, NO_LOGIN, WRONG_TICKET } from "../../dist/auth/refusals.js";
import { AuthService } from "../../dist/native/auth-service.js";

// `AuthService` serves logins and changes of users. A login's "proof" is a password, a ticket from an earlier login, or
// the connection's present identity. The fake authority checks proofs: `isAhead` means that a ticket is newer than its
// users, `isConfirmed` that a leader has confirmed those, and `isVoid` that the connection's login is no longer valid.

const PASSWORD = { kind: "password", name: "bob" };

/** Returns the service of a leader whose authority accepts no proof, unless the arguments say otherwise. */
function serving(ofAuthority = {}, ofGroup = {}) {
  const events: unknown[] = [];
  const requester = {
    login: new Login("", 0),
    closed: false,
    answer: () => events.push("answered"),
    refused: (_: number, { code }: { code: string }) => events.push(code),
  };
  const authority = {
    enabled: true,
    users: () => ({ enabled: true }),
    audit: { refused() {}, actor() {} },
    authorize: () => ({ code: "DENIED" }),
    ofPassword: () => ({ code: "WRONG" }),
    ofTicket: () => null,
    isAhead: () => false,
    isVoid: () => true,
    resultOf: () => ({ ticket: null }),
    ...ofAuthority,
  };
  const group = {
    leads: true,
    leader: { name: "other", address: "localhost:1" },
    hasData: true,
    term: 1,
    read(read: { granted(): void }) {
      events.push("read");
      read.granted();
    },
    ...ofGroup,
  };
  const service = new AuthService({
    authority,
    serving: () => ({ group, store: { applied: { term: 1 } } }),
    onFailed: (error: unknown) => events.push(error),
  } as never);
  const logIn = (proof: object) => {
    service.login({ proof, deadlineMs: 10 } as never, requester as never);
    return nextTurn();
  };
  return { events, logIn, requester, service };
}

describe("AuthService", () => {
  const clock = stoppedClock();

  it("serves one login at a time on a connection", async () => {
    const { events, logIn } = serving();
    await Promise.all([logIn(PASSWORD), logIn(PASSWORD)]);
    await logIn(PASSWORD);
    expect(events).to.deep.equal(["OVERLOADED", "WRONG", "WRONG"]);
  });

  it("keeps a certificate's user after a failed login only if that user was named (A5)", async () => {
    const { logIn, requester } = serving();
    // This login comes from a certificate for "ann". A `proof` of 0 is anonymous.
    requester.login = new Login("", 0, "ann");
    await logIn(PASSWORD);
    expect(requester.login.proof).to.equal(0);
    await logIn({ ...PASSWORD, name: "ann" });
    expect(requester.login.proof).to.equal("ann");
  });

  it("refuses an invalid proof while authentication is on, but only temporarily if the node may lag", async () => {
    for (const [kind, authority, event] of [
      ["ticket", {}, WRONG_TICKET.code],
      ["ticket", { enabled: false }, "answered"],
      ["ticket", { ofTicket: () => new Login("", 5) }, "answered"],
      ["ticket", { isAhead: () => true }, NOT_CURRENT.code],
      ["ticket", { isAhead: () => true, isConfirmed: true }, WRONG_TICKET.code],
      ["connection", {}, NO_LOGIN.code],
      ["connection", { enabled: false }, "answered"],
      ["connection", { isVoid: () => false }, "answered"],
    ] as const) {
      const { events, logIn } = serving(authority);
      await logIn({ kind });
      expect(events).to.deep.equal([event]);
    }
  });

  it("wants a password checked until the deadline passes or the client leaves", async () => {
    for (const [waitMs, closed, outcome] of [
      [10, false, "CHECKED"],
      [11, false, "SKIPPED"],
      [0, true, "SKIPPED"],
    ] as const) {
      const { events, logIn, requester } = serving({
        ofPassword(_login: Login, _name: string, _password: Buffer, isWanted: () => boolean) {
          clock.nowMs += waitMs;
          return { code: isWanted() ? "CHECKED" : "SKIPPED" };
        },
      });
      requester.closed = closed;
      await logIn(PASSWORD);
      expect(events).to.deep.equal([outcome]);
    }
  });

  it("changes no users on a follower", () => {
    const { events, requester, service } = serving({}, { leads: false });
    service.change({} as never, requester as never, () => events.push("proposed"));
    expect(events).to.deep.equal(["NOT_LEADER"]);
  });

  it("authorizes a request about members only as a leader with current permissions", () => {
    const guarded = (group: object, authority = {}, op: Op = Op.memberChange) => {
      const { events, requester, service } = serving(authority, group);
      service.guard({ op } as never, requester as never, () => events.push("served"));
      return events;
    };
    expect(guarded({})).to.deep.equal(["DENIED"]);
    expect(guarded({}, { authorize: () => null })).to.deep.equal(["served"]);
    expect(guarded({}, {}, Op.memberList)).to.deep.equal(["served"]);
    expect(guarded({ leads: false })).to.deep.equal(["NOT_LEADER"]);
    expect(guarded({ leads: false }, { users: () => ({ enabled: false }) })).to.deep.equal(["served"]);
    // The store has applied only entries of term 1, so a leader of term 2 may have outdated permissions.
    expect(guarded({ term: 2 })).to.deep.equal(["read", "DENIED"]);
    expect(guarded({ term: 2 }, {}, Op.leaderLeasesShow)).to.deep.equal(["DENIED"]);
    expect(guarded({ term: 2, hasData: false })[0]).to.be.oneOf(["NOT_LEADER", "UNAVAILABLE"]);
  });
});
