import { expect } from "chai";
import { logIndex, WalPoisonedError } from "raft-ts";
import type { LogWriter } from "raft-ts";
import { byTier, givenSeed, seeds } from "@raftkv/kit";
import { LOSE_ALL, SimulatedDisk, systemError } from "./simulated-disk.js";
import { batch, entries, GROUP, openLog, random, readAll, settle } from "./support.js";

const SEEDS = seeds(Number(process.env["WAL_RUNS"] ?? byTier(20, 80)), 1);
const IN_FLIGHT = 32;
const APPENDS = 150;

interface PendingAppend {
  readonly seq: number;
  readonly lastIndex: number;
}

/**
 * One seeded run with up to 32 pending appends, syncs that return at random moments, and concurrent reads. With every
 * third seed, a sync is made to fail.
 */
class Run {
  readonly #random: (below: number) => number;
  readonly #disk = new SimulatedDisk();
  readonly #failAt: number;
  readonly #pending: PendingAppend[] = [];
  #log: LogWriter;
  #lastIndex = 0;
  #submitted = 0;
  /** The positions that were acknowledged, in the order of their callbacks. */
  readonly #acked: number[] = [];
  readonly #failed: number[] = [];
  #ackedIndex = 0;
  #durableIndex = 0;
  #reads = 0;
  #readTail = 0;
  /** The number of syncs that acknowledged several appends at once. */
  jumps = 0;
  failures = 0;

  private constructor(seed: number, log: LogWriter, disk: SimulatedDisk) {
    this.#random = random(seed);
    this.#failAt = seed % 3 === 0 ? 1 + this.#random(APPENDS) : Infinity;
    this.#log = log;
    this.#disk = disk;
  }

  static async create(seed: number): Promise<Run> {
    const disk = new SimulatedDisk();
    const log = await openLog({
      fileSystem: disk.mount(),
      segmentBytes: 8192,
      enableMemtable: seed % 2 === 0,
      memtableBytes: 3000,
    });
    disk.holdSyncs = true;
    return new Run(seed, log, disk);
  }

