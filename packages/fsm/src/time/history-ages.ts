import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";

/** The last revision in each interval of this length is sampled. */
const SLOT_MS = 100;
/** Older samples are kept further apart: about this fraction of their age. A year needs a few hundred samples. */
const SPACING = 1 / 10;

interface Sample {
  /** The sample's time, on the scale of `MachineState.elapsedMs`. */
  readonly atMs: number;
  readonly revision: number;
}

/** Maps past times to revisions, so that a leader can compact history by any age limit. */
export class HistoryAges {
  /** Sorted by both time and revision. */
  #samples: Sample[] = [];

  advancing(fromMs: number, toMs: number, revision: number): void {
    if (Math.floor(fromMs / SLOT_MS) !== Math.floor(toMs / SLOT_MS)) this.note(fromMs, revision);
  }

  note(atMs: number, revision: number): void {
    const samples = this.#samples;
    if (samples.at(-1)?.revision === revision) return;
    samples.push({ atMs, revision });
    // Each new sample evicts at most one old sample. A sample can be evicted if the distance between its two neighbors
    // is at most `SPACING` times the age of the newer neighbor. The oldest sample is never evicted.
    const spare = samples.findLastIndex((_, at) => {
      const before = samples[at - 1];
      const after = samples[at + 1];
      if (before === undefined || after === undefined) return false;
      return after.atMs - before.atMs <= (atMs - after.atMs) * SPACING;
    });
    if (spare !== -1) samples.splice(spare, 1);
  }

  /** Returns a revision that the store had reached at `atMs`, or 0 if none is known. */
  revisionAt(atMs: number): number {
    return this.#samples.findLast((sample) => sample.atMs <= atMs)?.revision ?? 0;
  }

  clear(): void {
    this.#samples = [];
  }

  write(writer: ByteWriter): void {
    writer.varint(this.#samples.length);
    for (const { atMs, revision } of this.#samples) {
      writer.varint(atMs);
      writer.varint(revision);
    }
  }

  read(reader: ByteReader): void {
    for (let left = reader.varint(); left > 0; left--)
      this.#samples.push({ atMs: reader.varint(), revision: reader.varint() });
  }
}
