// A `Group` is the event loop around a Raft core. A `LoneMember` has a real core, log and store, and the test plays its
// peers. The clock stands still, so a follower puts off applying entries until something needs them.
import { mock } from "node:test";
import { LOG_FORMAT } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { stoppedClock, until } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import { Raft, logIndex } from "raft-ts";
import type { RequestRefusal } from "../../dist/base/refusals.js";
import type { GroupHost } from "../../dist/group/group-host.js";
import { FIRST_GROUP } from "../../dist/group/open-group.js";
import { headOf } from "../support/core-values.js";
import { LoneMember, NEW_LEADER, OLD_LEADER } from "../support/lone-member.js";
import { logProposal, proposalOf, told } from "../support/proposals.js";
import { putOf } from "../support/request-values.js";
import { put } from "../support/service-calls.js";
import { openSoleLeader } from "../support/sole-leader.js";

const DAMAGE = new StoreCorruptError("table", "a checksum", "another");
const READ = { granted() {}, refused() {} };
const CLOCK_REQUEST = { kind: "clockRequest", group: FIRST_GROUP, sentMs: 1 } as const;

function append(member: LoneMember, commands: Command[], commitIndex: number, after = 0): void {
  member.receiveAppend(
    OLD_LEADER,
    1,
    { prevLogIndex: after, prevLogTerm: Math.min(after, 1), commitIndex },
    commands,
  );
}

/** Returns a leader that has applied its no-op, at index 1. */
async function electedLeader(host: Partial<GroupHost> = {}): Promise<LoneMember> {
  const member = await LoneMember.open(host);
  await member.winElection();
  const place = { prevLogIndex: 0, matchIndex: 1, hintIndex: 0, hintTerm: 0 };
  for (const peer of [OLD_LEADER, NEW_LEADER])
    member.receive(peer, 1, { kind: "appendResponse", success: true, ...place });
  await until("the no-op is applied", () => member.group.appliedIndex === 1);
  return member;
}

/** Makes the disk hang. The returned functions end its syncs. */
function holdSyncs({ log }: LoneMember): ((error: Error | null) => void)[] {
  const syncs: ((error: Error | null) => void)[] = [];
  mock.method(log.durability, "wait", (_seq: number, done: (typeof syncs)[number]) => void syncs.push(done));
  return syncs;
}

