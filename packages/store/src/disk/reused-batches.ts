import type { DatabaseBatch } from "./database.js";
import { invariant } from "../bytes/errors.js";

/** Batches that wait to be filled again. One is being filled and one written; the collector has a few more. */
const SPARES_MAX = 4;
/** A larger one is not kept: it never gives back what it has grown to. */
const SPARE_BYTES_MAX = 1024 * 1024;

/**
 * The part of a chained batch of classic-level that outlives a write: what abstract-level documents as its private API. The public one ends with the
 * write, and leaves the batch's memory outside of V8 until V8 collects the batch, which it does not hurry to do for so small an object.
 */
export interface NativeBatch {
  /** It has been attached to the database since it was made, which holds on to it until this. */
  close(): Promise<void>;
  _put(key: Buffer, value: Buffer): void;
  _del(key: Buffer): void;
  _clear(): void;
  _write(options: { sync: boolean }): Promise<void>;
}

/** What makes them. */
export interface NativeBatchSource {
  /** Batches may be written: LevelDB's own close waits for those that are under way. */
  isOpen(): boolean;
  batch(): NativeBatch;
}

/**
 * Whether a batch of LevelDB can be used like that. abstract-level lets an implementation take what is put in another way, and `_put` does nothing then: a later
 * classic-level may.
 */
export function isReusable(batch: object): batch is NativeBatch {
  const own: object = Object.getPrototypeOf(batch);
  return ["_put", "_del", "_clear", "_write"].every((name) => Object.hasOwn(own, name));
}

/** Batches that are filled again once they are written. That saves a store under 15,000 puts/s about 200 MiB, and a twelfth of its CPU time. */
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
  /** Null from `write` or `close` on: it may be another's then. */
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
    this.#open()._put(key, value);
  }

  del(key: Buffer): void {
    this.#bytes += key.length;
    this.#open()._del(key);
  }

  /** One whose write failed is not used again. */
  async write(options: { sync: boolean }): Promise<void> {
    const native = this.#open();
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

  #open(): NativeBatch {
    invariant(this.#native !== null, "a batch is filled before it is written or closed");
    return this.#native;
  }
}
