import { simulator, tunable } from "@raftkv/base";
import { written } from "../bytes/byte-writer.js";
import type { ByteWriter } from "../bytes/byte-writer.js";

/** An item in a collection that iterates in ascending order of `serial`. Values of `serial` are never reused. */
interface Item {
  readonly serial: number;
}

/** The minimum size of each slice but the last. Encoding this much takes a millisecond or two (C5). */
export const SLICE_BYTES = tunable(32 * 1024, [1, 64]);

/**
 * A copy-on-write snapshot of a collection, encoded slice by slice while the collection keeps changing. An item that is
 * about to change is encoded early, and its bytes are kept until its slice is built.
 */
export class ItemsSample<One extends Item> {
  readonly #items: readonly One[];
  readonly #write: (writer: ByteWriter, item: One) => void;
  readonly #encodedEarly = new Map<number, Uint8Array>();
  #nextIndex = 0;

  constructor(items: Iterable<One>, write: (writer: ByteWriter, item: One) => void) {
    this.#items = [...items];
    this.#write = write;
  }

  /** Must be called before an item is changed or removed. */
  changing(item: One): void {
    // Nothing needs saving if the item has been encoded already, or was added after the snapshot.
    const next = this.#items[this.#nextIndex];
    const last = this.#items.at(-1);
    if (next === undefined || last === undefined || item.serial < next.serial || item.serial > last.serial)
      return;
    simulator?.mark("a stream changes during a checkpoint", "head" in item);
    simulator?.mark("a lease changes during a checkpoint", "keys" in item);
    if (!this.#encodedEarly.has(item.serial)) this.#encodedEarly.set(item.serial, this.#encode(item));
  }

  /** Yields the item count, then the items in slices of at least `sliceBytes`. */
  *slices(sliceBytes: number): Generator<Uint8Array, void, void> {
    yield written((writer) => writer.varint(this.#items.length));
    while (this.#nextIndex < this.#items.length) yield this.#slice(sliceBytes);
  }

  #slice(sliceBytes: number): Uint8Array {
    const parts: Uint8Array[] = [];
    let bytes = 0;
    for (; bytes < sliceBytes; this.#nextIndex += 1) {
      const item = this.#items[this.#nextIndex];
      if (item === undefined) break;
      const part = this.#encodedEarly.get(item.serial) ?? this.#encode(item);
      this.#encodedEarly.delete(item.serial);
      parts.push(part);
      bytes += part.length;
    }
    const slice = new Uint8Array(bytes);
    let at = 0;
    for (const part of parts) {
      slice.set(part, at);
      at += part.length;
    }
    return slice;
  }

  #encode(item: One): Uint8Array {
    return written((writer) => this.#write(writer, item));
  }
}

/** The snapshots of one collection that are currently being encoded. Usually there are none. */
export class ItemsSamples<One extends Item> {
  readonly #open = new Set<ItemsSample<One>>();
  readonly #write: (writer: ByteWriter, item: One) => void;

  constructor(write: (writer: ByteWriter, item: One) => void) {
    this.#write = write;
  }

  changing(item: One): void {
    if (this.#open.size === 0) return;
    for (const sample of this.#open) sample.changing(item);
  }

  changingAll(items: Iterable<One>): void {
    if (this.#open.size > 0) for (const item of items) this.changing(item);
  }

  /**
   * Snapshots the items. The caller must exhaust the generator, which releases the snapshot. Calling `return` does that
   * only once the generator has started.
   */
  take(items: Iterable<One>, sliceBytes: number): Generator<Uint8Array, void, void> {
    const sample = new ItemsSample(items, this.#write);
    this.#open.add(sample);
    return this.#slices(sample, sliceBytes);
  }

  *#slices(sample: ItemsSample<One>, sliceBytes: number): Generator<Uint8Array, void, void> {
    try {
      yield* sample.slices(sliceBytes);
    } finally {
      this.#open.delete(sample);
    }
  }
}
