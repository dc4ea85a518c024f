import type { Compare, KeyRange, Txn, TxnDelete, TxnGet, TxnOp } from "@raftkv/protocol/model";
import { compareHolds } from "./compare.js";
import type { Command } from "../command/command.js";
import { isOneKey, rangesIntersect, rangeOfKey } from "../bytes/key-range.js";
import { SKIPS_FORMAT } from "../command/log-format.js";
import type { MachineState } from "../state/machine-state.js";
import type { HeldRevision, RangeList, RangeQuery, RangeResult, Store } from "@raftkv/store";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";
import { ENTRY_BYTES, entryBytes } from "../command/result-codec.js";

/** Keys of a range that a compare looks at between two answers of the store, and bytes of their values. */
const COMPARE_PAGE_KEYS = 1000;
const COMPARE_PAGE_BYTES = 1024 * 1024;
/** Nothing is applied while those that expire are looked for. */
const LEASES_AT_ONCE = 32;

/** What stands in a range. */
export type Found = Omit<RangeResult, "revision">;

/** The same without an object for each key: there may be 100,000. */
export type FoundKeys = Omit<RangeList, "revision">;

/** Commands that may read more than single keys. */
export type LoadedCommand = Extract<Command, { readonly kind: "delete" | "txn" | "leaseRevoke" | "clock" }>;

/** What was read for an entry before the turn in which it is carried out. */
export interface Loaded {
  /** The branch of each transaction that is on the way through the branches: whether its compares hold. */
  readonly branches: ReadonlyMap<Txn, boolean>;
  /** What stands in the range of a get on that way, before the entry. */
  readonly ranges: ReadonlyMap<TxnGet, Found>;
  /** The keys alone, of all that was there, in the range of a delete, and of a get where that is stale. */
  readonly keys: ReadonlyMap<TxnDelete | TxnGet, FoundKeys>;
  /** Operations in whose range the transaction writes before them. */
  readonly stale: ReadonlySet<TxnDelete | TxnGet>;
  /** Keys attached to the leases that end, in the order in which those end. */
  readonly leases: ReadonlyMap<number, readonly { readonly key: Uint8Array }[]>;
  /** There was too much to look at; nothing more was read then. */
  readonly refusal: Refused | null;
}

/** Whether a command reads more than single keys, which takes more than one turn. `logTimeMs` as it will be. */
export function mustLoad(command: Command, state: MachineState, logTimeMs: number): command is LoadedCommand {
  switch (command.kind) {
    case "delete":
      return !isOneKey(command.range);
    case "txn":
      return hasRange(command);
    case "leaseRevoke":
      return state.leases.has(command.lease);
    case "clock":
      return state.leases.due(logTimeMs, 1).length > 0;
    default:
      return false;
  }
}

/** Reads what a command needs, while nothing is applied. */
export async function load(
  command: LoadedCommand,
  store: Store,
  state: MachineState,
  logTimeMs: number,
): Promise<Loaded> {
  const loader = new Loader(store, state, (query) => store.range({ ...query, isForEntry: true }));
  if (command.kind === "delete") await loader.delete(command);
  else if (command.kind === "txn") await loader.txn(command);
  else if (command.kind === "leaseRevoke") await loader.lease(command.lease);
  else await loader.dueLeases(logTimeMs);
  return loader;
}

/** Reads what a transaction needs that writes nothing, as of one revision while others are applied; null when it is single keys alone. */
export async function loadReads(
  txn: Txn,
  keys: HeldRevision,
  store: Store,
  state: MachineState,
): Promise<Loaded | null> {
  if (!hasRange(txn)) return null;
  const loader = new Loader(store, state, (query) => keys.range(query));
  await loader.txn(txn);
  return loader;
}

/** The keys of a range delete are too many, or their values, if asked for, too large for an answer. */
export function deletionTooLarge(found: FoundKeys, state: MachineState): Refused | null {
  const { rangeDeleteKeysMax, answerBytesMax } = state.settings;
  if (found.entries.length > rangeDeleteKeysMax) return refused("TOO_LARGE", { rangeDeleteKeysMax });
  if (!found.more) return null;
  return refused("TOO_LARGE", { answerBytesMax });
}

