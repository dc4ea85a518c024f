// `CatchUp` queues the leader's appends on a member that lags by more than 20,000 entries, and passes them to its
// callback at a throttled pace. `holds` returns false if the caller must process the message itself.
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { CatchUp } from "../../dist/group/catch-up.js";
import { createLogger } from "../../dist/log-lines/logger.js";
import { CpuThrottle } from "../../dist/pace/cpu-throttle.js";

type Append = Parameters<ConstructorParameters<typeof CatchUp>[1]>[0];

/** Returns an append from n1 to a member that lags by `commitIndex - prevLogIndex` entries. */
function append(prevLogIndex: number, commitIndex: number, fields: object = {}): Append {
  return {
    kind: "appendRequest",
    from: "n1",
    term: 1,
    prevLogIndex,
    commitIndex,
    entries: Buffer.alloc(100),
    ...fields,
  } as unknown as Append;
}

describe("CatchUp", () => {
  const logger = createLogger("silent", "n2", () => ({ group: 1, term: 1 }));
  /** The timeout is so long that the leader never counts as silent. */
  const pace = { electionTimeoutMs: 60_000 };

  it("queues the appends of a lagging member, and passes them on in order", async () => {
    const taken: number[] = [];
    const catchUp = new CatchUp(
      { pace, cpuThrottle: new CpuThrottle(), unapplied: () => 0, logger },
      ({ prevLogIndex }) => taken.push(prevLogIndex),
    );
    expect(catchUp.holds(append(1, 20_001))).to.equal(false);
    for (const index of [0, 100, 90_000, 100_000])
      expect(catchUp.holds(append(index, 100_000))).to.equal(true);
    expect(catchUp.holds({ kind: "heartbeatRequest" } as never)).to.equal(false);
    expect(taken).to.deep.equal([]);
    await until("all are taken", () => taken.length === 4);
    expect(taken).to.deep.equal([0, 100, 90_000, 100_000]);
    expect(catchUp.holds(append(100_000, 100_001))).to.equal(false);
  });

  it("passes nothing on while too many entries are unapplied", async () => {
    const taken: number[] = [];
    let unapplied = 100_000;
    let asked = 0;
    const options = {
      pace,
      cpuThrottle: new CpuThrottle(),
      logger,
      unapplied: () => ((asked += 1), unapplied),
    };
    const catchUp = new CatchUp(options, ({ prevLogIndex }) => taken.push(prevLogIndex));
    for (const index of [0, 100]) catchUp.holds(append(index, 100_000));
    await until("it asked several times", () => asked > 3);
    expect(taken).to.deep.equal([]);
    unapplied = 100;
    await until("all are taken", () => taken.length === 2);
  });

  it("queues a resent append only once, and at most 16 MiB in total (C7)", async () => {
    const taken: number[] = [];
    const options = { pace, cpuThrottle: new CpuThrottle(), logger, unapplied: () => 0 };
    const catchUp = new CatchUp(options, ({ prevLogIndex }) => taken.push(prevLogIndex));
    for (let i = 0; i < 3; i++) expect(catchUp.holds(append(7, 100_000))).to.equal(true);
    for (let i = 1; i <= 100; i++)
      catchUp.holds(append(i * 10, 100_000, { entries: Buffer.alloc(1024 * 1024) }));
    await until("what was held is taken", () => taken.at(-1) === 150);
    expect(taken).to.deep.equal([7, ...Array.from({ length: 15 }, (_, i) => (i + 1) * 10)]);
    expect(catchUp.holds(append(99_999, 100_000))).to.equal(false);
  });

  it("accepts one oversized append, and does not take entries after an empty append for a resend", async () => {
    const taken: number[] = [];
    const options = { pace, cpuThrottle: new CpuThrottle(), logger, unapplied: () => 0 };
    const catchUp = new CatchUp(options, ({ entries }) => taken.push(entries.length));
    const large = { entries: Buffer.alloc(17 * 1024 * 1024) };
    catchUp.holds(append(7, 100_000, large));
    await until("the large one is taken", () => taken.length === 1);
    catchUp.holds(append(8, 100_000, { entries: Buffer.alloc(0) }));
    catchUp.holds(append(8, 100_000, { entries: Buffer.alloc(10) }));
    await until("both are taken", () => taken.length === 3);
    expect(taken.slice(1)).to.deep.equal([0, 10]);
  });

  it("drops its queue when the leader's connection is lost, or a new leader sends (R4)", async () => {
    const taken: string[] = [];
    let unapplied = 100_000;
    const options = { pace, cpuThrottle: new CpuThrottle(), logger, unapplied: () => unapplied };
    const catchUp = new CatchUp(options, ({ prevLogIndex, term }) => taken.push(`${term}/${prevLogIndex}`));
    catchUp.holds(append(1, 100_000));
    catchUp.connectionLost("n2" as never);
    expect(catchUp.holds(append(99_000, 100_000)), "behind what is held").to.equal(true);
    catchUp.connectionLost("n1" as never);
    expect(catchUp.holds(append(99_000, 100_000)), "nothing is held").to.equal(false);
    catchUp.holds(append(1, 100_000));
    catchUp.holds(append(2, 100_000, { term: 2, from: "n3" }));
    unapplied = 0;
    await until("it is taken", () => taken.length > 0);
    expect(taken).to.deep.equal(["2/2"]);
  });

  it("drops its queue when the leader is silent for an election timeout (R4)", async () => {
    const taken: number[] = [];
    let unapplied = 100_000;
    const options = { pace: { electionTimeoutMs: 20 }, cpuThrottle: new CpuThrottle(), logger };
    const catchUp = new CatchUp({ ...options, unapplied: () => unapplied }, ({ prevLogIndex }) =>
      taken.push(prevLogIndex),
    );
    catchUp.holds(append(1, 100_000));
    // This append probes the queue: `holds` returns true for it until the queue is empty. It comes from n3, so it is no
    // sign of life from the leader.
    await until("it is dropped", () => (catchUp.holds(append(1, 2, { from: "n3" })) ? null : true));
    unapplied = 0;
    expect(taken).to.deep.equal([]);
  });

  it("empties its queue under load, by passing small appends on in batches", async () => {
    let last = 30_000;
    let taken = 0;
    const options = { pace, cpuThrottle: new CpuThrottle(), logger, unapplied: () => 0 };
    const catchUp = new CatchUp(options, () => (taken += 1));
    catchUp.holds(append(0, last));
    // The leader has 256 appends in flight, and keeps sending more.
    const sends = (): boolean => catchUp.holds(append(last, (last += 1)));
    for (let i = 0; i < 256; i++) sends();
    await until("one passes by", () => Array.from({ length: 20 }, sends).includes(false));
    expect(taken).to.be.above(256);
  });

  it("drops a malformed append together with the rest of the queue (C6)", async () => {
    let tries = 0;
    const catchUp = new CatchUp({ pace, cpuThrottle: new CpuThrottle(), unapplied: () => 0, logger }, () => {
      tries += 1;
      throw new Error("not a frame");
    });
    for (const index of [0, 100, 200]) catchUp.holds(append(index, 100_000));
    await until("the first is tried", () => tries === 1);
    expect(catchUp.holds(append(99_999, 100_000))).to.equal(false);
    catchUp.holds(append(0, 100_000));
    await until("what is sent again is tried", () => tries === 2);
    catchUp.drop();
  });
});
