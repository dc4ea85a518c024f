import { simulator, tunable } from "@raftkv/base";
import { nextTurn } from "@raftkv/base/timers";
import { Fingerprints, fingerprint, partOf } from "./fingerprints.js";
import type { SpillFile, Spilled } from "./spill-file.js";

/** This many pairs stay in memory, where they take 4 MiB. */
const IN_MEMORY_MAX = tunable(500_000, [0, 8]);
/** Notes are written to the file in runs of about this many. Sorting a run takes about a millisecond (C5). */
const RUN_NOTES = tunable(65_536, [16]);
/** Notes are divided into this many groups by hash. `compare` has only one group in memory at a time. */
const GROUPS = 32;
/** One step of `compare` reads this many pieces of the file. A piece is one group's share of one run. */
const PIECES_PER_STEP = 32;
/** A note is a pair's fingerprint (int32) and its number (float64). The number is negated for a deferred lookup. */
const NUMBER_AT = 4;
const NOTE_BYTES = 12;

/**
 * The set of records that `RecordsAudit` has seen, as (number, key) pairs. The number is a revision or a lease id.
 *
 * The first IN_MEMORY_MAX pairs are kept in memory, where `mayHave` finds them at once. After that, each further pair
 * and each lookup that misses is logged as a "note" in a temporary file. `compare` replays the notes at the end, to
 * answer those deferred lookups. A large set thus needs only a small fraction of a byte of memory per pair.
 */
export class SeenRecords {
  readonly #file: SpillFile;
  readonly #inMemory = new Fingerprints();
  #inMemoryMax = IN_MEMORY_MAX;
  #pairCount = 0;
  #missing: number | null = null;
  #bufferedPrints: number[] = [];
  #bufferedNumbers: number[] = [];
  /** The notes of each group, in the order in which they were made. */
  readonly #piecesByGroup = Array.from({ length: GROUPS }, (): Spilled[] => []);

  constructor(file: SpillFile) {
    this.#file = file;
  }

  /** Whether it is time for `spill`. */
  get isFull(): boolean {
    return this.#bufferedPrints.length >= RUN_NOTES;
  }

  /** The number of a pair whose deferred lookup failed, or null. It is final after `compare`. */
  get missing(): number | null {
    return this.#missing;
  }

  add(number: number, key: Buffer): void {
    const print = fingerprint(number, key);
    this.#pairCount += 1;
    if (this.#pairCount <= this.#inMemoryMax) this.#inMemory.add(partOf(number, print), print);
    else this.#note(print, number);
  }

  /** Returns false if the pair is missing. Returns true if the pair is present, or if the lookup was deferred. */
  mayHave(number: number, key: Buffer): boolean {
    const print = fingerprint(number, key);
    if (this.#inMemory.has(partOf(number, print), print)) return true;
    // The miss is final if all pairs are in memory. A lookup of the number 0 cannot be deferred, since a note marks a
    // lookup by a negative number.
    if (this.#pairCount <= this.#inMemoryMax || number === 0) return false;
    this.#note(print, -number);
    return true;
  }

  /** Sorts the buffered notes by group, and appends them to the file. */
  async spill(): Promise<void> {
    if (this.#bufferedPrints.length === 0) return;
    const { bytes, groupEnds } = encodeByGroup(this.#bufferedPrints, this.#bufferedNumbers);
    this.#bufferedPrints = [];
    this.#bufferedNumbers = [];
    const isFirstSpill = this.#piecesByGroup[0]?.length === 0;
    if (isFirstSpill && !(await this.#file.hasFreeSpace())) {
      // The disk is full from the start. Keep all pairs in the set, which needs several times less memory than notes.
      this.#inMemoryMax = Infinity;
      this.#missing = replay(bytes, this.#inMemory);
      return;
    }
    simulator?.mark("the audit of a snapshot spills");
    const pieces = await this.#file.add(bytes, groupEnds);
    pieces.forEach((piece, group) => this.#piecesByGroup[group]?.push(piece));
  }

  /** Answers the deferred lookups, and yields after each step of that work. */
  async *compare(): AsyncGenerator<void, void, void> {
    await this.spill();
    let pieces = 0;
    for (const group of this.#piecesByGroup) {
      const seen = new Fingerprints();
      for (const piece of group.splice(0)) {
        this.#missing ??= replay(await piece(), seen);
        if (this.#missing !== null) return;
        // Pieces that had to stay in memory would otherwise all be compared in one turn (C5).
        await nextTurn();
        pieces += 1;
        if (pieces % PIECES_PER_STEP === 0) yield;
      }
    }
  }

  #note(print: number, number: number): void {
    this.#bufferedPrints.push(print);
    this.#bufferedNumbers.push(number);
  }
}

/** Encodes the notes with a counting sort, which keeps the order within each group. */
function encodeByGroup(
  prints: readonly number[],
  numbers: readonly number[],
): { readonly bytes: Buffer; readonly groupEnds: number[] } {
  const groupOf = (at: number): number => partOf(Math.abs(numbers[at] ?? 0), prints[at] ?? 0) % GROUPS;
  const groups = new Uint8Array(prints.length).map((_, at) => groupOf(at));

  const groupBytes = Array.from({ length: GROUPS }, () => 0);
  for (const group of groups) groupBytes[group] = (groupBytes[group] ?? 0) + NOTE_BYTES;
  // Each group is empty at first, so it ends where it starts.
  const groupEnds: number[] = [];
  let totalBytes = 0;
  for (const size of groupBytes) {
    groupEnds.push(totalBytes);
    totalBytes += size;
  }

  const bytes = Buffer.allocUnsafeSlow(totalBytes);
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  groups.forEach((group, at) => {
    const offset = groupEnds[group] ?? 0;
    view.setInt32(offset, prints[at] ?? 0, true);
    view.setFloat64(offset + NUMBER_AT, numbers[at] ?? 0, true);
    groupEnds[group] = offset + NOTE_BYTES;
  });
  return { bytes, groupEnds };
}

/** Adds the noted pairs to `seen`, in order. Returns the number of the first deferred lookup that fails, or null. */
function replay(notes: Buffer, seen: Fingerprints): number | null {
  const view = new DataView(notes.buffer, notes.byteOffset, notes.length);
  for (let at = 0; at < notes.length; at += NOTE_BYTES) {
    const print = view.getInt32(at, true);
    const number = view.getFloat64(at + NUMBER_AT, true);
    if (number >= 0) seen.add(partOf(number, print), print);
    else if (!seen.has(partOf(-number, print), print)) return -number;
  }
  return null;
}