  async steps(): Promise<void> {
    const reading: Promise<void>[] = [];
    while (this.#acked.length + this.#failed.length < APPENDS) {
      const choice = this.#random(10);
      if (choice < 5) this.#append();
      else if (choice < 7) await this.#sync();
      else if (choice === 7 && this.#reads < 4) reading.push(this.#read());
      else await new Promise((resolve) => setImmediate(resolve));
    }
    this.#disk.holdSyncs = false;
    await Promise.all(reading);
    expect(this.#acked, "in order, each once").to.deep.equal(sequence(1, this.#acked.length));
    expect(this.#failed, "in order behind them").to.deep.equal(
      sequence(this.#acked.length + 1, this.#failed.length),
    );
    expect(this.#failed.length > 0).to.equal(this.failures > 0);
    await this.#reopen();
  }

  #append(): void {
    if (this.#pending.length >= IN_FLIGHT || this.#submitted === APPENDS) return;
    this.#submitted += 1;
    const first = this.#lastIndex + 1;
    const count = 1 + this.#random(3);
    let seq = 0;
    try {
      seq = this.#log.append(batch(entries(first, first + count, 1, this.#random(400))));
    } catch (error) {
      expect(error, "only a failed log refuses").to.be.instanceOf(WalPoisonedError);
      expect(this.failures).to.equal(1);
      this.#failed.push(this.#submitted);
      return;
    }
    expect(seq, "positions count up by one").to.equal(this.#submitted);
    this.#lastIndex += count;
    this.#pending.push({ seq, lastIndex: this.#lastIndex });
    this.#log.durability.wait(seq, (error) => this.#onOutcome(seq, error));
  }

  #onOutcome(seq: number, error: Error | null): void {
    const flight = this.#pending.shift();
    expect(flight?.seq, "the oldest in flight is told first").to.equal(seq);
    if (error !== null) {
      this.#failed.push(seq);
      return;
    }
    this.#acked.push(seq);
    expect(this.#log.durability.durableSeq).to.be.at.least(seq);
    this.#ackedIndex = flight?.lastIndex ?? 0;
    const durable = this.#log.stats().groups[0]?.durableIndex ?? 0;
    expect(durable, "no ack before it is durable").to.be.at.least(this.#ackedIndex);
    expect(durable, "the durable tail never goes back").to.be.at.least(this.#durableIndex);
    this.#durableIndex = durable;
  }

  /** Lets the pending sync return. Once `#failAt` appends were submitted, it also makes the next sync fail. */
  async #sync(): Promise<void> {
    if (this.#disk.heldSyncs === 0) return;
    const before = this.#acked.length;
    if (this.#submitted >= this.#failAt && this.failures === 0) {
      this.failures += 1;
      // The sync that is already held still succeeds, and the next one fails.
      this.#disk.fault = (operation) => (operation === "datasync" ? systemError("EIO", "the disk") : null);
    }
    this.#disk.held.shift()?.();
    await Promise.resolve();
    if (this.#acked.length - before > 1) this.jumps += 1;
  }

  /** Reads a random range while appends continue, and checks that the indexes are consecutive. */
  async #read(): Promise<void> {
    if (this.#lastIndex === 0) return;
    this.#reads += 1;
    const from = 1 + this.#random(this.#lastIndex);
    const to = from + 1 + this.#random(this.#lastIndex + 1 - from);
    const range = { from: logIndex(from), to: logIndex(to) };
    try {
      const frames = await this.#log.read(GROUP, range, { maxBytes: 1 + this.#random(2000) });
      expect(frames.length).to.be.within(1, to - from);
      for (const [at, frame] of frames.entries()) expect(frame.index).to.equal(from + at);
      this.#readTail = Math.max(this.#readTail, frames.at(-1)?.index ?? 0);
      expect(this.#readTail, "nothing is read that was not appended").to.be.at.most(this.#lastIndex);
    } catch (error) {
      expect(error, "a failed log answers no reads").to.be.instanceOf(WalPoisonedError);
      expect(this.failures).to.equal(1);
    } finally {
      this.#reads -= 1;
    }
  }

  /** After a power loss that leaves only what was synced, everything that was acknowledged is there. */
  async #reopen(): Promise<void> {
    await settle();
    this.#disk.powerLoss(LOSE_ALL);
    const log = await openLog({ fileSystem: this.#disk.mount(), segmentBytes: 8192 });
    const frames = await readAll(log, GROUP, 100_000);
    expect(frames.length).to.be.within(this.#ackedIndex, this.#lastIndex);
    for (const [at, frame] of frames.entries()) expect(frame.index).to.equal(at + 1);
    await log.close();
  }
}

function sequence(from: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => from + at);
}

describe("LogWriter with 32 pending appends and randomly delayed syncs (W1, C8)", () => {
  it(`acknowledges in order and only durable appends, even if a sync fails (${SEEDS.length} runs)`, async () => {
    let jumps = 0;
    let failures = 0;
    for (const seed of SEEDS) {
      try {
        const run = await Run.create(seed);
        await run.steps();
        jumps += run.jumps;
        failures += run.failures;
      } catch (error) {
        const replay = `RAFTKV_SEED=${seed} npx mocha packages/raft/dist-test/wal/pipeline.test.js`;
        throw new Error(`seed ${seed} failed; again: ${replay}`, { cause: error });
      }
    }
    if (givenSeed() !== null) return;
    process.stdout.write(
      `      ${SEEDS.length * APPENDS} appends: ${jumps} jumps over several, ${failures} failures\n`,
    );
    expect(jumps, "jumps that released several").to.be.above(SEEDS.length);
    expect(failures).to.be.above(SEEDS.length / 4);
  });
});
