import { Predecessor } from "../../dist/record/predecessor.js";
import { Memtable } from "../../dist/memory/memtable.js";
import { ValueSlabs } from "../../dist/memory/value-slabs.js";

const NO_MARKS = { recorded: Number.MAX_SAFE_INTEGER, pending: null };
const NOTHING = Buffer.alloc(0);

/** A memtable without a store around it. Keys are strings of latin1. */
export class TestMemtable extends Memtable {
  /** Each key's slot and the revision of its latest change. */
  readonly byName = new Map<string, { readonly slot: number; readonly modRevision: number }>();
  readonly #before = new Predecessor();

  constructor(values = new ValueSlabs(0)) {
    super(values, "a test");
    this.#before.clear();
  }

  put(name: string, modRevision: number, value: Buffer = NOTHING): void {
    const key = Buffer.from(name, "latin1");
    const put = {
      keySource: key,
      keyFrom: 0,
      keyTo: key.length,
      valueSource: value,
      valueFrom: 0,
      valueTo: value.length,
    };
    const next = { modRevision, sub: 0, isPut: true, lease: 0, stamp: null };
    const address = this.changes.append(put, this.#before, next, NO_MARKS);
    const known = this.byName.get(name);
    if (known !== undefined) this.slots.move(known.slot, address);
    this.byName.set(name, { slot: known?.slot ?? this.slots.add(address, key, 0, key.length), modRevision });
  }
}
