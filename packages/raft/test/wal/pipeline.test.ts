import { expect } from "chai";
import { logIndex, WalPoisonedError } from "raft-ts";
import type { LogWriter } from "raft-ts";
import { byTier, seeds } from "@raftkv/kit";
import { LOSE_ALL, SimulatedDisk, systemError } from "./simulated-disk.js";
import { batch, entries, GROUP, openLog, random, readAll, settle } from "./support.js";

const SEEDS = seeds(Number(process.env["WAL_RUNS"] ?? byTier(20, 80)));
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
  readonly #disk: SimulatedDisk;
  readonly #failAfterAppends: number;
  readonly #pending: PendingAppend[] = [];
  readonly #log: LogWriter;
  #lastIndex = 0;
  #submitted = 0;
  /** The sequence numbers of the acknowledged and of the failed appends, in the order of their outcomes. */
  readonly #ackedSeqs: number[] = [];
  readonly #failedSeqs: number[] = [];
  #ackedIndex = 0;
  #durableIndex = 0;
  #runningReads = 0;
  /** The number of syncs that acknowledged several appends at once. */
  groupCommits = 0;
  /** The number of sync failures that were injected: 0 or 1. */
  failures = 0;

  private constructor(seed: number, log: LogWriter, disk: SimulatedDisk) {
    this.#random = random(seed);
    // The last appends may all be in the held sync, which leaves none to fail.
    this.#failAfterAppends = seed % 3 === 0 ? 1 + this.#random(APPENDS - 2 * IN_FLIGHT) : Infinity;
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
    while (this.#ackedSeqs.length + this.#failedSeqs.length < APPENDS) {
      const choice = this.#random(10);
      if (choice < 5) this.#append();
      else if (choice < 7) await this.#completeSync();
      else if (choice === 7 && this.#runningReads < 4) reading.push(this.#read());
      else await new Promise((resolve) => setImmediate(resolve));
    }
    this.#disk.holdSyncs = false;
    await Promise.all(reading);
    this.#expectOutcomesInOrder();
    await this.#expectAckedAfterPowerLoss();
  }

  /** Each append has one outcome. All are acknowledged up to the failure, and none after it. */
  #expectOutcomesInOrder(): void {
    const acked = this.#ackedSeqs;
    const failed = this.#failedSeqs;
    expect(acked, "acknowledged appends").to.deep.equal(sequence(1, acked.length));
    expect(failed, "failed appends").to.deep.equal(sequence(acked.length + 1, failed.length));
    expect(failed.length > 0).to.equal(this.failures > 0);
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
      this.#expectPoisoned(error);
      this.#failedSeqs.push(this.#submitted);
      return;
    }
    expect(seq, "positions count up by one").to.equal(this.#submitted);
    this.#lastIndex += count;
    this.#pending.push({ seq, lastIndex: this.#lastIndex });
    this.#log.durability.wait(seq, (error) => this.#onOutcome(seq, error));
  }

  /** The log may refuse an append or a read only after the injected failure. */
  #expectPoisoned(error: unknown): void {
    expect(error).to.be.instanceOf(WalPoisonedError);
    expect(this.failures).to.equal(1);
  }

  #onOutcome(seq: number, error: Error | null): void {
    const oldest = this.#pending.shift();
    expect(oldest?.seq, "the oldest in flight is told first").to.equal(seq);
    if (error !== null) {
      this.#failedSeqs.push(seq);
      return;
    }
    this.#ackedSeqs.push(seq);
    expect(this.#log.durability.durableSeq).to.be.at.least(seq);
    this.#ackedIndex = oldest?.lastIndex ?? 0;
    const durable = this.#log.stats().groups[0]?.durableIndex ?? 0;
    expect(durable, "no ack before it is durable").to.be.at.least(this.#ackedIndex);
    expect(durable, "the durable tail never goes back").to.be.at.least(this.#durableIndex);
    this.#durableIndex = durable;
  }

  /** Lets the held sync return, and injects the failure when it is due. */
  async #completeSync(): Promise<void> {
    if (this.#disk.heldSyncs === 0) return;
    const before = this.#ackedSeqs.length;
    if (this.#submitted >= this.#failAfterAppends && this.failures === 0) {
      // The sync that is already held still succeeds, and the next one fails, if there is one.
      this.#disk.fault = (operation) => {
        if (operation !== "datasync") return null;
        this.failures = 1;
        return systemError("EIO", "the disk");
      };
    }
    this.#disk.held.shift()?.();
    await Promise.resolve();
    if (this.#ackedSeqs.length - before > 1) this.groupCommits += 1;
  }

  /** Reads a random range while appends continue, and checks that the indexes are consecutive. */
  async #read(): Promise<void> {
    if (this.#lastIndex === 0) return;
    this.#runningReads += 1;
    const from = 1 + this.#random(this.#lastIndex);
    const to = from + 1 + this.#random(this.#lastIndex + 1 - from);
    const range = { from: logIndex(from), to: logIndex(to) };
    try {
      const frames = await this.#log.read(GROUP, range, { maxBytes: 1 + this.#random(2000) });
      expect(frames.length).to.be.within(1, to - from);
      for (const [at, frame] of frames.entries()) expect(frame.index).to.equal(from + at);
      expect(frames.at(-1)?.index, "nothing is read that was not appended").to.be.at.most(this.#lastIndex);
    } catch (error) {
      this.#expectPoisoned(error);
    } finally {
      this.#runningReads -= 1;
    }
  }

  async #expectAckedAfterPowerLoss(): Promise<void> {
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
    let groupCommits = 0;
    let failures = 0;
    for (const seed of SEEDS) {
      try {
        const run = await Run.create(seed);
        await run.steps();
        groupCommits += run.groupCommits;
        failures += run.failures;
      } catch (error) {
        throw new Error(`seed ${seed} failed`, { cause: error });
      }
    }
    process.stdout.write(
      `      ${SEEDS.length * APPENDS} appends: ${groupCommits} group commits, ${failures} failures\n`,
    );
    expect(groupCommits, "syncs that acknowledged several appends").to.be.above(SEEDS.length);
    expect(failures).to.be.above(SEEDS.length / 4);
  });
});
