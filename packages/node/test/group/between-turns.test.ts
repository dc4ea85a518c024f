// The Raft core processes a message at once, but the group writes the result to the log only in the next turn of the
// event loop. These tests run timed work in that gap, while the core and the log disagree.
//
// A `LoneMember` is a real member, whose peers and ticks the test plays. `runTimedWork` does not tick the core.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import type { Command } from "@raftkv/fsm";
import { until } from "@raftkv/kit";
import { prefixRange } from "@raftkv/base";
import { logIndex, term } from "raft-ts";
import { LoneMember, NEW_LEADER, OLD_LEADER } from "../support/lone-member.js";

const KEY = Buffer.from("key");
const PUT_DEFAULTS = { lease: 0, wantPrevious: false } as const;
const put = (key: string, value = ""): Command => ({
  kind: "put",
  key: Buffer.from(key),
  value: Buffer.from(value),
  ...PUT_DEFAULTS,
});
const DELETION: Command = { kind: "delete", range: prefixRange(Buffer.from("k")), wantPrevious: false };

describe("Group, between a step of the Raft core and the next turn", () => {
  /**
   * Commits "old" at index 1, and leaves the old leader's entries 2 and 3 uncommitted. Then starts a get, to which the
   * new leader gives read index 3. Returns the array that will receive the get's answer.
   */
  async function startWaitingGet(member: LoneMember): Promise<string[]> {
    const { group } = member;
    member.receiveAppend(OLD_LEADER, 1, { prevLogIndex: 0, prevLogTerm: 0, commitIndex: 1 }, [
      put("key", "old"),
      put("never/1"),
      put("never/2"),
    ]);
    await until("the first entry is applied", () => group.appliedIndex === 1);
    member.receiveAppend(NEW_LEADER, 2, { prevLogIndex: 1, prevLogTerm: 1, commitIndex: 1 }, []);
    const storedValue = (): string => String(Buffer.from(group.data?.replica.store?.get(KEY)?.value ?? []));
    const answers: string[] = [];
    group.read({
      subject: { key: KEY, revision: 0 },
      granted: () => answers.push(storedValue()),
      refused: () => answers.push("refused"),
    });
    const { bootEpoch, readRound } = await member.untilSent("readIndexRequest");
    member.receive(NEW_LEADER, 2, { kind: "readIndexResponse", bootEpoch, readRound, readIndex: 3 });
    await nextTurn();
    // The second call finds that the store has made no progress, so reads may now bypass unapplied entries.
    member.runTimedWork();
    member.runTimedWork();
    expect(answers).to.deep.equal([]);
    return answers;
  }

  for (const { what, commands, value } of [
    { what: "puts its key", commands: [put("other"), put("key", "new")], value: "new" },
    { what: "deletes a range with its key", commands: [DELETION, put("other")], value: "" },
  ]) {
    it(`makes a get wait if an entry that overwrites the log ${what} (R28)`, async () => {
      const member = await LoneMember.open();
      const answers = await startWaitingGet(member);
      member.receiveAppend(NEW_LEADER, 2, { prevLogIndex: 1, prevLogTerm: 1, commitIndex: 3 }, commands);
      member.runTimedWork();
      await until("the get is answered", () => answers.length > 0);
      expect(answers).to.deep.equal([value]);
    });
  }

  it("does not let a get bypass entries that a snapshot replaces (R28, R23)", async () => {
    const member = await LoneMember.open();
    const answers = await startWaitingGet(member);
    // The snapshot has no data, so the group is halted before its next turn.
    member.installSnapshot({
      index: logIndex(3),
      term: term(2),
      configuration: member.group.status.configuration,
    });
    member.runTimedWork();
    member.group.halt();
    expect(answers).to.deep.equal(["refused"]);
  });

  /** Makes the member the leader and starts adding n4. Returns the array that will receive the outcome. */
  async function startMemberChange(
    member: LoneMember,
    { expiresAtMs }: { expiresAtMs: number },
  ): Promise<string[]> {
    await member.winElection();
    const { group } = member;
    const ack = { kind: "appendResponse", success: true, prevLogIndex: 0, hintIndex: 0, hintTerm: 0 };
    member.receive(OLD_LEADER, 1, { ...ack, matchIndex: 1 });
    await until("its first entry is committed", () => group.status.commitIndex === 1);
    const outcomes: string[] = [];
    const { lastIndex } = group.status;
    group.members.change(
      { kind: "add", name: "n4", peer: "127.0.0.1:9", witness: false, learnerOnly: true },
      { expiresAtMs, done: () => outcomes.push("done"), refused: ({ code }) => outcomes.push(code) },
    );
    expect(group.status.configurationIndex, `the change, told ${outcomes.join()}`).to.be.above(lastIndex);
    return outcomes;
  }

  it("reports OUTCOME_UNKNOWN if a membership change times out just after its append (C1)", async () => {
    const member = await LoneMember.open();
    const outcomes = await startMemberChange(member, { expiresAtMs: 100 });
    member.runTimedWork(100);
    expect(outcomes).to.deep.equal(["OUTCOME_UNKNOWN"]);
  });

  it("reports OUTCOME_UNKNOWN if a snapshot replaces a membership change (C1, R23)", async () => {
    const member = await LoneMember.open();
    const { configuration } = member.group.status;
    const outcomes = await startMemberChange(member, { expiresAtMs: Infinity });
    await nextTurn();
    member.installSnapshot({ index: logIndex(9), term: term(2), configuration });
    member.group.members.observe();
    member.group.halt();
    expect(outcomes).to.deep.equal(["OUTCOME_UNKNOWN"]);
  });
});