/** Reads a range of the moment that is asked about. */
type ReadRange = (query: Omit<RangeQuery, "revision" | "isForEntry">) => Promise<RangeResult>;

class Loader implements Loaded {
  readonly branches = new Map<Txn, boolean>();
  readonly ranges = new Map<TxnGet, Found>();
  readonly keys = new Map<TxnDelete | TxnGet, FoundKeys>();
  readonly stale = new Set<TxnDelete | TxnGet>();
  readonly leases = new Map<number, readonly { readonly key: Uint8Array }[]>();
  refusal: Refused | null = null;
  readonly #store: Store;
  readonly #state: MachineState;
  readonly #readRange: ReadRange;
  /** What the operations so far write. */
  readonly #written: KeyRange[] = [];
  /** Keys that gets may still count or pass over: each takes time in which nothing else is applied, and nothing bounds them otherwise (C7). */
  readonly #skips: { left: number };
  /** Keys that compares have looked at so far. */
  #compared = 0;
  /** Keys that operations have found so far in ranges that they delete, or that were written in before. */
  #keys = 0;
  /** What the entries take that other gets have found so far. */
  #answerBytes = 0;

  constructor(store: Store, state: MachineState, readRange: ReadRange) {
    this.#store = store;
    this.#state = state;
    this.#readRange = readRange;
    const { logFormat, rangeDeleteKeysMax } = state.settings;
    this.#skips = { left: logFormat < SKIPS_FORMAT ? Infinity : rangeDeleteKeysMax };
  }

  async txn(txn: Txn): Promise<void> {
    await this.#branch(txn);
    if (this.refusal === null) await this.#operations(txn);
  }

