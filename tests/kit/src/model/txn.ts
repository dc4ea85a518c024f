import { singleKey } from "@raftkv/base";
import type { Compare, Get, Op, OpResult, Settings, Txn, TxnOutcome } from "@raftkv/fsm";
import type { KeyRange, KeyValue } from "@raftkv/protocol";
import { intersect, isOne } from "./keys.js";
import type { ModelKeys } from "./keys.js";
import { refuse } from "./refusal.js";
import { increment, isDue, put } from "./writes.js";
import type { World } from "./writes.js";

/** Carries a transaction out on `keys`, a copy, as if each operation took effect on its own. */
export class ModelTxn {
  readonly #before: ModelKeys;
  readonly #keys: ModelKeys;
  readonly #world: World;
  readonly #touched: Uint8Array[] = [];
  readonly #written: KeyRange[] = [];
  #answerBytes = 0;
  #looked = 0;

  constructor(world: World) {
    this.#before = world.before;
    this.#keys = world.keys;
    this.#world = world;
  }

  /** @throws {Refusal} */
  run(txn: Txn): TxnOutcome {
    this.#demandRevisions(txn);
    const outcome = this.#run(txn);
    this.#world.streams.demandFree(this.#touched);
    return outcome;
  }

  /** A revision that cannot be read refuses the transaction before any of its operations does. */
  #demandRevisions(txn: Txn): void {
    const { floor, revision: next } = this.#world;
    for (const op of txn.compares.every((compare) => holds(compare, this.#before)) ? txn.then : txn.else) {
      if (op.kind === "txn") this.#demandRevisions(op);
      const revision = op.kind === "get" ? (op.extra?.revision ?? 0) : 0;
      if (revision >= next) refuse("FUTURE_REVISION", { revision: next - 1 });
      if (revision !== 0 && revision < floor) refuse("COMPACTED", { floor });
    }
  }

  #run(txn: Txn): TxnOutcome {
    const succeeded = txn.compares.every((compare) => holds(compare, this.#before));
    return { succeeded, results: (succeeded ? txn.then : txn.else).map((op) => this.#operation(op)) };
  }

  #operation(op: Op): OpResult {
    switch (op.kind) {
      case "txn":
        return { kind: "txn", ...this.#run(op) };
      case "put": {
        const previous = put(op, this.#world);
        this.#answer(previous === null ? [] : [previous]);
        this.#written.push(singleKey(op.key));
        this.#touched.push(op.key);
        return { kind: "put", previous };
      }
      case "increment":
        this.#written.push(singleKey(op.key));
        this.#touched.push(op.key);
        return { kind: "increment", value: increment(op, this.#world) };
      case "append":
        return { kind: "append", ...this.#world.streams.append(op, this.#world) };
      case "delete": {
        if (!isOne(op.range)) this.#lookAt(op.range);
        const found = this.#keys.in(op.range);
        for (const { key } of found) this.#world.streamsBefore.demandFree([key]);
        this.#touched.push(...found.map(({ key }) => key));
        if (op.wantPrevious) this.#answer(found);
        for (const { key } of found) this.#keys.delete(key);
        this.#written.push(op.range);
        return { kind: "delete", deleted: found.length, previous: op.wantPrevious ? found : [] };
      }
      case "get":
        return this.#get(op);
    }
  }

  #get(op: Get): OpResult {
    const looksBesideWrite = !isOne(op.range) && this.#written.some((range) => intersect(range, op.range));
    if (looksBesideWrite) this.#lookAt(op.range);
    const { revision = 0, sortBy = "key", countAll = false } = op.extra ?? {};
    const all = (revision === 0 ? this.#keys : this.#world.keysAt(revision)).in(op.range);
    const found = all.filter((entry) => isWithin(op, entry));
    const count = countAll ? all.length : found.length;
    const sortsInView = looksBesideWrite && revision === 0;
    if (sortBy === "value" && sortsInView) this.#hold(all.reduce((sum, { value }) => sum + value.length, 0));
    if (op.countOnly) return { kind: "get", entries: [], more: false, count };
    const sign = op.order === "descending" ? -1 : 1;
    found.sort((a, b) => sign * difference(a, b, sortBy) || Buffer.compare(a.key, b.key));
    const selected = found.slice(0, op.limit === 0 ? found.length : op.limit);
    if (sortBy === "value" && !sortsInView) this.#hold(bytesOf(selected));
    const shown = selected.map((entry) => (op.keysOnly ? { ...entry, value: Buffer.alloc(0) } : entry));
    this.#answer(shown);
    const more = shown.length < found.length;
    return { kind: "get", entries: shown, more, count: more && !countAll && sortBy === "key" ? null : count };
  }

  /** Range deletes, and range reads that overlap the transaction's own writes, share one limit on keys. */
  #lookAt(range: KeyRange): void {
    const { rangeDeleteKeysMax } = this.#world.settings;
    this.#looked += this.#before.in(range).length;
    if (this.#looked > rangeDeleteKeysMax) refuse("TOO_LARGE", { rangeDeleteKeysMax });
  }

  /** A sort by value holds the values in memory, so they count toward the limit even if the answer leaves them out. */
  #hold(bytes: number): void {
    const { answerBytesMax } = this.#world.settings;
    if (bytes > answerBytesMax) refuse("TOO_LARGE", { answerBytesMax });
  }

  #answer(entries: readonly KeyValue[]): void {
    const { answerBytesMax } = this.#world.settings;
    this.#answerBytes += bytesOf(entries);
    if (this.#answerBytes > answerBytesMax) refuse("TOO_LARGE", { answerBytesMax });
  }
}

/** Returns the size that these entries add to an answer. */
export function bytesOf(entries: readonly KeyValue[]): number {
  return entries.reduce((sum, { key, value }) => sum + key.length + value.length + 32, 0);
}

/** @throws {Refusal} a range delete of its own touches too many keys, or their values are too much for an answer. */
export function checkDeletion(found: readonly KeyValue[], wantPrevious: boolean, settings: Settings): void {
  const { rangeDeleteKeysMax, answerBytesMax } = settings;
  let fitting = found.length;
  let bytes = 0;
  for (const [i, { key, value }] of found.entries()) {
    bytes += key.length + value.length;
    if (!wantPrevious || bytes <= answerBytesMax || i === 0) continue;
    fitting = i;
    break;
  }
  if (fitting > rangeDeleteKeysMax) refuse("TOO_LARGE", { rangeDeleteKeysMax });
  if (fitting < found.length) refuse("TOO_LARGE", { answerBytesMax });
}

function difference(a: KeyValue, b: KeyValue, sortBy: NonNullable<Get["extra"]>["sortBy"]): number {
  if (sortBy === "key" || sortBy === "value") return Buffer.compare(a[sortBy], b[sortBy]);
  const field = sortBy === "version" ? sortBy : (`${sortBy}Revision` as const);
  return a[field] - b[field];
}

function isWithin(op: Get, { modRevision, createRevision }: KeyValue): boolean {
  if (modRevision < op.minModRevision || createRevision < op.minCreateRevision) return false;
  if (op.maxModRevision !== 0 && modRevision > op.maxModRevision) return false;
  return op.maxCreateRevision === 0 || createRevision <= op.maxCreateRevision;
}

function holds(compare: Compare, keys: ModelKeys): boolean {
  const found = keys.in(compare.range);
  if (compare.target === "value") {
    const { relation, operand } = compare;
    return (
      found.length > 0 && found.every(({ value }) => related(Buffer.compare(value, operand), relation, 0))
    );
  }
  const { target, relation, operand } = compare;
  const numbers = found.map((entry) => {
    if (target === "create") return entry.createRevision;
    return target === "mod"
      ? entry.modRevision
      : target === "version"
        ? entry.version
        : isDue(entry.lease)
          ? 0
          : entry.lease;
  });
  return (numbers.length === 0 ? [0] : numbers).every((number) => related(number, relation, operand));
}

function related(left: number, relation: Compare["relation"], right: number): boolean {
  if (relation === "=") return left === right;
  if (relation === "!=") return left !== right;
  return relation === "<" ? left < right : left > right;
}
