import { expect } from "chai";
import { groupId, LogWriter } from "raft-ts";
import type { GroupId, LogBase, LogBatch } from "raft-ts";
import { byTier, seeds } from "@raftkv/kit";
import { Model } from "./model.js";
import type { ModelGroup } from "./model.js";
import { SimulatedDisk } from "./simulated-disk.js";
import type { CrashPlan, Mount } from "./simulated-disk.js";
import { base, batch, DIR, durable, entries, hardState, random, readAll, sizesOf } from "./support.js";

const SEEDS = seeds(Number(process.env["WAL_RUNS"] ?? byTier(8, 30)));
const STEPS = 120;

/** Returns the term of an entry or of the base, which is the last compacted entry. */
function termAt(group: ModelGroup | undefined, index: number): number | undefined {
  return index === group?.base.index ? group.base.term : group?.entries.get(index)?.term;
}

/** One seeded run of random appends, reads, compactions and crashes. The log is compared with an in-memory model. */
class Run {
  readonly #random: (below: number) => number;
  readonly #disk = new SimulatedDisk();
  readonly #model = new Model();
  readonly #options: {
    readonly segmentBytes: number;
    readonly memtableBytes: number;
    readonly enableMemtable: boolean;
  };
  #mount: Mount = this.#disk.mount();
  /** Null after a crash or a close, until the next step opens the log again. */
  #log: LogWriter | null = null;
  #acknowledgedSeq = 0;
  #term = 1;
  crashes = 0;
  deletedSegments = 0;

  constructor(seed: number) {
    this.#random = random(seed);
    this.#options = {
      segmentBytes: [4096, 8192, 16_384][this.#random(3)] ?? 4096,
      memtableBytes: this.#random(3) * 2000,
      enableMemtable: this.#random(4) > 0,
    };
    const hasShortWrites = this.#oneIn(3);
    if (hasShortWrites) this.#disk.writeLimit = (bytes) => Math.ceil(bytes / (1 + this.#random(3)));
  }

  async steps(): Promise<void> {
    for (let step = 0; step < STEPS; step += 1) {
      const log = this.#log ?? (await this.#open());
      if (log !== null) await this.#orCrash(this.#step(log));
    }
    this.#disk.fault = null;
    this.#crash();
    const log = await this.#open();
    // Opening may schedule one more crash, and a close that it interrupts never settles.
    if (log !== null) await this.#orCrash(log.close());
  }

  async #step(log: LogWriter): Promise<void> {
    const choice = this.#random(20);
    if (choice < 11) this.#append(log);
    else if (choice < 14) await durable(log, log.stats().nextSeq - 1);
    else if (choice < 16) await this.#compareEntries(log, this.#drawGroup());
    else if (choice === 16) this.#crashAfter(this.#random(12));
    else if (choice === 17) this.#crash();
    else if (choice === 19) await new Promise((resolve) => setImmediate(resolve));
    else if (this.#oneIn(2)) this.#compact(log);
    else {
      await log.close();
      this.#log = null;
    }
  }

  #oneIn(count: number): boolean {
    return this.#random(count) === 0;
  }

  #drawGroup(): GroupId {
    return groupId(1 + this.#random(2));
  }

  /** Appends a random batch to the log and to the model. */
  #append(log: LogWriter): void {
    const appended = this.#drawBatch(this.#drawGroup());
    const seq = log.append(appended);
    this.#model.append(seq, appended);
    log.durability.wait(seq, (error) => {
      if (error === null) this.#acknowledgedSeq = Math.max(this.#acknowledgedSeq, seq);
    });
  }

  /** Draws a batch that is never empty. Some have a hard state or a base, and some overwrite a suffix of the log. */
  #drawBatch(group: GroupId): LogBatch {
    const known = this.#model.groups().get(group);
    const baseIndex = known?.base.index ?? 0;
    const lastIndex = known?.lastIndex ?? 0;
    if (this.#oneIn(10)) this.#term += 1;
    const state = this.#oneIn(4) ? hardState(this.#term, this.#oneIn(2) ? null : "b") : null;

    const overwrites = this.#oneIn(12) && lastIndex > baseIndex;
    let first = overwrites ? baseIndex + 1 + this.#random(lastIndex - baseIndex) : lastIndex + 1;

    let newBase: LogBase | null = null;
    if (this.#oneIn(15)) {
      const index = baseIndex + this.#random(lastIndex - baseIndex + 3);
      const heldTerm = termAt(known, index);
      if (heldTerm !== undefined && !this.#oneIn(4)) {
        newBase = base(index, heldTerm);
        first = lastIndex + 1;
      } else {
        // A base that matches no entry replaces the whole log.
        this.#term += 1;
        newBase = base(index, this.#term);
        first = index + 1;
      }
    }

    const count = state === null && newBase === null ? 1 + this.#random(6) : this.#random(4);
    const bodyBytes = this.#oneIn(8) ? 1500 : this.#random(300);
    const frames = entries(first, first + count, this.#term, bodyBytes, group);
    return batch(frames, { group, hardState: state, base: newBase });
  }

  /** Starts a compaction up to a random entry, which may not be durable yet, and does not wait for it (W5). */
  #compact(log: LogWriter): void {
    const group = this.#drawGroup();
    const known = this.#model.groups().get(group);
    const held = [...(known?.entries.values() ?? [])];
    const entry = held[this.#random(Math.max(1, held.length))];
    if (entry === undefined) return;
    const newBase = base(entry.index, entry.term);
    const seq = log.stats().nextSeq;
    this.#model.append(seq, batch([], { group, base: newBase }));
    // After a crash this promise never settles. Any other failure becomes an unhandled rejection.
    void (async () => {
      const { segments } = await log.compact(group, newBase);
      this.deletedSegments += segments;
    })();
  }

  /** Chooses at random which unsynced changes survive a power loss. */
  #drawCrashPlan(): CrashPlan {
    const lostInFour = this.#random(4);
    const keep = (): boolean => this.#random(4) >= lostInFour;
    return { sector: keep, size: keep, name: keep };
  }

  #crash(): void {
    this.crashes += 1;
    if (this.#oneIn(3)) this.#disk.killProcess();
    else this.#disk.powerLoss(this.#drawCrashPlan());
    this.#log = null;
  }

  /** Schedules a crash after this many further disk operations. */
  #crashAfter(operations: number): void {
    let left = operations;
    this.#disk.fault = () => {
      left -= 1;
      if (left < 0) this.#crash();
      return null;
    };
  }

  /** Returns the result of `work`, or null if the process crashes first. */
  async #orCrash<T>(work: Promise<T>): Promise<T | null> {
    return Promise.race([work, this.#mount.dead.then(() => null)]);
  }

  /** Recovers the log and compares it with the model. Returns null if a crash comes in between. */
  async #open(): Promise<LogWriter | null> {
    this.#mount = this.#disk.mount();
    if (this.#oneIn(5)) this.#crashAfter(this.#random(25));
    const log = await this.#orCrash(
      LogWriter.open({ dir: DIR, sealAfterMs: 60_000, fileSystem: this.#mount, ...this.#options }),
    );
    this.#log = log;
    if (log === null) return null;
    const recovered = log.durability.durableSeq;
    expect(recovered, "nothing that was acknowledged is lost").to.be.at.least(this.#acknowledgedSeq);
    expect(recovered, "nothing is there that was not appended").to.be.at.most(this.#model.lastSeq);
    this.#model.rewind(recovered);
    this.#acknowledgedSeq = recovered;
    for (const group of [groupId(1), groupId(2)]) {
      await this.#compareRecovered(log, group);
      await this.#orCrash(this.#compareEntries(log, group));
    }
    return this.#log;
  }

  async #compareRecovered(log: LogWriter, group: GroupId): Promise<void> {
    const expected = this.#model.groups().get(group);
    const recovered = log.recovered(group);
    if (expected === undefined) {
      expect(recovered).to.equal(null);
      return;
    }
    expect(recovered?.hardState).to.deep.equal(expected.hardState);
    expect(recovered?.base).to.deep.equal(expected.base);
    expect(recovered?.lastIndex).to.equal(expected.lastIndex);
    const shapes = log.shapes(group);
    expect(shapes).to.include({ from: expected.base.index + 1, to: expected.lastIndex + 1 });
    expect(sizesOf(shapes)).to.deep.equal([...expected.entries.values()].map((frame) => frame.bytes.length));
    const terms = shapes?.runs.flatMap((run) => Array.from({ length: run.to - run.from }, () => run.term));
    expect(terms).to.deep.equal([...expected.entries.values()].map((frame) => frame.term));
  }

  async #compareEntries(log: LogWriter, group: GroupId): Promise<void> {
    const expected = [...(this.#model.groups().get(group)?.entries.values() ?? [])];
    const found = await readAll(log, group, 1 + this.#random(4000));
    expect(found.length).to.equal(expected.length);
    for (const [at, frame] of found.entries()) {
      expect(frame.index).to.equal(expected[at]?.index);
      if (!frame.bytes.equals(expected[at]?.bytes ?? Buffer.alloc(0)))
        throw new Error(`entry ${frame.index} differs`);
    }
  }
}

describe("LogWriter against a model, with random crashes (W1 to W11)", () => {
  it(`recovers what was acknowledged, whole batches only, in ${SEEDS.length} runs`, async () => {
    let crashes = 0;
    let deletedSegments = 0;
    for (const seed of SEEDS) {
      const run = new Run(seed);
      try {
        await run.steps();
      } catch (error) {
        throw new Error(`seed ${seed} failed`, { cause: error });
      }
      crashes += run.crashes;
      deletedSegments += run.deletedSegments;
    }
    expect(crashes).to.be.above(SEEDS.length);
    expect(deletedSegments, "segments that were deleted").to.be.above(SEEDS.length);
  });
});