  async delete(command: TxnDelete): Promise<void> {
    const { rangeDeleteKeysMax, answerBytesMax } = this.#state.settings;
    const { range, wantPrevious } = command;
    const query: RangeQuery = { range, limit: rangeDeleteKeysMax + 1, keysOnly: !wantPrevious };
    const found = await this.#store.rangeForEntry(
      wantPrevious ? { ...query, maxBytes: answerBytesMax } : query,
    );
    this.keys.set(command, found);
  }

  async lease(lease: number): Promise<void> {
    this.leases.set(lease, await this.#keysOf(lease));
  }

  /** To look for them takes three ways to another thread, and leases may expire by the thousand. */
  async #keysOf(lease: number): ReturnType<Store["loadLease"]> {
    return this.#state.leases.keysOf(lease) > 0 ? this.#store.loadLease(lease) : [];
  }

  /** Whole leases, at least one, as long as their keys are few enough for one entry. */
  async dueLeases(logTimeMs: number): Promise<void> {
    const { leaseExpiryKeysMax } = this.#state.settings;
    const due = this.#state.leases.due(logTimeMs, leaseExpiryKeysMax);
    let count = 0;
    for (let from = 0; from < due.length; from += LEASES_AT_ONCE) {
      const some = due.slice(from, from + LEASES_AT_ONCE);
      const loaded = await Promise.all(some.map((lease) => this.#keysOf(lease)));
      for (const [at, lease] of some.entries()) {
        const keys = loaded[at] ?? [];
        count += keys.length;
        if (count > leaseExpiryKeysMax && this.leases.size > 0) return;
        this.leases.set(lease, keys);
      }
    }
  }

  /** All compares, of nested transactions too, are judged before anything is written. */
  async #branch(txn: Txn): Promise<void> {
    let succeeded = true;
    for (const compare of txn.compares) {
      succeeded = await this.#holds(compare);
      if (!succeeded) break;
    }
    this.branches.set(txn, succeeded);
    for (const op of succeeded ? txn.then : txn.else) {
      if (op.kind === "txn" && this.refusal === null) await this.#branch(op);
    }
  }

  async #holds(compare: Compare): Promise<boolean> {
    const { rangeDeleteKeysMax } = this.#state.settings;
    const keysOnly = compare.target !== "value";
    let { range } = compare;
    for (;;) {
      const limits = { limit: COMPARE_PAGE_KEYS, maxBytes: COMPARE_PAGE_BYTES };
      const page = await this.#readRange({ range, keysOnly, ...limits });
      for (const entry of page.entries) if (!compareHolds(compare, entry)) return false;
      this.#compared += page.entries.length;
      const last = page.entries.at(-1);
      if (last === undefined) return compareHolds(compare, null);
      if (!page.more) return true;
      if (this.#compared > rangeDeleteKeysMax) {
        this.refusal = refused("TOO_LARGE", { rangeDeleteKeysMax });
        return false;
      }
      range = { start: rangeOfKey(last.key).end ?? last.key, end: range.end };
    }
  }

  async #operations(txn: Txn): Promise<void> {
    for (const op of this.branches.get(txn) === true ? txn.then : txn.else) {
      if (this.#isTooMuch || this.refusal !== null) return;
      if (op.kind === "put") this.#written.push(rangeOfKey(op.key));
      else if (op.kind === "txn") await this.#operations(op);
      else if (!isOneKey(op.range)) await this.#range(op);
      if (op.kind === "delete") this.#written.push(op.range);
    }
  }

  /** The operation that was read last will be refused for it, if none before is: so what follows need not be read (C7). */
  get #isTooMuch(): boolean {
    const { rangeDeleteKeysMax, answerBytesMax } = this.#state.settings;
    return this.#keys > rangeDeleteKeysMax || this.#answerBytes > answerBytesMax;
  }

  async #range(op: TxnDelete | TxnGet): Promise<void> {
    const { rangeDeleteKeysMax, answerBytesMax } = this.#state.settings;
    const isStale = this.#written.some((range) => rangesIntersect(range, op.range));
    if (isStale) this.stale.add(op);
    if (op.kind === "delete" || isStale) {
      const limit = rangeDeleteKeysMax - this.#keys + 1;
      const needsValues = op.kind === "delete" ? op.wantPrevious : !op.keysOnly;
      const found = await this.#store.rangeForEntry({ range: op.range, keysOnly: true, limit }, needsValues);
      this.#keys += found.entries.length;
      this.keys.set(op, found);
      return;
    }
    // With more entries than that, however small, the answer is too large.
    const entriesMax = Math.floor(answerBytesMax / ENTRY_BYTES) + 1;
    const limit = op.limit === 0 ? entriesMax : Math.min(op.limit, entriesMax);
    const query = { ...queryOf(op), limit, maxBytes: answerBytesMax, skips: this.#skips };
    const found = await this.#readRange(query);
    if (this.#skips.left < 0) this.refusal = refused("TOO_LARGE", { rangeDeleteKeysMax });
    for (const entry of found.entries) this.#answerBytes += entryBytes(entry);
    this.ranges.set(op, found);
  }
}

function queryOf(get: TxnGet): RangeQuery {
  const { range, limit, order, keysOnly, countOnly, minModRevision, minCreateRevision } = get;
  const { maxModRevision, maxCreateRevision } = get;
  return {
    range,
    limit,
    order,
    keysOnly,
    countOnly,
    minModRevision,
    minCreateRevision,
    ...(maxModRevision === 0 ? {} : { maxModRevision }),
    ...(maxCreateRevision === 0 ? {} : { maxCreateRevision }),
  };
}

function hasRange(txn: Txn): boolean {
  return (
    txn.compares.some(({ range }) => !isOneKey(range)) ||
    txn.then.some(opHasRange) ||
    txn.else.some(opHasRange)
  );
}

function opHasRange(op: TxnOp): boolean {
  if (op.kind === "put") return false;
  return op.kind === "txn" ? hasRange(op) : !isOneKey(op.range);
}
