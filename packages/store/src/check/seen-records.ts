import { nextTurn } from "../bytes/turns.js";
import { Fingerprints, fingerprint, partOf } from "./fingerprints.js";
import type { SpillFile, Spilled } from "./spill-file.js";

/** This many pairs stay in memory, where they take 4 MiB. */
const IN_MEMORY_MAX = 500_000;
/** The later pairs are put aside in runs of about this many. Sorting one takes about a millisecond (C5). */
const RUN_NOTES = 65_536;
/** The last comparison holds one group of parts in memory at a time. */
const GROUPS = 32;
/** One step of that comparison reads this many pieces of the file. */
const PIECES_PER_STEP = 32;
/** A note has the fingerprint, and then the number, which is negative if the pair is wanted and not seen. */
const NUMBER_AT = 4;
const NOTE_BYTES = 12;

/**
 * The (number, key) pairs that an audit has seen. A small set answers at once. A large one notes its further pairs and
 * the open questions in a file, and answers at the end, so that its memory is a small fraction of a byte per pair.
 */
export class SeenRecords {
  readonly #file: SpillFile;
  readonly #inMemory = new Fingerprints();
  #inMemoryMax = IN_MEMORY_MAX;
  #seen = 0;
  #missing: number | null = null;
  #prints: number[] = [];
  #numbers: number[] = [];
  /** The notes of each group, in the order in which they were made. */
  readonly #groups = Array.from({ length: GROUPS }, (): Spilled[] => []);

  constructor(file: SpillFile) {
    this.#file = file;
  }

  /** Whether it is time for `spill`. */
  get isFull(): boolean {
    return this.#prints.length >= RUN_NOTES;
  }

  /** The number of a pair that `mayHave` let pass although it had not been added. It is final after `compare`. */
  get missing(): number | null {
    return this.#missing;
  }

  add(number: number, key: Buffer): void {
    const print = fingerprint(number, key);
    if ((this.#seen += 1) <= this.#inMemoryMax) this.#inMemory.add(partOf(number, print), print);
    else this.#note(print, number);
  }

  /** Returns false if the pair is missing. If it returns true, `missing` has the last word. */
  mayHave(number: number, key: Buffer): boolean {
    const print = fingerprint(number, key);
    if (this.#inMemory.has(partOf(number, print), print)) return true;
    if (this.#seen <= this.#inMemoryMax || number === 0) return false;
    this.#note(print, -number);
    return true;
  }

  async spill(): Promise<void> {
    const [prints, numbers] = [this.#prints, this.#numbers];
    if (prints.length === 0) return;
    [this.#prints, this.#numbers] = [[], []];
    const groupOf = (at: number): number => partOf(Math.abs(numbers[at] ?? 0), prints[at] ?? 0) % GROUPS;
    const groups = new Uint8Array(prints.length).map((_, at) => groupOf(at));
    // This is a counting sort. Each group's offset moves from its start to its end.
    const offsets = Array.from({ length: GROUPS + 1 }, () => 0);
    for (const group of groups) offsets[group + 1] = (offsets[group + 1] ?? 0) + NOTE_BYTES;
    for (let group = 1; group < GROUPS; group++)
      offsets[group] = (offsets[group] ?? 0) + (offsets[group - 1] ?? 0);
    const bytes = Buffer.allocUnsafeSlow(prints.length * NOTE_BYTES);
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    groups.forEach((group, at) => {
      const offset = offsets[group] ?? 0;
      view.setInt32(offset, prints[at] ?? 0, true);
      view.setFloat64(offset + NUMBER_AT, numbers[at] ?? 0, true);
      offsets[group] = offset + NOTE_BYTES;
    });
    if (this.#groups[0]?.length === 0 && !(await this.#file.hasRoom())) {
      // Notes that stay in memory would take several times as much of it as the set does.
      this.#inMemoryMax = Infinity;
      this.#missing = replay(bytes, this.#inMemory);
      return;
    }
    const pieces = await this.#file.add(bytes, offsets.slice(0, GROUPS));
    pieces.forEach((piece, group) => this.#groups[group]?.push(piece));
  }

  /** Answers the open questions, and yields after each step of that work. */
  async *compare(): AsyncGenerator<void, void, void> {
    await this.spill();
    let pieces = 0;
    for (const group of this.#groups) {
      const seen = new Fingerprints();
      for (const piece of group.splice(0)) {
        this.#missing ??= replay(await piece(), seen);
        if (this.#missing !== null) return;
        // Pieces that had to stay in memory would otherwise all be compared in one turn (C5).
        await nextTurn();
        if ((pieces += 1) % PIECES_PER_STEP === 0) yield;
      }
    }
  }

  #note(print: number, number: number): void {
    this.#prints.push(print);
    this.#numbers.push(number);
  }
}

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
