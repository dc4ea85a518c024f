import { performance } from "node:perf_hooks";
import { chunkRange, parseChunkKey } from "@raftkv/protocol";
import { prefixRange, singleKey } from "@raftkv/base";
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
    const { isWanted, store } = this.#view;
    const { batch: limit, withValues = false } = this.#options;
    const pinned = store.hold(this.revision);
    try {
      do {
        const range = this.#nextPart();
        if (range === null) return;
        let steps = 0;
        // A batch may have to pass any number of deleted keys. It always takes its first step, so the cursor moves on.
        const goesOn = (): boolean => isWanted() && (steps++ === 0 || !this.isOverdue);
        const query = { range, limit, keysOnly: !withValues, maxBytes: BATCH_BYTES, isWanted: goesOn };
        const { cancelledAt, entries, more } = await pinned.range(query);
        if (!isWanted()) return;
        const unfinishedAt = more ? entries.at(-1)?.key : undefined;
        this.#nextKey = this.#keyAfterBatch(range, unfinishedAt, cancelledAt);
        for (const { key, value } of entries) this.bytes += key.length + value.length;
        yield entries.filter(({ key }) => this.#streamOf(key) === null);
      } while (!this.isOverdue);
    } finally {
      pinned.release();
    }
  }

  /** @param unfinishedAt the batch's last key if the range has more keys. */
  #keyAfterBatch(
    range: KeyRange,
    unfinishedAt: Uint8Array | undefined,
    cancelledAt: Uint8Array | undefined,
  ): Uint8Array | null {
    if (unfinishedAt === undefined) return cancelledAt ?? range.end;
    // If the batch has ended among a stream's records, the scan jumps over the rest of them.
    const stream = this.#streamOf(unfinishedAt);
    if (stream !== null) return chunkRange(stream).end;
    return cancelledAt ?? singleKey(unfinishedAt).end;
  }

  /** Returns the name of the stream whose records the key holds, or null for an ordinary key. */
  #streamOf(key: Uint8Array): Uint8Array | null {
    const name = parseChunkKey(key)?.name;
    return name !== undefined && this.#view.machine.streams.has(name) ? name : null;
  }

  /** Returns the next stretch of unread keys that the user may read, or null if there is none. */
  #nextPart(): KeyRange | null {
    return this.#nextKey === null
      ? null
      : this.#view.rights.readable.firstPartOf({ start: this.#nextKey, end: this.#end });
  }
}
