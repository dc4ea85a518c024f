import type { DatabaseBatch } from "../database.js";
import { invariant } from "../../bytes/errors.js";

/** Normally one batch is being filled and one is being written. The garbage collector uses a few more. */
const SPARES_MAX = 4;
/** Larger batches are not pooled, because a batch never shrinks its memory. */
const SPARE_BYTES_MAX = 3 * 1024 * 1024;

/**
 * The private API of a classic-level chained batch, as documented by abstract-level. The store needs it to reuse
 * batches, which the public API does not allow. Without reuse, each written batch would keep its native memory until V8
 * happens to collect the batch's small wrapper object.
 */
export interface NativeBatch {
  /** Detaches the batch from the database, which otherwise keeps a reference to it. */
  close(): Promise<void>;
  _put(key: Buffer, value: Buffer): void;
  _del(key: Buffer): void;
  _clear(): void;
  _write(options: { sync: boolean }): Promise<void>;
}

export interface NativeBatchSource {
  /** Returns true while batches may be written. Closing LevelDB waits for the writes in progress. */
  isOpen(): boolean;
  batch(): NativeBatch;
}

/**
 * Returns true if the batch's own class implements the private API. If a future classic-level drops that API, the
 * inherited `_put` would silently do nothing.
 */
export function isReusable(batch: object): batch is NativeBatch {
  const prototype: object = Object.getPrototypeOf(batch);
  return ["_put", "_del", "_clear", "_write"].every((name) => Object.hasOwn(prototype, name));
}

/** A pool of LevelDB batches. At 15,000 puts/s it saves about 200 MiB and a twelfth of the store's CPU time. */
export class ReusedBatches {
  readonly #source: NativeBatchSource;
  readonly #spares: NativeBatch[] = [];

  constructor(source: NativeBatchSource) {
    this.#source = source;
  }

  take(): DatabaseBatch {
    const giveBack = (native: NativeBatch, bytes: number): Promise<void> => this.#giveBack(native, bytes);
    return new ReusedBatch(this.#source, this.#spares.pop() ?? this.#source.batch(), giveBack);
  }

  async #giveBack(native: NativeBatch, bytes: number): Promise<void> {
    if (this.#spares.length >= SPARES_MAX || bytes > SPARE_BYTES_MAX) {
      await native.close();
      return;
    }
    native._clear();
    this.#spares.push(native);
  }
}

class ReusedBatch implements DatabaseBatch {
  readonly #source: NativeBatchSource;
  readonly #giveBack: (native: NativeBatch, bytes: number) => Promise<void>;
  /** Null after `write` or `close`, when the native batch may already have a new owner. */
  #native: NativeBatch | null;
  #bytes = 0;

  constructor(
    source: NativeBatchSource,
    native: NativeBatch,
    giveBack: (native: NativeBatch, bytes: number) => Promise<void>,
  ) {
    this.#source = source;
    this.#native = native;
    this.#giveBack = giveBack;
  }

  put(key: Buffer, value: Buffer): void {
    this.#bytes += key.length + value.length;
    this.#requireNative()._put(key, value);
  }

  del(key: Buffer): void {
    this.#bytes += key.length;
    this.#requireNative()._del(key);
  }

  async write(options: { sync: boolean }): Promise<void> {
    const native = this.#requireNative();
    this.#native = null;
    invariant(this.#source.isOpen(), "a batch is written to a database that is open");
    try {
      if (this.#bytes > 0) await native._write(options);
    } catch (error) {
      await native.close();
      throw error;
    }
    await this.#giveBack(native, this.#bytes);
  }

  async close(): Promise<void> {
    const native = this.#native;
    this.#native = null;
    if (native !== null) await this.#giveBack(native, this.#bytes);
  }

  #requireNative(): NativeBatch {
    invariant(this.#native !== null, "a batch is filled before it is written or closed");
    return this.#native;
  }
}
