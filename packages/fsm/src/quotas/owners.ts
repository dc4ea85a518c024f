import type { ByteReader } from "../bytes/byte-reader.js";
import { written } from "../bytes/byte-writer.js";
import { Holdings } from "./holdings.js";
import type { Holder } from "./holdings.js";

/** Encoding this many takes a millisecond or two (C5). */
const OWNERS_PER_SLICE = 4_096;

/** The owners of the leases, the streams or the sessions, by id. Those from before log format 10 have none. */
export class Owners {
  readonly holdings = new Holdings();
  /** In the order in which they were taken. */
  readonly #byId = new Map<number, Holder>();

  get size(): number {
    return this.#byId.size;
  }

  all(): ReadonlyMap<number, Holder> {
    return this.#byId;
  }

  take(id: number, holder: Holder | null): void {
    if (holder === null) return;
    this.#byId.set(id, holder);
    this.holdings.add(holder, 1);
  }

  release(id: number): void {
    const holder = this.#byId.get(id);
    if (holder === undefined) return;
    this.#byId.delete(id);
    this.holdings.add(holder, -1);
  }

  /** Encodes the owners as they are now, even if they change before the slices are read. */
  slices(): Iterable<Uint8Array> {
    return slicesOf([...this.#byId.keys()], [...this.#byId.values()]);
  }

  read(reader: ByteReader): void {
    const holders: Holder[] = [];
    for (let left = reader.varint(); left > 0; left--) {
      const id = reader.varint();
      const number = reader.varint();
      if (number === holders.length) holders.push(reader.text() as Holder);
      const holder = holders[number] ?? reader.fail(`holder ${number} is unknown`);
      this.take(id, holder);
    }
  }
}

/** Holders are numbered in the order of their first use, where their text follows the number. */
function* slicesOf(ids: readonly number[], holders: readonly Holder[]): Generator<Uint8Array, void, void> {
  yield written((writer) => writer.varint(ids.length));
  const firstUses = new Map<Holder, { readonly number: number; readonly at: number }>();
  for (let from = 0; from < ids.length; from += OWNERS_PER_SLICE) {
    yield written((writer) => {
      for (const [offset, holder] of holders.slice(from, from + OWNERS_PER_SLICE).entries()) {
        const at = from + offset;
        const first = firstUses.get(holder) ?? { number: firstUses.size, at };
        firstUses.set(holder, first);
        writer.varint(ids[at] ?? 0);
        writer.varint(first.number);
        if (first.at === at) writer.text(holder);
      }
    });
  }
}
