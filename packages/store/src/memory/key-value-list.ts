import type { KeyValue } from "../record/key-value.js";
import type { ScannedKey } from "./latest-scan.js";
import { copyBytes } from "../tables/entries.js";

/** Of an entry: where its key and its value begin and end, then the four numbers of `EntryFacts`. */
const NUMBERS = 8;
const LEASE_AT = 7;
const ENTRIES_MIN = 8;
const COPIES_BYTES = 16 * 1024;
/** A larger value is at least an eighth of what was read with it. */
const COPIED_BYTES_MAX = 1_024;

/** What is known of a key beside its value, see KeyValue. */
export interface EntryFacts {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: number;
}

/** A value where it lies. */
export interface ValuePlace {
  /** Memory holds the source in any case, and does not change it: whoever refers to it keeps nothing else alive. */
  readonly isHeld?: boolean;
  readonly source: Buffer;
  readonly valueStart: number;
  readonly valueEnd: number;
}

/** One that is filled again and again. */
export type OwnPlace = { -readonly [Field in keyof ValuePlace]: ValuePlace[Field] };

/**
 * Keys with their values where they lie: a range of 1,000 keys would be 4,000 objects for the garbage collector otherwise. Whoever encodes them reads
 * `sources` and `numbers`; whoever wants objects, or keeps them, gets copies from `toArray`.
 */
export class KeyValueList {
  length = 0;
  /** Of each entry what has its key, and what has its value. These bytes never change. */
  readonly sources: Buffer[] = [];
  /** Of each entry where its key begins and ends, where its value does, createRevision, modRevision, version, lease. */
  numbers = new Float64Array(ENTRIES_MIN * NUMBERS);
  /** Small parts of what was read, which is many times as large as they are (C7). */
  #copies = Buffer.alloc(0);
  #copied = 0;

  add(scanned: ScannedKey, facts: EntryFacts, value: ValuePlace): void {
    let { bytes, keyFrom, keyTo } = scanned;
    let { source, valueStart, valueEnd } = value;
    if (!scanned.isHeld) {
      keyFrom = this.#copy(bytes, keyFrom, keyTo);
      keyTo += keyFrom - scanned.keyFrom;
      bytes = this.#copies;
    }
    if (value.isHeld !== true && valueEnd - valueStart <= COPIED_BYTES_MAX) {
      valueStart = this.#copy(source, valueStart, valueEnd);
      valueEnd += valueStart - value.valueStart;
      source = this.#copies;
    }
    this.sources.push(bytes, source);
    let at = this.length * NUMBERS;
    if (at === this.numbers.length) {
      const larger = new Float64Array(2 * at);
      larger.set(this.numbers);
      this.numbers = larger;
    }
    const { numbers } = this;
    numbers[at++] = keyFrom;
    numbers[at++] = keyTo;
    numbers[at++] = valueStart;
    numbers[at++] = valueEnd;
    numbers[at++] = facts.createRevision;
    numbers[at++] = facts.modRevision;
    numbers[at++] = facts.version;
    numbers[at] = facts.lease;
    this.length += 1;
  }

  /** Returns where in `#copies` they are. */
  #copy(source: Buffer, from: number, to: number): number {
    const at = this.#copied;
    if (at + to - from > this.#copies.length) {
      this.#copies = Buffer.allocUnsafeSlow(Math.max(COPIES_BYTES, to - from));
      this.#copied = 0;
      return this.#copy(source, from, to);
    }
    copyBytes(source, from, to, this.#copies, at);
    this.#copied = at + to - from;
    return at;
  }

  /** The keys alone, as views of what holds them. */
  *keys(): Generator<Uint8Array, void, void> {
    const { numbers, sources } = this;
    for (let i = 0; i < this.length; i++)
      yield (sources[2 * i] as Buffer).subarray(numbers[i * NUMBERS], numbers[i * NUMBERS + 1]);
  }

  /** How many of the keys are attached to a lease. */
  countOf(lease: number): number {
    let count = 0;
    for (let i = 0; i < this.length; i++) if (this.numbers[i * NUMBERS + LEASE_AT] === lease) count += 1;
    return count;
  }

  toArray(): KeyValue[] {
    const { numbers, sources } = this;
    const entries: KeyValue[] = [];
    for (let at = 0; entries.length < this.length; at += NUMBERS) {
      const [keySource, valueSource] = [sources[2 * entries.length], sources[2 * entries.length + 1]];
      entries.push({
        key: copied(keySource, numbers[at], numbers[at + 1]),
        value: copied(valueSource, numbers[at + 2], numbers[at + 3]),
        createRevision: numbers[at + 4] ?? 0,
        modRevision: numbers[at + 5] ?? 0,
        version: numbers[at + 6] ?? 0,
        lease: numbers[at + 7] ?? 0,
      });
    }
    return entries;
  }
}

function copied(source: Buffer | undefined, from = 0, to = 0): Buffer {
  const copy = Buffer.allocUnsafe(to - from);
  source?.copy(copy, 0, from, to);
  return copy;
}
