import type { CommandResult } from "@raftkv/fsm";
import { standIn, stoppedClock } from "@raftkv/kit";
import type { SomeOf } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import type { ClientRequest, LoginProof } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import type { Authority } from "../../dist/auth/authority.js";
import type { Group } from "../../dist/group/group.js";
import { Login } from "../../dist/auth/login.js";
import { NOT_CURRENT, NO_LOGIN, WRONG_TICKET } from "../../dist/auth/refusals.js";
import type { RequestRefusal } from "../../dist/base/refusals.js";
import type { WriteOrigin } from "../../dist/group/writes/client-proposal.js";
import { AuthService } from "../../dist/native/auth-service.js";
import { HEAD, RecordingClient, refusedWith } from "../support/request-values.js";

// `AuthService` serves logins and changes of users. A login's "proof" is a password, a ticket from an earlier login, or
// the connection's present identity.

const PASSWORD = { kind: "password", name: "bob", password: Buffer.alloc(0) } as const;
const CHANGE = { ...HEAD, op: Op.authChange, change: { kind: "disable" } } as const;
const MEMBER_CHANGE = {
  ...HEAD,
  op: Op.memberChange,
  change: { kind: "promote", name: "n2", force: false },
} as const;
const DEADLINE_MS = 10;

/** Overrides for the fake authority, which checks proofs and permissions, and for the fake Raft group. */
interface Overrides {
  readonly authority?: SomeOf<Authority>;
  readonly group?: SomeOf<Group>;
  readonly isServing?: boolean;
}

/** Returns the service of a leader whose authority accepts no proof. `events` records what the client is told. */
function setUp(overrides: Overrides = {}) {
  const requester = new RecordingClient();
  const events: unknown[] = requester.told;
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
    ...overrides.authority,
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
    ...overrides.group,
  };
  const service = new AuthService(
    standIn({
      authority,
      serving: () => (overrides.isServing === false ? null : { group, store: { applied: { term: 1 } } }),
      onFailed: (error: unknown) => events.push(error),
    }),
  );
  const logIn = (proof: LoginProof) => {
    service.login({ ...HEAD, op: Op.login, proof, deadlineMs: DEADLINE_MS }, requester);
    return nextTurn();
  };
  return { events, logIn, requester, service };
}

