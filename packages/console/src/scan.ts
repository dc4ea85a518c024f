import { performance } from "node:perf_hooks";
import { chunkRange, parseChunkKey, prefixRange, singleKey } from "@raftkv/protocol";
import type { KeyRange } from "@raftkv/protocol";
import type { KeyValue } from "@raftkv/store";
import { byteString } from "./call.js";
import type { View } from "./console-user.js";

/** One call scans for about this long, and then returns a cursor, so its cost does not grow with the number of keys. */
const STEP_MS = 40;
const STEP_BYTES = 2 * 1024 * 1024;
const BATCH_BYTES = 1024 * 1024;

export interface ScanOptions {
  readonly prefix: Buffer;
  readonly from: Buffer;
  /** The number of keys to read from the store at once. */
  readonly batch: number;
  /** The revision to read, or 0 for the current one. */
  readonly revision?: number;
  readonly withValues?: boolean;
}

/** Walks through the keys under a prefix that the user may read, in order. It leaves out the records of streams. */
export class Scan {
  readonly revision: number;
  /** The size of the keys and values that have been read. */
  bytes = 0;
  readonly #view: View;
  readonly #options: ScanOptions;
  readonly #end: Uint8Array | null;
  readonly #deadlineMs = performance.now() + STEP_MS;
  /** The first key that has not been read, or null at the end. */
  #nextKey: Uint8Array | null;

  constructor(view: View, options: ScanOptions) {
    const { from, prefix, revision = 0 } = options;
    this.revision = revision === 0 ? view.store.revision : revision;
    this.#view = view;
    this.#options = options;
    this.#end = prefixRange(prefix).end;
    this.#nextKey = Buffer.compare(from, prefix) > 0 ? from : prefix;
  }

  /** The place at which the next call continues, or null if no key is left. */
  get cursor(): string | null {
    const part = this.#nextPart();
    return part === null ? null : byteString(part.start);
  }

  get isOverdue(): boolean {
    return performance.now() > this.#deadlineMs || this.bytes > STEP_BYTES;
  }

  /** Continues at another key. Null ends the scan. */
  moveTo(key: Uint8Array | null): void {
    this.#nextKey = key;
  }

  /** Yields batches until the keys or the time run out. */
  async *batches(): AsyncGenerator<readonly KeyValue[]> {
    const { isWanted, machine, store } = this.#view;
    const { batch: limit, withValues = false } = this.#options;
    const streamOf = (key: Uint8Array): Uint8Array | null => {
      const name = parseChunkKey(key)?.name;
      return name !== undefined && machine.streams.has(name) ? name : null;
    };
    const pinned = store.hold(this.revision);
    try {
      for (let range = this.#nextPart(); range !== null; range = this.isOverdue ? null : this.#nextPart()) {
        let steps = 0;
        // A batch may have to pass any number of deleted keys. It always takes its first step, so the cursor moves on.
        const goesOn = (): boolean => isWanted() && (steps++ === 0 || !this.isOverdue);
        const query = { range, limit, keysOnly: !withValues, maxBytes: BATCH_BYTES, isWanted: goesOn };
        const { cancelledAt, entries, more } = await pinned.range(query);
        if (!isWanted()) return;
        const lastKey = entries.at(-1)?.key;
        // If the batch has ended among a stream's records, the scan jumps over the rest of them. Otherwise it continues
        // where the read was cancelled, after the last key, or after a range that has no more keys.
        const stream = more && lastKey !== undefined ? streamOf(lastKey) : null;
        if (stream !== null) this.#nextKey = chunkRange(stream).end;
        else this.#nextKey = cancelledAt ?? (more && lastKey !== undefined ? singleKey(lastKey) : range).end;
        for (const { key, value } of entries) this.bytes += key.length + value.length;
        yield entries.filter(({ key }) => streamOf(key) === null);
      }
    } finally {
      pinned.release();
    }
  }

  /** Returns the next stretch of unread keys that the user may read, or null if there is none. */
  #nextPart(): KeyRange | null {
    return this.#nextKey === null
      ? null
      : this.#view.rights.readable.firstPartOf({ start: this.#nextKey, end: this.#end });
  }
}