describe("Group", () => {
  const clock = stoppedClock();
  afterEach(() => mock.reset());

  it("tells the core the time with every step (R8, R19)", async () => {
    const { group } = await electedLeader();
    const step = mock.method(Raft.prototype, "step");
    group.tick(1, 1);
    group.receive({
      group: FIRST_GROUP,
      messages: [
        { kind: "commitNotice", ...headOf(OLD_LEADER, 0), to: group.status.id, commitIndex: logIndex(0) },
      ],
    });
    group.propose(logProposal());
    group.read(READ);
    group.readByMajority(READ);
    const kinds = () => step.mock.calls.map((call) => call.arguments[0].kind);
    await clock.fireUntil(until("the write is proposed", () => kinds().includes("propose")));
    expect(kinds()).to.include.members(["tick", "receive", "read", "readByMajority"]);
    for (const call of step.mock.calls) expect(call.arguments[1]).to.be.above(0);
  });

  for (const { entries, reminders } of [
    { entries: 1, reminders: 1 },
    { entries: 100, reminders: 0 },
  ]) {
    it(`sends ${reminders} reminders of its readers for two appends of ${entries} entries`, async () => {
      const member = await LoneMember.open();
      member.group.willRead();
      const commands = Array.from({ length: entries }, () => putOf("key"));
      for (const after of [0, entries]) {
        append(member, commands, 0, after);
        await nextTurn();
      }
      expect(member.sent.filter(({ kind }) => kind === "readIndexRequest")).to.have.length(reminders);
    });
  }

  it("applies the entries that it has put off once somebody reads, and counts those of clients", async () => {
    const member = await LoneMember.open();
    const { group } = member;
    append(member, [{ kind: "clock" }, { kind: "sessionOpen", ttlMs: 10_000 }, put("k")], 3);
    await member.untilSent("appendResponse");
    expect(group.appliedIndex).to.equal(0);
    expect(group.idleTicks, "nothing waits (R34)").to.be.above(1);

    for (const [kind, index] of [
      ["read", 3],
      ["readByMajority", 4],
    ] as const) {
      group[kind](READ);
      await until(`the ${kind} has hurried the store`, () => group.appliedIndex === index);
      expect(group.idleTicks, "a read waits").to.equal(1);
      clock.nowMs += 60_000;
      append(member, [put("k")], index + 1, index);
      await until("the entry is durable", () => group.status.durableIndex === index + 1);
    }
    expect(group).to.include({ commandsCommitted: 3, restorableCommands: 2 });

    append(member, [put("k")], 6, 5);
    group.willRead();
    await until("a follower with readers applies at once", () => group.appliedIndex === 6);
  });

  it("refuses a read without a leader at once", async () => {
    const { group } = await LoneMember.open();
    await new Promise((refused) => group.read({ granted: () => expect.fail("granted"), refused }));
    expect(group.pendingReads).to.equal(0);
  });

  it("answers a former leader's write at once when another entry has taken its place (C1)", async () => {
    const member = await electedLeader();
    const answers: string[] = [];
    const write = logProposal({ refused: ({ code }) => answers.push(code) });
    member.group.propose(write);
    await clock.fireUntil(until("the write is in the log", () => write.index > 0));
    expect(member.group.idleTicks, "a write waits (R34)").to.equal(1);
    const commands = [put("a"), put("b"), put("c")];
    member.receiveAppend(NEW_LEADER, 2, { prevLogIndex: 1, prevLogTerm: 1, commitIndex: 4 }, commands);
    await until("it is answered", () => answers.length > 0);
    expect(answers).to.deep.equal(["NOT_LEADER"]);
  });

  it("counts the reads of followers as activity, and starts no transfer during another", async () => {
    const member = await electedLeader();
    const { group } = member;
    group.activity.isQuiet();
    clock.nowMs += 60_000;
    expect(group.activity.isQuiet()).to.equal(true);
    for (let readRound = 1; readRound < 20; readRound += 1)
      member.receive(OLD_LEADER, 1, { kind: "readIndexRequest", readRound, bootEpoch: 1 });
    expect(group.activity.isQuiet()).to.equal(false);

    group.handOver(OLD_LEADER);
    group.handOver(NEW_LEADER);
    expect(group.status.transfer?.to).to.equal(OLD_LEADER);

    const refusal = new Promise<RequestRefusal>((refused) =>
      group.members.transfer("n3", { expiresAtMs: Infinity, done() {}, refused }),
    );
    expect(await refusal, "the core's refusal reaches the requester").to.include({ code: "TRANSFER_FAILED" });
  });

  it("counts committed entries as applied and checkpointed on a witness (R24)", async () => {
    const member = await LoneMember.open({}, { isWitness: true });
    append(member, [put("k")], 1);
    await member.untilSent("appendResponse");
    member.group.tick(0, 1);
    expect(await member.group.checkpoint()).to.equal(1);
  });

  it("heals if an entry meets damage, and goes on taking appends however many are unapplied (S12, R26)", async () => {
    // The store reports its own damage to the node too.
    const member = await LoneMember.open({ onFailed() {} });
    const { group } = member;
    mock.method(group.data?.replica.machine ?? expect.fail(), "apply", () => Promise.reject(DAMAGE));
    append(
      member,
      Array.from({ length: 9_000 }, () => ({ kind: "clock" })),
      9_000,
    );
    expect(group.unappliedBytes).to.be.above(0);
    await until("it heals", () => group.healing?.isUnderWay === true);
    expect(group).to.include({ unappliedBytes: 0, idleTicks: 1 });

    append(member, [put("k")], 100_000, 9_000);
    expect(group.status.lastIndex).to.equal(9_001);
  });

  it("counts the entries above a healing snapshot as unapplied, once that is committed (W12)", async () => {
    const member = await LoneMember.open({ onFailed() {} });
    const { group } = member;
    append(member, [put("a"), put("b"), put("c")], 0);
    const entryBytes = group.unappliedBytes / 3;
    group.healing?.takes(DAMAGE);
    const ask = () => group.data?.snapshots.ask(OLD_LEADER, group.appliedIndex, 0);
    ask();
    const base = { ...group.status.base, index: 2, term: 1 };
    group.data?.snapshots.message(OLD_LEADER, { kind: "begin", term: 0, transfer: 7, base } as never);
    expect(group.unappliedBytes).to.equal(0);
    append(member, [put("d")], 2, 3);
    expect(group.unappliedBytes)
      .to.equal(2 * entryBytes)
      .and.be.above(0);
    ask();
    expect(group.unappliedBytes, "a dropped snapshot reserves nothing").to.equal(0);
  });

  it("drops an append on a full disk, and remembers its commit index until one fits (W12)", async () => {
    const space = {
      admits: true,
      entryBytesMax: 0,
      takesSnapshot: true,
      hasSpare: true,
      surplusBytes: 0,
      spend() {},
    };
    const member = await LoneMember.open({ space });
    const state = () => [member.group.status.lastIndex, member.group.missedIndex];
    append(member, [put("k")], 7);
    member.receive(OLD_LEADER, 1, { kind: "commitNotice", commitIndex: 0 });
    expect(state()).to.deep.equal([0, 7]);
    space.entryBytesMax = Infinity;
    append(member, [put("k")], 7);
    expect(state()).to.deep.equal([1, 0]);
  });

  it("answers for its clock and for a survey, and starts one for a read behind a slow entry (F11, R29)", async () => {
    const member = await LoneMember.open({ logFormatOf: () => LOG_FORMAT });
    const { group } = member;
    append(member, [put("k")], 0);
    group.read(READ);
    const { bootEpoch, readRound } = await member.untilSent("readIndexRequest");
    member.receive(OLD_LEADER, 1, { kind: "readIndexResponse", bootEpoch, readRound, readIndex: 1 });
    await until("the read has its index", () => group.firstReadIndex === 1);
    group.dataMessage(OLD_LEADER, CLOCK_REQUEST);
    group.dataMessage(OLD_LEADER, { kind: "surveyRequest", group: FIRST_GROUP, round: 1 });
    // The second tick finds that the store has made no progress.
    group.tick(0, 1);
    group.tick(0, 1);
    expect(member.sentData.map(({ kind }) => kind)).to.include.members([
      "clockResponse",
      "surveyResponse",
      "surveyRequest",
    ]);
  });

  it("reports its log as stalled until the disk completes a write", async () => {
    const member = await LoneMember.open();
    const syncs = holdSyncs(member);
    append(member, [put("k")], 0);
    await until("it writes", () => syncs.length > 0);
    expect(member.group.isLogStalled).to.equal(false);
    member.group.tick(0, 1_000);
    expect(member.group.isLogStalled).to.equal(true);
    syncs.shift()?.(null);
    expect(member.group.isLogStalled).to.equal(false);
  });

  it("reports only the log's first failure, and sends nothing that waited for it (W1)", async () => {
    const failures: unknown[] = [];
    const member = await LoneMember.open({ onFailed: (error) => failures.push(error) });
    const syncs = holdSyncs(member);
    for (let after = 0; after < 4; after += 1) {
      append(member, [put("k")], 0, after);
      await until("it writes", () => syncs.length > after);
    }
    const first = new Error("the disk is gone");
    for (const outcome of [null, first, new Error("it is still gone"), null]) syncs.shift()?.(outcome);
    expect(failures).to.deep.equal([first]);
    expect(member.sent, "only the answer from before the failure").to.have.length(1);
  });

  for (const end of ["halt", "stop"] as const)
    it(`after a ${end}, no longer leads, refuses requests, and ignores messages (C4, S9)`, async () => {
      const member = await electedLeader();
      const { group } = member;
      const { answers, origin } = told();
      const read = { ...READ, refused: () => answers.push("no read") };
      expect(group.leads).to.equal(true);
      group.read(read);
      await group[end]();
      member.sent.length = 0;

      group.propose(proposalOf(origin, 1));
      group.read(read);
      group.readByMajority(read);
      expect(answers).to.deep.equal(["no read", "1 UNAVAILABLE", "no read", "no read"]);
      expect([group.leads, await group.checkpoint()]).to.deep.equal([false, null]);

      member.receiveAppend(NEW_LEADER, 2, { prevLogIndex: 1, prevLogTerm: 1, commitIndex: 1 }, []);
      group.dataMessage(OLD_LEADER, CLOCK_REQUEST);
      group.tick(0, 1_000);
      await nextTurn();
      expect([group.status.currentTerm, member.sent, member.sentData]).to.deep.equal([1, [], []]);
    });
});

describe("Group, on an idle leader", () => {
  afterEach(() => mock.reset());

  it("does not sleep during a scan for expired keys, so that they are deleted on time (F9, R34)", async () => {
    const { group, machine, write } = await openSoleLeader();
    const tickUntil = (what: string, isSo: () => boolean) =>
      until(what, () => {
        group.tick(performance.now(), 1);
        return isSo();
      });
    // Every scan waits until the test ends it, as it would on a slow disk.
    const scans: (() => void)[] = [];
    const between = machine.expiring.between.bind(machine.expiring);
    const slowDisk = mock.method(machine.expiring, "between", (...range: Parameters<typeof between>) =>
      new Promise<void>((end) => scans.push(end)).then(() => between(...range)),
    );
    await write(putOf("k", { ttlMs: 1 }));
    await tickUntil("only a scan is running", () => scans.length > 0 && group.pendingWrites === 0);
    expect(group.idleTicks).to.equal(1);

    slowDisk.mock.restore();
    for (const end of scans) end();
    await tickUntil("it may sleep again", () => group.idleTicks > 1);
  });
});
