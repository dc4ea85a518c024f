// `CatchUp` queues the leader's appends on a member that lags by more than 20,000 entries, and passes them to its
// callback at a throttled pace. `holds` returns false if the caller must process the message itself.
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { CatchUp } from "../../dist/group/catch-up.js";
import { createLogger } from "../../dist/log-lines/logger.js";
import { CpuThrottle } from "../../dist/pace/cpu-throttle.js";

type Append = Parameters<ConstructorParameters<typeof CatchUp>[1]>[0];

const MIB = 1024 * 1024;
const TOO_MANY_UNAPPLIED = 100_000;

/** Returns an append to a member that lags by `commitIndex - prevLogIndex`. By default, n1 has committed 100,000. */
function appendAfter(
  prevLogIndex: number,
  { commitIndex = 100_000, bytes = 100, from = "n1", term = 1 } = {},
) {
  const entries = Buffer.alloc(bytes);
  return { kind: "appendRequest", from, term, prevLogIndex, commitIndex, entries } as unknown as Append;
}

/** The default timeout is so long that the leader never counts as silent. */
function setUp({ unapplied = 0, electionTimeoutMs = 60_000, onPassed = (): void => {} } = {}) {
  const applier = { unapplied, timesAsked: 0 };
  const passed: Append[] = [];
  const options = {
    pace: { electionTimeoutMs },
    cpuThrottle: new CpuThrottle(),
    logger: createLogger("silent", "n2", () => ({ group: 1, term: 1 })),
    unapplied: () => {
      applier.timesAsked += 1;
      return applier.unapplied;
    },
  };
  const catchUp = new CatchUp(options, (append) => {
    passed.push(append);
    onPassed();
  });
  return { applier, catchUp, passed };
}

const indexesOf = (appends: Append[]): number[] => appends.map(({ prevLogIndex }) => prevLogIndex);

/** Probes the queue. An append with a lag of 1 is held only behind others, and one from n3 is not the leader's. */
function isQueueEmpty(catchUp: CatchUp): boolean {
  return !catchUp.holds(appendAfter(1, { commitIndex: 2, from: "n3" }));
}

describe("CatchUp", () => {
  it("queues the appends of a lagging member, and passes them on in order", async () => {
    const { catchUp, passed } = setUp();
    expect(catchUp.holds(appendAfter(1, { commitIndex: 1 + 20_000 }))).to.equal(false);
    for (const index of [0, 100, 90_000, 100_000]) expect(catchUp.holds(appendAfter(index))).to.equal(true);
    expect(catchUp.holds({ kind: "heartbeatRequest" } as never)).to.equal(false);
    expect(passed).to.deep.equal([]);
    await until("all are passed on", () => passed.length === 4);
    expect(indexesOf(passed)).to.deep.equal([0, 100, 90_000, 100_000]);
    expect(catchUp.holds(appendAfter(100_000, { commitIndex: 100_001 }))).to.equal(false);
  });

  it("passes nothing on while too many entries are unapplied", async () => {
    const { applier, catchUp, passed } = setUp({ unapplied: TOO_MANY_UNAPPLIED });
    for (const index of [0, 100]) catchUp.holds(appendAfter(index));
    await until("it asked several times", () => applier.timesAsked > 3);
    expect(passed).to.deep.equal([]);
    applier.unapplied = 100;
    await until("all are passed on", () => passed.length === 2);
  });

  it("queues a resent append only once, and at most 16 MiB in total (C7)", async () => {
    const { catchUp, passed } = setUp();
    for (let i = 0; i < 3; i++) expect(catchUp.holds(appendAfter(7))).to.equal(true);
    const largeIndexes = Array.from({ length: 100 }, (_, i) => (i + 1) * 10);
    for (const index of largeIndexes) catchUp.holds(appendAfter(index, { bytes: MIB }));
    // Beside the small append, 15 large ones fit.
    const fitting = largeIndexes.slice(0, 15);
    await until("the queue is passed on", () => indexesOf(passed).at(-1) === fitting.at(-1));
    expect(indexesOf(passed)).to.deep.equal([7, ...fitting]);
    expect(catchUp.holds(appendAfter(99_999))).to.equal(false);
  });

  it("accepts one oversized append, and does not take entries after an empty append for a resend", async () => {
    const { catchUp, passed } = setUp();
    catchUp.holds(appendAfter(7, { bytes: 17 * MIB }));
    await until("the large one is passed on", () => passed.length === 1);
    catchUp.holds(appendAfter(8, { bytes: 0 }));
    catchUp.holds(appendAfter(8, { bytes: 10 }));
    await until("both are passed on", () => passed.length === 3);
    expect(passed.map(({ entries }) => entries.length)).to.deep.equal([17 * MIB, 0, 10]);
  });

  it("drops its queue when the leader's connection is lost, or a new leader sends (R4)", async () => {
    const { applier, catchUp, passed } = setUp({ unapplied: TOO_MANY_UNAPPLIED });
    catchUp.holds(appendAfter(1));
    catchUp.connectionLost("n2" as never);
    expect(catchUp.holds(appendAfter(99_000)), "behind what is held").to.equal(true);
    catchUp.connectionLost("n1" as never);
    expect(catchUp.holds(appendAfter(99_000)), "nothing is held").to.equal(false);

    const fromNewLeader = appendAfter(2, { term: 2, from: "n3" });
    catchUp.holds(appendAfter(1));
    catchUp.holds(fromNewLeader);
    applier.unapplied = 0;
    await until("it is passed on", () => passed.length > 0);
    expect(passed).to.deep.equal([fromNewLeader]);
  });

  it("drops its queue when the leader is silent for an election timeout (R4)", async () => {
    const { catchUp, passed } = setUp({ unapplied: TOO_MANY_UNAPPLIED, electionTimeoutMs: 20 });
    catchUp.holds(appendAfter(1));
    await until("it is dropped", () => isQueueEmpty(catchUp));
    expect(passed).to.deep.equal([]);
  });

  it("empties its queue under load, by passing small appends on in batches", async () => {
    const { catchUp, passed } = setUp();
    let lastIndex = 30_000;
    catchUp.holds(appendAfter(0, { commitIndex: lastIndex }));
    /** Sends appends of one new entry each, and returns whether all were queued. */
    const send = (count: number): boolean => {
      let areAllQueued = true;
      for (let i = 0; i < count; i++) {
        if (!catchUp.holds(appendAfter(lastIndex, { commitIndex: lastIndex + 1 }))) areAllQueued = false;
        lastIndex += 1;
      }
      return areAllQueued;
    };
    // The leader has 256 appends in flight, and sends 20 more at every poll.
    send(256);
    await until("an append finds the queue empty", () => !send(20));
    expect(passed.length).to.be.above(256);
  });

  it("drops a malformed append together with the rest of the queue (C6)", async () => {
    const { catchUp, passed } = setUp({
      onPassed: () => {
        throw new Error("not a frame");
      },
    });
    for (const index of [0, 100, 200]) catchUp.holds(appendAfter(index));
    await until("the first is tried", () => passed.length === 1);
    expect(catchUp.holds(appendAfter(99_999))).to.equal(false);
    catchUp.holds(appendAfter(0));
    await until("what is sent again is tried", () => passed.length === 2);
    catchUp.drop();
  });
});
