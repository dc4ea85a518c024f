import type { KeyRange, KeyValue } from "@raftkv/protocol";

/** A put or a deletion of one key. */
export interface ModelChange {
  readonly key: Uint8Array;
  readonly kv: KeyValue | null;
  readonly previous: KeyValue | null;
}

/** The keys at one revision, as a sorted array. A copy shares the array until it changes, so copies are cheap. */
export class ModelKeys {
  #entries: KeyValue[];
  /** The changes since this copy was made. */
  readonly changes: ModelChange[] = [];

  constructor(entries: KeyValue[] = []) {
    this.#entries = entries;
  }

  get changed(): boolean {
    return this.changes.length > 0;
  }

  /** The original must not be changed afterwards. */
  copy(): ModelKeys {
    return new ModelKeys(this.#entries);
  }

  get(key: Uint8Array): KeyValue | null {
    const entry = this.#entries[this.#placeOf(key)];
    return entry !== undefined && Buffer.compare(entry.key, key) === 0 ? entry : null;
  }

  put(key: Uint8Array, value: Uint8Array, lease: number, revision: number): void {
    const previous = this.get(key);
    const kv = {
      key: Buffer.from(key),
      value: Buffer.from(value),
      createRevision: previous?.createRevision ?? revision,
      modRevision: revision,
      version: (previous?.version ?? 0) + 1,
      lease,
    };
    this.#change({ key: kv.key, kv, previous });
  }

  delete(key: Uint8Array): boolean {
    const previous = this.get(key);
    if (previous !== null) this.#change({ key: previous.key, kv: null, previous });
    return previous !== null;
  }

  /** Returns the entries of a range in key order. */
  in({ end, start }: KeyRange): KeyValue[] {
    return this.#entries.slice(this.#placeOf(start), end === null ? undefined : this.#placeOf(end));
  }

  ofLease(lease: number): KeyValue[] {
    return this.#entries.filter((entry) => entry.lease === lease);
  }

  all(): readonly KeyValue[] {
    return this.#entries;
  }

  #change(change: ModelChange): void {
    const { key, kv, previous } = change;
    if (!this.changed) this.#entries = this.#entries.slice();
    this.#entries.splice(this.#placeOf(key), previous === null ? 0 : 1, ...(kv === null ? [] : [kv]));
    this.changes.push(change);
  }

  /** Returns the index of the first entry whose key is not below `key`. */
  #placeOf(key: Uint8Array): number {
    let [low, high] = [0, this.#entries.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (Buffer.compare((this.#entries[middle] as KeyValue).key, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

export function nameOf(key: Uint8Array): string {
  return Buffer.from(key).toString("latin1");
}

export function contains(range: KeyRange, key: Uint8Array): boolean {
  return Buffer.compare(key, range.start) >= 0 && (range.end === null || Buffer.compare(key, range.end) < 0);
}

/** Whether a range is that of one key: there is none between `start` and `start` with a zero behind it. */
export function isOne(range: KeyRange): boolean {
  return range.end !== null && Buffer.concat([range.start, Buffer.of(0)]).equals(range.end);
}

/** Whether two ranges share a key that could be. */
export function intersect(a: KeyRange, b: KeyRange): boolean {
  const start = Buffer.compare(a.start, b.start) >= 0 ? a.start : b.start;
  return contains(a, start) && contains(b, start);
}