describe("AuthService", () => {
  const clock = stoppedClock();

  it("serves one login at a time on a connection", async () => {
    const { events, logIn } = setUp();
    // The second of two concurrent logins is refused at once, before the first has been checked.
    await Promise.all([logIn(PASSWORD), logIn(PASSWORD)]);
    await logIn(PASSWORD);
    expect(events).to.deep.equal(["OVERLOADED", "WRONG", "WRONG"]);
  });

  it("keeps a certificate's user after a failed login only if that user was named (A5)", async () => {
    const { logIn, requester } = setUp();
    // This login comes from a certificate for "ann". A `proof` of 0 is anonymous.
    requester.login = new Login("", 0, "ann");
    await logIn(PASSWORD);
    expect(requester.login.proof).to.equal(0);
    await logIn({ ...PASSWORD, name: "ann" });
    expect(requester.login.proof).to.equal("ann");
  });

  it("neither drops nor forgets a certificate's user when the client asks who it is (A5)", async () => {
    const { logIn, requester } = setUp({ authority: { catchUp() {}, isVoid: () => false } });
    requester.login = new Login("", 0, "ann");
    await logIn({ kind: "connection" });
    expect(requester.login.proof).to.equal("ann");
    for (const proof of [PASSWORD, { kind: "connection" }, { ...PASSWORD, name: "ann" }] as const)
      await logIn(proof);
    expect(requester.login.proof).to.equal("ann");
  });

  it("checks no proof on a node that does not know the users", async () => {
    const { events, logIn } = setUp({
      authority: { users: () => null, noUsers: () => ({ code: "UNAVAILABLE" }) },
    });
    await logIn(PASSWORD);
    expect(events).to.deep.equal(["UNAVAILABLE"]);
  });

  async function eventsOfLogin(
    kind: "ticket" | "connection",
    authority: SomeOf<Authority> = {},
  ): Promise<unknown[]> {
    const { events, logIn } = setUp({ authority });
    await logIn({ kind, ticket: "" });
    return events;
  }

  it("refuses an invalid ticket while authentication is on", async () => {
    expect(await eventsOfLogin("ticket")).to.deep.equal([WRONG_TICKET.code]);
    expect(await eventsOfLogin("ticket", { enabled: false })).to.deep.equal(["answered"]);
    expect(await eventsOfLogin("ticket", { ofTicket: () => new Login("", 5) })).to.deep.equal(["answered"]);
  });

  it("refuses a ticket that is newer than the node's users only temporarily, until a leader confirms them", async () => {
    const ticketIsNewer = { isAhead: () => true };
    expect(await eventsOfLogin("ticket", ticketIsNewer)).to.deep.equal([NOT_CURRENT.code]);
    const usersAreConfirmed = { ...ticketIsNewer, isConfirmed: true };
    expect(await eventsOfLogin("ticket", usersAreConfirmed)).to.deep.equal([WRONG_TICKET.code]);
  });

  it("refuses a connection whose login has become void while authentication is on", async () => {
    expect(await eventsOfLogin("connection")).to.deep.equal([NO_LOGIN.code]);
    expect(await eventsOfLogin("connection", { enabled: false })).to.deep.equal(["answered"]);
    expect(await eventsOfLogin("connection", { isVoid: () => false })).to.deep.equal(["answered"]);
  });

  it("wants a password checked until the deadline passes or the client leaves", async () => {
    for (const { waitMs, closed, outcome } of [
      { waitMs: DEADLINE_MS, closed: false, outcome: "CHECKED" },
      { waitMs: DEADLINE_MS + 1, closed: false, outcome: "SKIPPED" },
      { waitMs: 0, closed: true, outcome: "SKIPPED" },
    ]) {
      const ofPassword = (_login: Login, _name: string, _password: Buffer, isWanted: () => boolean) => {
        clock.nowMs += waitMs;
        return { code: isWanted() ? "CHECKED" : "SKIPPED" };
      };
      const { events, logIn, requester } = setUp({ authority: { ofPassword } });
      requester.closed = closed;
      await logIn(PASSWORD);
      expect(events).to.deep.equal([outcome]);
    }
  });

  it("changes no users on a follower", () => {
    const { events, requester, service } = setUp({ group: { leads: false } });
    service.change(CHANGE, requester, () => events.push("proposed"));
    expect(events).to.deep.equal(["NOT_LEADER"]);
  });

  it("proposes no change that the authority refuses", async () => {
    const authority = { prepare: async () => ({ code: "DENIED" }) };
    const { events, requester, service } = setUp({ authority });
    service.change(CHANGE, requester, () => events.push("proposed"));
    await nextTurn();
    expect(events).to.deep.equal(["DENIED"]);
  });

  it("writes a change to the audit log only if it has, or may have, taken effect", async () => {
    const auditOf = async (end: (origin: WriteOrigin) => void) => {
      const lines: string[] = [];
      const changed = (_actor: unknown, _change: unknown, isCertain: boolean) =>
        lines.push(isCertain ? "changed" : "may have changed");
      const authority = { prepare: async () => ({}), audit: { actor() {}, changed } };
      const { requester, service } = setUp({ authority });
      service.change(CHANGE, requester, (_command, origin) => end(origin));
      await nextTurn();
      return lines.join();
    };
    const appliedAs = (result: CommandResult) => auditOf((origin) => origin.applied(1, result));
    const refusedAs = (code: RequestRefusal["code"]) =>
      auditOf((origin) => origin.refused(1, { code, message: "" }));
    expect(await appliedAs({ kind: "authChange", authRevision: 1 })).to.equal("changed");
    expect(await appliedAs(refusedWith("USER_EXISTS"))).to.equal("");
    expect(await refusedAs("OUTCOME_UNKNOWN")).to.equal("may have changed");
    expect(await refusedAs("OVERLOADED")).to.equal("");
  });
});

describe("AuthService.guard, for requests about the cluster", () => {
  stoppedClock();

  function eventsOf(request: ClientRequest, overrides: Overrides = {}): unknown[] {
    const { events, requester, service } = setUp(overrides);
    service.guard(request, requester, () => events.push("served"));
    return events;
  }

  it("needs a permission for changing the members, but not for listing them", () => {
    expect(eventsOf(MEMBER_CHANGE)).to.deep.equal(["DENIED"]);
    expect(eventsOf(MEMBER_CHANGE, { authority: { authorize: () => null } })).to.deep.equal(["served"]);
    expect(eventsOf({ ...HEAD, op: Op.memberList, linearizable: false })).to.deep.equal(["served"]);
  });

  it("refuses a change on a follower, unless authentication is off", () => {
    const group = { leads: false };
    expect(eventsOf(MEMBER_CHANGE, { group })).to.deep.equal(["NOT_LEADER"]);
    const authority = { users: () => ({ enabled: false }) };
    expect(eventsOf(MEMBER_CHANGE, { group, authority })).to.deep.equal(["served"]);
  });

  it("confirms a new leader's permissions with a read before it judges a change", () => {
    // The store has applied only entries of term 1, so a leader of term 2 may have outdated permissions.
    const group = { term: 2 };
    expect(eventsOf(MEMBER_CHANGE, { group })).to.deep.equal(["read", "DENIED"]);
    expect(eventsOf({ ...HEAD, op: Op.leaderLeasesShow }, { group })).to.deep.equal(["DENIED"]);
    const [refusal] = eventsOf(MEMBER_CHANGE, { group: { ...group, hasData: false } });
    expect(refusal).to.be.oneOf(["NOT_LEADER", "UNAVAILABLE"]);
  });

  it("passes a request on while the node does not serve, so that the client learns why", () => {
    expect(eventsOf(MEMBER_CHANGE, { isServing: false })).to.deep.equal(["served"]);
  });
});
