import { partitionPoint } from "raft-ts/internal/search";
import { DELETED, modRevisionOf } from "../../record/record.js";
import type { EntryOffsets } from "../entries.js";

/** The gaps of one view take at most this much memory (S15). */
const BYTES_MAX = 4 * 1024 * 1024;
const GAP_BYTES = 128;

/** A range [from, to) in which the tables have only deleted keys. Keys are latin1 strings, which sort as bytes do. */
export interface Gap {
  readonly from: string;
  readonly to: string;
  /** No key of the range was deleted after this revision. */
  readonly revision: number;
  /** An estimate of the number of its keys, by which the least useful gaps are dropped. */
  readonly keys: number;
}

export interface TableEntry {
  readonly bytes: Buffer;
  readonly offsets: Readonly<EntryOffsets>;
}

/** Returns the revision of a deletion, 0 for a key that the collection has removed, and -1 for a live key. */
export function deletedAt({ bytes, offsets }: TableEntry): number {
  if (offsets.isRemoval) return 0;
  return ((bytes[offsets.keyTo] ?? 0) & DELETED) === 0 ? -1 : modRevisionOf(bytes, offsets.keyTo);
}

export function nameOf({ bytes, offsets }: TableEntry): string {
  return bytes.toString("latin1", offsets.keyFrom, offsets.keyTo);
}

/**
 * The known gaps of the tables between two flushes, in key order (S21). Merges change no key, so a gap stays true for
 * as long as its list is in use. Each flush starts a new list.
 */
export class Gaps {
  #gaps: Gap[] = [];
  #bytes = 0;

  get all(): readonly Gap[] {
    return this.#gaps;
  }

  /** Returns the gap directly ahead of a scan that is positioned between `key` and the next smaller key, or null. */
  ahead(key: string, reverse: boolean): Gap | null {
    const gap = this.#gaps[this.#firstReaching(key)];
    if (gap === undefined || gap.from > key) return null;
    return key === (reverse ? gap.from : gap.to) ? null : gap;
  }

  /** Adds a gap, and joins it with all that it touches. */
  add(gap: Gap): void {
    let { from, keys, revision, to } = gap;
    const first = this.#firstReaching(from);
    let end = first;
    for (let other; (other = this.#gaps[end]) !== undefined && other.from <= to; end++) {
      if (other.from < from) from = other.from;
      if (other.to > to) to = other.to;
      revision = Math.max(revision, other.revision);
      keys += other.keys;
      this.#bytes -= bytesOf(other);
    }
    const joined = { from, to, revision, keys };
    this.#gaps.splice(first, end - first, joined);
    this.#bytes += bytesOf(joined);
    if (this.#bytes > BYTES_MAX) this.#dropSmallerHalf();
  }

  #dropSmallerHalf(): void {
    const largerHalf = new Set(
      this.#gaps.toSorted((a, b) => b.keys - a.keys).slice(0, this.#gaps.length >> 1),
    );
    this.#gaps = this.#gaps.filter((gap) => largerHalf.has(gap));
    this.#bytes = this.#gaps.reduce((sum, gap) => sum + bytesOf(gap), 0);
  }

  /** Returns the index of the first gap that ends at or after `key`. */
  #firstReaching(key: string): number {
    return partitionPoint(this.#gaps.length, (at) => (this.#gaps[at] as Gap).to < key);
  }
}

function bytesOf({ from, to }: Gap): number {
  return GAP_BYTES + from.length + to.length;
}
