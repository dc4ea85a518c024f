// `ArrivingWrites` collects writes into batches. A write may wait up to 3 ms for the leader's busy disk. It may also
// "linger" for clients that were just answered, since they are likely to write again.
//
// `writing` and `synced` mark the start and the end of a write to the disk. After a batch, `nowMs += 4` followed by
// `taken()` means that the batch was answered within 4 ms.
import { NO_SESSION } from "@raftkv/fsm";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { ArrivingWrites } from "../../../dist/group/writes/arriving-writes.js";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";

const WAIT_MS_MAX = 5;

describe("ArrivingWrites", () => {
  let nowMs = 0;
  let refused = 0;
  let woken = 0;
  const write = {
    refused: () => (refused += 1),
    expiresAtMs: Infinity,
    bytes: 100,
    envelope: NO_SESSION,
  } as unknown as LogProposal;

  /**
   * `taken` runs one turn, and returns the size of the proposed batch, or null if there is none. Its argument is the
   * number of earlier writes that are still unanswered.
   */
  function arriving(): { target: ArrivingWrites; taken: (unanswered?: number) => number | null } {
    nowMs = 100;
    refused = 0;
    woken = 0;
    const target = new ArrivingWrites(
      WAIT_MS_MAX,
      () => (woken += 1),
      () => nowMs,
    );
    return { target, taken: (unanswered = 0) => target.take(unanswered)?.length ?? null };
  }

  it("proposes writes at once while the disk is idle", () => {
    const { target, taken } = arriving();
    expect(taken()).to.equal(null);
    target.add(write);
    target.add(write);
    expect(taken()).to.equal(2);
    expect(taken()).to.equal(null);
  });

  it("proposes at most 128 MiB in a turn, or one larger write alone", () => {
    const { target, taken } = arriving();
    const large = { ...write, bytes: 100 * 1024 * 1024 };
    for (let i = 0; i < 3; i += 1) target.add({ ...large });
    target.add({ ...large, bytes: 300 * 1024 * 1024 });
    for (let i = 0; i < 4; i += 1) {
      expect(taken()).to.equal(1);
      expect(woken, "another turn follows where something is left").to.equal(Math.min(i + 1, 3));
    }
    expect(taken()).to.equal(null);
  });

  it("keeps a write that is added while an expired one is being refused (C2)", () => {
    const { target, taken } = arriving();
    const large = { ...write, bytes: 100 * 1024 * 1024 };
    const late = { ...write, expiresAtMs: nowMs, refused: () => target.add({ ...write }) };
    for (const each of [late, { ...large }, { ...large }]) target.add(each);
    expect(taken()).to.equal(1);
    expect(taken()).to.equal(2);
    expect(taken()).to.equal(null);
  });

  it("collects writes until the disk has synced all earlier ones", () => {
    const { target, taken } = arriving();
    target.writing();
    target.writing();
    target.add(write);
    expect(taken()).to.equal(null);
    target.synced();
    target.add(write);
    expect(taken()).to.equal(null);
    target.synced();
    expect(taken()).to.equal(2);
  });

  it("waits at most 3 ms for the disk, since the followers can commit without it (thesis §10.2.1)", () => {
    const { target, taken } = arriving();
    target.writing();
    target.add(write);
    expect(taken()).to.equal(null);
    nowMs += 3;
    expect(taken()).to.equal(1);
    // The next batch waits its own 3 ms.
    target.writing();
    target.add(write);
    expect(taken()).to.equal(null);
    nowMs += 3;
    expect(taken()).to.equal(1);
  });

  it("lingers for the other clients of the last batch, and requests a turn when the wait ends", async () => {
    const { target, taken } = arriving();
    for (let i = 0; i < 16; i++) target.add(write);
    expect(taken()).to.equal(16);
    expect(taken(16)).to.equal(null);
    nowMs += 4;
    expect(taken()).to.equal(null);
    target.add(write);
    expect(taken()).to.equal(null);
    await until("somebody asks for a turn", () => woken > 0);
    nowMs += 2;
    target.add(write);
    expect(taken()).to.equal(2);
  });

  // Each row has a title, the sessions of the last batch, the session that writes next, and the result of `taken`.
  for (const [title, before, now, expected] of [
    ["does not linger if one pipelining session is the only writer", [7], 7, 1],
    ["lingers if a pipelining session shared the last batch with another", [7, 8], 7, null],
    ["lingers if the last batch came from another pipelining session", [7], 8, null],
  ] as const) {
    it(title, () => {
      const { target, taken } = arriving();
      const batchOf = (session: number) => ({
        ...write,
        envelope: { ...NO_SESSION, session, predecessor: 1 },
      });
      for (let i = 0; i < 8; i++) for (const session of before) target.add(batchOf(session));
      expect(taken()).to.equal(8 * before.length);
      nowMs += 4;
      expect(taken()).to.equal(null);
      target.add(batchOf(now));
      expect(taken()).to.equal(expected);
      target.abandon();
    });
  }

  describe("with writes that other members forward", () => {
    const passedOn = { ...write, isPassedOn: true };
    // Proposes a batch of this many forwarded writes, and then adds one more write.
    function behind(writes: number): ReturnType<typeof arriving> {
      const made = arriving();
      for (let i = 0; i < writes; i++) made.target.add(passedOn);
      expect(made.taken()).to.equal(writes);
      made.target.add(passedOn);
      return made;
    }

    it("waits a limited time for a large forwarded batch to be answered", () => {
      const { taken } = behind(16);
      expect(taken(16)).to.equal(null);
      nowMs += WAIT_MS_MAX - 1;
      expect(taken(16)).to.equal(null);
      nowMs += 1;
      expect(taken(16)).to.equal(1);
    });

    it("does not wait for a batch of fewer than eight", () => {
      expect(behind(7).taken(7)).to.equal(1);
    });

    it("stops waiting when a write arrives directly from a client", () => {
      const { target, taken } = behind(16);
      target.add(write);
      expect(taken(16)).to.equal(2);
    });

    it("lingers for a full batch latency, even if fewer clients return each time", () => {
      const { target, taken } = behind(64);
      for (const writes of [50, 40, 32, 25, 20, 16]) {
        nowMs += 4;
        expect(taken()).to.equal(null);
        nowMs += 3;
        expect(taken()).to.equal(null);
        nowMs += 1;
        for (let i = 1; i < writes; i++) target.add(passedOn);
        expect(taken()).to.equal(writes);
        target.add(passedOn);
      }
    });
  });

  it("requests a turn when the wait for the disk ends", async () => {
    const { target, taken } = arriving();
    target.writing();
    target.add(write);
    expect(taken()).to.equal(null);
    await until("somebody asks for a turn", () => woken > 0);
  });

  it("refuses a write whose deadline has passed, instead of proposing it (C1)", () => {
    const { target, taken } = arriving();
    target.writing();
    target.add({ ...write, expiresAtMs: nowMs + 1 });
    target.add(write);
    expect(taken()).to.equal(null);
    nowMs += 3;
    expect(taken()).to.equal(1);
    expect(refused).to.equal(1);
    target.add({ ...write, expiresAtMs: nowMs });
    target.synced();
    expect(taken()).to.equal(null);
    expect(refused).to.equal(2);
  });

  it("refuses lingering writes when the node stops (C4)", () => {
    const { target, taken } = arriving();
    for (let i = 0; i < 16; i++) target.add(write);
    expect(taken()).to.equal(16);
    nowMs += 4;
    expect(taken()).to.equal(null);
    target.add(write);
    expect(taken()).to.equal(null);
    target.abandon();
    expect(refused).to.equal(1);
    nowMs += 10;
    expect(taken()).to.equal(null);
    expect(woken).to.equal(0);
  });

  it("refuses writes that wait for the disk when the node stops (C4)", () => {
    const { target, taken } = arriving();
    target.writing();
    target.add(write);
    target.abandon();
    expect(refused).to.equal(1);
    nowMs += 10;
    expect(taken()).to.equal(null);
  });
});
