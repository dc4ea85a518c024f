import { expect } from "chai";
import type { Command, CommandResult } from "@raftkv/fsm";
import { AnsweredWrites } from "../../../dist/service/forward/answered-writes.js";
import { WriteCall } from "../../../dist/service/forward/call.js";
import { Forwarder } from "../../../dist/service/forward/forwarder.js";
import type { ForwarderOptions } from "../../../dist/service/forward/forwarder.js";

const LEADER = { name: "n1", address: "", term: 1 };
const EXPIRES_AT_MS = 1e12;
const WRITE_INDEX = 9;

/** A follower has passed a compaction on, and the leader has answered it with an index that is not applied here. */
async function answeredByLeader() {
  const group = {
    hasData: true,
    leads: false,
    leader: LEADER as typeof LEADER | null,
    appliedIndex: WRITE_INDEX - 1,
    willRead: () => undefined,
  };
  const lane = { isUnknownThere: false, open: () => true, send: () => true };
  const options = { serving: () => ({ group }), laneTo: () => lane };
  const forwarder = new Forwarder(options as unknown as ForwarderOptions);
  forwarder.leaderChanged(LEADER);
  const told: string[] = [];
  const command: Command = { kind: "compact", revision: 3 };
  const call = new WriteCall(command, {
    caller: { closed: false, permitted: () => undefined, ended: () => undefined },
    expiresAtMs: EXPIRES_AT_MS,
    answer: { done: ({ kind }) => void told.push(kind), refused: ({ code }) => void told.push(code) },
  });
  const sent = async (): Promise<void> => {
    while (forwarder.underWay === 0) await new Promise(setImmediate);
  };
  forwarder.add(call, true);
  await sent();
  forwarder.result(1, { kind: "sessionOpen", session: 1, ttlMs: 1 }, 1);
  await sent();
  forwarder.result(call.id, { kind: "compact" } as CommandResult, WRITE_INDEX);
  forwarder.tick(EXPIRES_AT_MS - 1);
  expect(told).to.deep.equal([]);
  return { forwarder, group, told };
}

describe("a write whose effect is looked up without a read (C10)", () => {
  it("is told once it is applied at the member that took it", async () => {
    const { forwarder, group, told } = await answeredByLeader();
    group.appliedIndex = WRITE_INDEX;
    forwarder.answered.look();
    expect(told).to.deep.equal(["compact"]);
  });

  it("is not told as done when its time is over first", async () => {
    const { forwarder, told } = await answeredByLeader();
    forwarder.tick(EXPIRES_AT_MS);
    expect(told).to.deep.equal(["OUTCOME_UNKNOWN"]);
  });

  it("is told by a member that stops, and by one that has lost its leader", async () => {
    const [stopping, cutOff] = [await answeredByLeader(), await answeredByLeader()];
    stopping.forwarder.stop();
    cutOff.group.leader = null;
    cutOff.forwarder.tick(0);
    expect([...stopping.told, ...cutOff.told]).to.deep.equal(["compact", "compact"]);
  });
});

describe("a read of local state (C10)", () => {
  it("waits for the latest acknowledged write, even if an earlier one was acknowledged after it", () => {
    const group = { hasData: true, leader: LEADER, appliedIndex: 8, willRead: () => undefined };
    const answered = new AnsweredWrites(() => ({ group }) as never);
    answered.note(9, 5);
    answered.note(8, 4);
    const told: string[] = [];
    answered.whenApplied(
      EXPIRES_AT_MS,
      () => told.push("applied"),
      () => told.push("late"),
    );
    expect([told, answered.revision]).to.deep.equal([[], 5]);
    group.appliedIndex = 9;
    answered.look();
    expect(told).to.deep.equal(["applied"]);
  });
});
