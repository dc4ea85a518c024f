// A follower that forwards a write may get the leader's result before it has applied the write itself. Its clients must
// still see their own writes (C10).
import { expect } from "chai";
import type { Command } from "@raftkv/fsm";
import type { LogIndex } from "raft-ts";
import { logIndex } from "raft-ts";
import { AnsweredWrites } from "../../../dist/service/forward/answered-writes.js";
import { Forwarder } from "../../../dist/service/forward/forwarder.js";
import { LEADER, followerGroup, forwardingOptions, writeCallOf } from "../../support/forwarding-member.js";

const EXPIRES_AT_MS = 1e12;
const WRITE_INDEX = logIndex(9);

/**
 * Returns a follower that has forwarded a compaction and got the leader's result, but has not applied that entry.
 * `told` will receive the client's reply.
 */
async function answeredByLeader() {
  const group = followerGroup();
  const lane = { open: () => true, send: () => true };
  const forwarder = new Forwarder(
    forwardingOptions({ serving: () => ({ group, calls: "all", data: null }), laneTo: () => lane }),
  );
  forwarder.leaderChanged(LEADER);
  const told: string[] = [];
  const command: Command = { kind: "compact", revision: 3 };
  const call = writeCallOf(command, {
    expiresAtMs: EXPIRES_AT_MS,
    answer: { done: ({ kind }) => void told.push(kind), refused: ({ code }) => void told.push(code) },
  });
  const sent = async (): Promise<void> => {
    while (forwarder.underWay === 0) await new Promise(setImmediate);
  };
  forwarder.add(call, true);
  await sent();
  // The forwarder first opens a session, as call 1. `result` takes a call's id, its result and its log index.
  forwarder.result(1, { kind: "sessionOpen", session: 1, ttlMs: 1 }, 1);
  await sent();
  forwarder.result(call.id, { kind: "compact", floor: 3 }, WRITE_INDEX);
  forwarder.tick(EXPIRES_AT_MS - 1);
  expect(told).to.deep.equal([]);
  return { forwarder, group, told };
}

describe("Forwarder, with a compaction that the leader has answered (C10)", () => {
  it("replies once this member has applied the entry", async () => {
    const { forwarder, group, told } = await answeredByLeader();
    group.appliedIndex = WRITE_INDEX;
    forwarder.answered.look();
    expect(told).to.deep.equal(["compact"]);
  });

  it("replies OUTCOME_UNKNOWN if the deadline passes first", async () => {
    const { forwarder, told } = await answeredByLeader();
    forwarder.tick(EXPIRES_AT_MS);
    expect(told).to.deep.equal(["OUTCOME_UNKNOWN"]);
  });

  it("replies with the result at once if this member stops or loses its leader", async () => {
    const [stopping, cutOff] = [await answeredByLeader(), await answeredByLeader()];
    stopping.forwarder.stop();
    cutOff.group.leader = null;
    cutOff.forwarder.tick(0);
    expect([...stopping.told, ...cutOff.told]).to.deep.equal(["compact", "compact"]);
  });
});

describe("AnsweredWrites.whenApplied (C10)", () => {
  it("waits for the latest acknowledged write, even if an earlier one was acknowledged after it", () => {
    const group = { ...followerGroup(), appliedIndex: logIndex(8) };
    const answered = new AnsweredWrites(() => ({ group, calls: "all", data: null }));
    // The arguments are a write's log index and its revision.
    answered.note(9, 5);
    answered.note(8, 4);
    const told: string[] = [];
    answered.whenApplied(
      EXPIRES_AT_MS,
      () => told.push("applied"),
      () => told.push("late"),
    );
    expect([told, answered.revision]).to.deep.equal([[], 5]);
    group.appliedIndex = logIndex(9);
    answered.look();
    expect(told).to.deep.equal(["applied"]);
  });
});

describe("AnsweredWrites, after a restart (C10)", () => {
  /** Returns a member that has applied index 4. It may have acknowledged writes up to `firstReadIndex` before. */
  function restarted(fields: { firstReadIndex: LogIndex | null; hasData?: boolean }) {
    const group = { ...followerGroup(), appliedIndex: logIndex(4), ...fields };
    return { answered: new AnsweredWrites(() => ({ group, calls: "all", data: null })), group };
  }

  function servesAtOnce(answered: AnsweredWrites): boolean {
    let isServed = false;
    answered.whenApplied(
      EXPIRES_AT_MS,
      () => (isServed = true),
      () => undefined,
    );
    return isServed;
  }

  it("waits until it has a first read index and has applied it", async () => {
    const { answered, group } = restarted({ firstReadIndex: null });
    expect(servesAtOnce(answered)).to.equal(false);
    group.firstReadIndex = logIndex(5);
    const replay = answered.replay(EXPIRES_AT_MS);
    expect(replay).to.be.instanceOf(Promise);
    group.appliedIndex = logIndex(5);
    answered.look();
    expect(await replay).to.equal(null);
  });

  it("does not wait once it has caught up, as a witness, or without a group", () => {
    for (const answered of [
      restarted({ firstReadIndex: logIndex(4) }).answered,
      restarted({ firstReadIndex: null, hasData: false }).answered,
      new AnsweredWrites(() => null),
    ]) {
      expect(servesAtOnce(answered)).to.equal(true);
      expect(answered.replay(EXPIRES_AT_MS)).to.equal(null);
    }
  });
});
