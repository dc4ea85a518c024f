// `Forwarder` sends a member's calls to the leader, and resends them until they are answered or expire. The test plays
// the leader: `answer` gives the result of an applied entry, and `refuse` turns a call down before it enters the log.
// `wayLost` reports that the "lane", the connection to the leader, broke.
import type { CommandResult } from "@raftkv/fsm";
import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { MEMBER_USER } from "@raftkv/fsm";
import { Op } from "@raftkv/protocol";
import { RequestCall } from "../../../dist/service/forward/call.js";
import { Forwarder } from "../../../dist/service/forward/forwarder.js";
import {
  CALLER,
  EXPIRES_AT_MS,
  ForwardingMember,
  PUT_RESULT,
  SESSION_OPEN_CALL,
  followerGroup,
  forwardingOptions,
  listReply,
  sessionOpened,
} from "../../support/forwarding-member.js";
import { refusedWith } from "../../support/request-values.js";

describe("Forwarder's outcomes (C1, C10)", () => {
  const clock = stoppedClock();

  // A write has the outcome `ifSentOnce`, or `afterLostCopy` if an earlier copy was lost and may have been applied.
  const ANSWERS = [
    {
      what: "a result that was not kept",
      result: { kind: "notKept", revision: 3 } as const,
      ifSentOnce: "OUTCOME_UNKNOWN",
      afterLostCopy: "OUTCOME_UNKNOWN",
    },
    {
      what: "a login that the log rejects",
      result: refusedWith("UNAUTHENTICATED"),
      ifSentOnce: "UNAUTHENTICATED",
      afterLostCopy: "OUTCOME_UNKNOWN",
    },
    {
      what: "a missing lease",
      result: refusedWith("LEASE_NOT_FOUND"),
      ifSentOnce: "LEASE_NOT_FOUND",
      afterLostCopy: "LEASE_NOT_FOUND",
    },
    {
      what: "a full table",
      result: refusedWith("OVERLOADED"),
      ifSentOnce: "OVERLOADED",
      afterLostCopy: "a retry",
    },
    {
      what: "too many kept results",
      result: refusedWith("OVERLOADED", { allResultsMax: 1 }),
      ifSentOnce: "a retry",
      afterLostCopy: "a retry",
    },
  ];
  for (const { what, result, ifSentOnce, afterLostCopy } of ANSWERS) {
    it(`turns ${what} into ${ifSentOnce}`, async () => {
      const member = new ForwardingMember();
      member.answer(await member.sendFirstWrite(), result);
      expect(member.outcome).to.equal(ifSentOnce);
    });

    it(`turns ${what} into ${afterLostCopy} after a lost copy`, async () => {
      const member = new ForwardingMember();
      member.answer(await member.sendFirstWriteTwice(), result);
      expect(member.outcome).to.equal(afterLostCopy);
    });
  }

  for (const { code, ifSentOnce, afterLostCopy } of [
    { code: "UNAUTHENTICATED", ifSentOnce: "UNAUTHENTICATED", afterLostCopy: "OUTCOME_UNKNOWN" },
    { code: "NO_SPACE", ifSentOnce: "NO_SPACE", afterLostCopy: "a retry" },
    { code: "UNAVAILABLE", ifSentOnce: "a retry", afterLostCopy: "a retry" },
  ] as const) {
    it(`turns the leader's ${code} for a write into ${ifSentOnce}`, async () => {
      const member = new ForwardingMember();
      member.refuse(await member.sendFirstWrite(), code);
      expect(member.outcome).to.equal(ifSentOnce);
    });

    it(`turns the leader's ${code} for a write into ${afterLostCopy} after a lost copy`, async () => {
      const member = new ForwardingMember();
      member.refuse(await member.sendFirstWriteTwice(), code);
      expect(member.outcome).to.equal(afterLostCopy);
    });
  }

  for (const { op, code, outcome } of [
    { op: "memberChange", code: "NOT_LEADER", outcome: "a retry" },
    { op: "memberChange", code: "UNAVAILABLE", outcome: "UNAVAILABLE" },
    { op: "memberList", code: "UNAVAILABLE", outcome: "a retry" },
    { op: "memberList", code: "OUTCOME_UNKNOWN", outcome: "OUTCOME_UNKNOWN" },
  ] as const)
    it(`turns ${code} for a ${op} into ${outcome}`, async () => {
      const member = new ForwardingMember();
      member.refuse(await member.sendRequest(Op[op]), code);
      expect(member.outcome).to.equal(outcome);
    });

  it("fails a call whose answer has the wrong form, and ignores later answers", async () => {
    const member = new ForwardingMember();
    const write = await member.sendFirstWrite();
    const request = await member.sendRequest(Op.memberList);
    for (let round = 0; round < 2; round += 1) {
      member.answer(request, PUT_RESULT);
      member.forwarder.reply(listReply(write.id));
    }
    expect(member.outcomes).to.deep.equal(["OUTCOME_UNKNOWN", "OUTCOME_UNKNOWN"]);
  });

  for (const result of [
    PUT_RESULT,
    { kind: "txn", revision: 3, succeeded: true, results: [] },
    { kind: "delete", revision: 3, deleted: 0, previous: [] },
    { kind: "leaseKeepAlive", leases: [] },
  ] satisfies CommandResult[])
    it(`acknowledges a ${result.kind} before it is applied here`, async () => {
      const member = new ForwardingMember();
      member.answer(await member.sendFirstWrite(), result);
      expect([member.outcome, member.forwarder.answered.revision]).to.deep.equal([
        result.kind,
        "revision" in result ? 3 : 0,
      ]);
    });

  for (const [when, happen] of Object.entries<(member: ForwardingMember) => unknown>({
    "the node has stopped": (member) => member.forwarder.stop(),
    "its client has gone": (member) => (member.caller.closed = true),
    "its deadline has come": () => (clock.nowMs = EXPIRES_AT_MS),
  }))
    it(`does not send a write once ${when}`, async () => {
      const member = new ForwardingMember();
      happen(member);
      member.addWrite();
      expect(await member.takeSentFrames()).to.deep.equal([]);
      expect(member.outcome).to.equal("UNAVAILABLE");
    });

  it("resends nothing while the term and the leader's connection last", async () => {
    const member = new ForwardingMember();
    await member.sendFirstWrite();
    member.forwarder.leaderChanged(null);
    member.elect(1);
    member.forwarder.wayLost("n2");
    expect(await member.takeSentFrames()).to.deep.equal([]);
  });

  it("keeps its new session when it hears again that the old one has expired", async () => {
    const member = new ForwardingMember();
    const [first, second] = [await member.sendFirstWrite(), member.addWrite()];
    await member.takeSentFrames();
    member.answer(first, refusedWith("SESSION_EXPIRED"));
    await member.takeSentFrames();
    const secondSessionOpenCall = { id: second.id + 1 };
    member.answer(secondSessionOpenCall, sessionOpened(8));
    member.answer(second, refusedWith("SESSION_EXPIRED"));
    await member.takeSentFrames();
    expect(second).to.include({ session: 8, number: 2 });
  });

  it("does not repeat a write in a new session if its copy in the old one may have been applied", async () => {
    const member = new ForwardingMember();
    const [first, second] = [await member.sendFirstWrite(), member.addWrite()];
    await member.takeSentFrames();
    member.answer(second, refusedWith("SESSION_EXPIRED"));
    await member.takeSentFrames();
    member.answer({ id: second.id + 1 }, sessionOpened(8));
    await member.takeSentFrames();
    member.answer(second, PUT_RESULT);
    member.forwarder.wayLost("n1");
    expect(await member.takeSentFrames()).to.deep.equal([]);
    expect(first).to.include({ session: 7 });
    expect(member.outcomes).to.deep.equal(["put", "OUTCOME_UNKNOWN"]);
  });

  it("opens one session at a time, and fails only the writes that need it", async () => {
    const member = new ForwardingMember();
    member.addWrite();
    await member.takeSentFrames();
    member.addWrite();
    expect(await member.takeSentFrames()).to.deep.equal([]);
    member.addWrite({ command: { kind: "leaseKeepAlive", leases: [1] } });
    member.refuse(SESSION_OPEN_CALL, "NO_SPACE");
    expect(member.outcomes).to.deep.equal(["NO_SPACE", "NO_SPACE"]);
    expect(await member.takeSentFrames()).to.have.length(1);
  });

  it("holds a call while no leader is known, and says so at its deadline", async () => {
    const member = new ForwardingMember();
    member.forwarder.leaderChanged(null);
    const call = member.addWrite();
    const messages: string[] = [];
    call.refused = ({ message }) => void messages.push(message);
    expect(await member.takeSentFrames()).to.deep.equal([]);
    member.forwarder.tick(EXPIRES_AT_MS);
    expect(messages).to.deep.equal(["no leader is known"]);
  });

  it("keeps a write waiting for another session if the first was not opened in time", async () => {
    const member = new ForwardingMember();
    const writeThatOutlastsIt = Object.assign(member.addWrite(), { expiresAtMs: 10 * EXPIRES_AT_MS });
    // The session is opened with the deadline of the last waiting write.
    member.addWrite();
    await member.takeSentFrames();
    member.forwarder.tick(EXPIRES_AT_MS);
    await member.takeSentFrames();
    member.answer({ id: SESSION_OPEN_CALL.id + 1 }, sessionOpened(8));
    await member.takeSentFrames();
    expect(member.outcomes, "only the second write has failed").to.deep.equal(["UNAVAILABLE"]);
    expect(writeThatOutlastsIt).to.include({ session: 8, number: 1 });
  });

  it("opens the session as a member if any waiting write has a user (A5)", async () => {
    const member = new ForwardingMember();
    member.group.leads = true;
    member.addWrite({ user: 0 });
    member.addWrite({ user: 5 });
    await member.takeSentFrames();
    expect(member.proposals[0]?.envelope).to.include({ user: MEMBER_USER });
  });

  it("proposes a renewal outside its session as the leader", async () => {
    const member = new ForwardingMember();
    member.answer(await member.sendFirstWrite(), PUT_RESULT);
    member.group.leads = true;
    member.addWrite({ command: { kind: "leaseKeepAlive", leases: [1] } });
    expect(member.proposals[0]?.envelope).to.include({ session: 0, number: 0, answeredBelow: 0 });
  });

  for (const ability of ["isOpen", "takes"] as const)
    it(`keeps a call until the lane ${ability === "takes" ? "takes it" : "is open"}`, async () => {
      const member = new ForwardingMember();
      member.lane[ability] = false;
      await member.sendRequest(Op.memberList);
      expect(member.forwarder).to.include({ underWay: 0, isResting: true });
      member.lane[ability] = true;
      member.forwarder.tick(1);
      expect(await member.takeSentFrames()).to.have.length(1);
    });

  it("ends a frame at 1 MiB", async () => {
    const member = new ForwardingMember();
    await member.sendFirstWrite();
    member.addWrite().commandBytes = 1024 * 1024;
    member.addWrite();
    expect(await member.takeSentFrames()).to.have.length(2);
    member.addWrite();
    member.addWrite();
    expect(await member.takeSentFrames()).to.have.length(1);
  });

  it("serves a request itself as the leader, on behalf of its user", () => {
    const servedUsers: number[] = [];
    const forwarder = new Forwarder(
      forwardingOptions({
        serving: () => ({ group: { ...followerGroup(), leads: true }, calls: "all", data: null }),
        serveRequests: (_frame: Buffer, _member: unknown, user: number) => servedUsers.push(user),
      }),
    );
    const request = new RequestCall([1, Op.memberList, 0], {
      caller: CALLER,
      user: 5,
      expiresAtMs: 100,
      onReply() {},
    });
    forwarder.add(request, false);
    expect(servedUsers).to.deep.equal([5]);
  });

  // A light client has only few and small requests in progress.
  it("reports light clients only along with their calls", async () => {
    const member = new ForwardingMember();
    await member.sendFirstWrite();
    for (const isLight of [true, false]) {
      member.addWrite({ isLight });
      expect((await member.takeSentFrames())[0]).to.include({ hasLightClients: isLight });
    }
  });

  for (const { user, owner } of [
    { user: 0, owner: 0 },
    { user: 5, owner: MEMBER_USER },
  ])
    it(`serves user ${user} at once as the leader, in a session of user ${owner} (A5)`, async () => {
      const member = new ForwardingMember();
      member.group.leads = true;
      member.addWrite({ user });
      await member.takeSentFrames();
      member.answer(SESSION_OPEN_CALL, sessionOpened(7));
      await member.takeSentFrames();
      member.addWrite({ user });
      const envelopes = member.proposals.map(({ envelope }) => envelope);
      expect(envelopes).to.have.length(3);
      expect(envelopes[0], "it opens the session").to.include({ user: owner, session: 0, number: 0 });
      expect(envelopes[1]).to.include({ user, session: 7, number: 1 });
      expect(envelopes[2]).to.include({ user, session: 7, number: 2 });
    });
});
