// The first phase of applying an entry that reads more than single keys. Everything that the entry needs is read here,
// asynchronously. `decide` then evaluates the command from the loaded data.

import type { Compare, KeyRange, Txn, TxnAppend, TxnDelete, TxnGet, TxnOp } from "@raftkv/protocol/model";
import { isSingleKey, rangesIntersect, simulator, singleKey, tunable } from "@raftkv/base";
import { nameOf } from "../bytes/bytes.js";
import { compareHolds } from "./compare.js";
import { LARGE_DELETE_FACTOR } from "../command/command.js";
import type { Command, DeleteCommand } from "../command/command.js";
import { SKIPS_FORMAT } from "../command/log-format.js";
import type { MachineState } from "../state/machine-state.js";
import type { HeldRevision, RangeQuery, Store } from "@raftkv/store";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";
import { loadUndo } from "../history/undo.js";
import type { Judged } from "../history/undo.js";
import { readSelection } from "./selection.js";
import type { Found } from "./selection.js";
import type { Count } from "../quotas/prefix-quotas.js";
import { streamRange } from "../stream/chunk.js";
import { isOccupied, lookAhead } from "../stream/reserved-keys.js";
import { planStreamCommand } from "../stream/stream-change.js";
import type { StreamPlan } from "../stream/stream-change.js";
import { ENTRY_BYTES, entryBytes } from "../command/result-codec.js";
import type { FoundKeys } from "./txn-view.js";

/** A range compare reads from the store in pages of at most this many keys and bytes. */
const COMPARE_PAGE_KEYS = tunable(1000, [1, 4]);
const COMPARE_PAGE_BYTES = 1024 * 1024;
/** How many expired leases load their keys in parallel. Loading must be quick, since it blocks later entries. */
const LEASES_AT_ONCE = tunable(32, [1, 2]);

/** Commands that may read more than single keys. */
export type LoadedCommand = Extract<
  Command,
  {
    readonly kind:
      | "delete"
      | "txn"
      | "leaseRevoke"
      | "clock"
      | "append"
      | "streamChange"
      | "streamUpkeep"
      | "quotaChange"
      | "undo";
  }
>;

/** The data read for an entry before the entry is executed. */
export interface Loaded {
  /** Whether the compares succeeded, for each (nested) transaction on the executed path. */
  readonly branches: ReadonlyMap<Txn, boolean>;
  /** The result of each range get on the executed path, as of before the entry. */
  readonly ranges: ReadonlyMap<TxnGet, Found>;
  /** The keys that were in the range before the entry, for each range delete and each get in `stale`. */
  readonly keys: ReadonlyMap<TxnDelete | TxnGet, FoundKeys>;
  /** Operations whose range overlaps an earlier write of the same transaction, so the stored keys are out of date. */
  readonly stale: ReadonlySet<TxnDelete | TxnGet>;
  /** The keys of the leases that expire or are revoked, in order of expiry. */
  readonly leases: ReadonlyMap<number, readonly { readonly key: Uint8Array }[]>;
  /** Appends that would create a stream in a range that already holds ordinary keys. */
  readonly occupied: ReadonlySet<TxnAppend>;
  readonly streamPlan: StreamPlan | null;
  readonly prefixCount: Count | null;
  readonly undo: readonly Judged[] | Refused;
  /** The reason why loading stopped early: a limit was exceeded or a revision is unavailable. */
  readonly refusal: Refused | null;
}

/** Whether a command needs an asynchronous `load`. `logTimeMs` includes the entry's timestamp. */
export function mustLoad(command: Command, state: MachineState, logTimeMs: number): command is LoadedCommand {
  switch (command.kind) {
    case "delete":
      return !isSingleKey(command.range);
    case "txn":
      return txnNeedsLoad(command, state);
    case "append":
      // The stream is new, or its periodic check for keys beyond its tail is due (see `lookAhead`).
      return (state.streams.find(command.name)?.appendsUntilLook ?? 0) === 0;
    case "streamChange":
    case "streamUpkeep":
    case "undo":
    case "quotaChange":
      return true;
    case "leaseRevoke":
      return state.leases.has(command.lease);
    case "clock":
      return !state.calendar.isHeld && state.leases.due(logTimeMs, 1).length > 0;
    default:
      return false;
  }
}

/** Reads the data that a command needs. No entry may be applied in the meantime. */
export async function load(
  command: LoadedCommand,
  store: Store,
  state: MachineState,
  logTimeMs: number,
): Promise<Loaded> {
  const loader = new Loader(store, state, {
    revision: store.revision,
    isForEntry: true,
    range: (query) => store.range({ ...query, isForEntry: true }),
  });
  switch (command.kind) {
    case "delete":
      await loader.delete(command);
      break;
    case "txn":
      await loader.txn(command);
      break;
    case "leaseRevoke":
      await loader.lease(command.lease);
      break;
    case "clock":
      await loader.dueLeases(logTimeMs);
      break;
    case "append":
      await loader.loneAppend(command);
      break;
    case "quotaChange":
      if (command.change.scope === "prefix")
        loader.prefixCount = await state.sharing.prefixes.countMore(command.change, store);
      break;
    case "undo":
      loader.undo = await store.readPast((past) => loadUndo(command, past, state, logTimeMs));
      break;
    case "streamChange":
    case "streamUpkeep":
      loader.streamPlan = await planStreamCommand(command, store, state);
  }
  return loader;
}

/** Loads a read-only transaction at a held revision. Returns null if it reads only single keys. */
export async function loadReads(
  txn: Txn,
  keys: HeldRevision,
  store: Store,
  state: MachineState,
): Promise<Loaded | null> {
  if (!txnNeedsLoad(txn, state)) return null;
  const loader = new Loader(store, state, {
    revision: keys.revision,
    isForEntry: false,
    range: (query) => keys.range(query),
  });
  await loader.txn(txn);
  return loader;
}

/** Refuses a range delete that covers too many keys, or whose previous values would not fit in a response. */
export function deletionTooLarge(
  command: DeleteCommand,
  found: FoundKeys,
  state: MachineState,
): Refused | null {
  const { answerBytesMax } = state.settings;
  const rangeDeleteKeysMax = keysMaxOf(command, state);
  if (found.entries.length > rangeDeleteKeysMax) return refused("TOO_LARGE", { rangeDeleteKeysMax });
  if (!found.more) return null;
  return refused("TOO_LARGE", { answerBytesMax });
}

function keysMaxOf({ isLarge }: DeleteCommand, { settings }: MachineState): number {
  return settings.rangeDeleteKeysMax * (isLarge === true ? LARGE_DELETE_FACTOR : 1);
}

/** The keys at the revision against which the command runs. */
type CurrentKeys = Pick<HeldRevision, "revision" | "range"> & { readonly isForEntry: boolean };

/** Collects the data of one command. */
class Loader implements Loaded {
  readonly branches = new Map<Txn, boolean>();
  readonly ranges = new Map<TxnGet, Found>();
  readonly keys = new Map<TxnDelete | TxnGet, FoundKeys>();
  readonly stale = new Set<TxnDelete | TxnGet>();
  readonly leases = new Map<number, readonly { readonly key: Uint8Array }[]>();
  readonly occupied = new Set<TxnAppend>();
  streamPlan: StreamPlan | null = null;
  prefixCount: Count | null = null;
  undo: Loaded["undo"] = [];
  refusal: Refused | null = null;
  readonly #store: Store;
  readonly #state: MachineState;
  readonly #current: CurrentKeys;
  /** The ranges that the operations visited so far will write. */
  readonly #writtenRanges: KeyRange[] = [];
  readonly #appendedStreams = new Set<string>();
  /** How many more keys the gets may scan without returning them. Scans are limited because they block writes (C7). */
  readonly #skips: { left: number };
  #comparedKeyCount = 0;
  /** The number of keys found so far by range deletes and by the gets in `stale`. */
  #loadedKeyCount = 0;
  /** The total size of the results of the gets that are not in `stale`. */
  #answerBytes = 0;

  constructor(store: Store, state: MachineState, current: CurrentKeys) {
    this.#store = store;
    this.#state = state;
    this.#current = current;
    const { logFormat, rangeDeleteKeysMax } = state.settings;
    this.#skips = { left: logFormat < SKIPS_FORMAT ? Infinity : rangeDeleteKeysMax };
  }

  async delete(command: DeleteCommand): Promise<void> {
    const { answerBytesMax } = this.#state.settings;
    const { range, wantPrevious } = command;
    const query: RangeQuery = { range, limit: keysMaxOf(command, this.#state) + 1, keysOnly: !wantPrevious };
    const found = await this.#store.rangeForEntry(
      wantPrevious ? { ...query, maxBytes: answerBytesMax } : query,
    );
    this.keys.set(command, found);
  }

  /** Loads an append outside a transaction: checks the range of a new stream, or the keys beyond an existing one. */
  async loneAppend(append: TxnAppend): Promise<void> {
    const stream = this.#state.streams.find(append.name);
    await (stream === null ? this.#loadAppend(append) : lookAhead(stream, this.#store));
  }

  async lease(lease: number): Promise<void> {
    this.leases.set(lease, await this.#keysOf(lease));
  }

  /** Skips the store lookup for a lease without keys. Lookups are slow, and thousands of leases may be due at once. */
  async #keysOf(lease: number): ReturnType<Store["loadLease"]> {
    return this.#state.leases.keysOf(lease) > 0 ? this.#store.loadLease(lease) : [];
  }

  /** Loads as many whole leases as fit within `leaseExpiryKeysMax` keys, but always at least one lease. */
  async dueLeases(logTimeMs: number): Promise<void> {
    const { leaseExpiryKeysMax } = this.#state.settings;
    const dueLeases = this.#state.leases.due(logTimeMs, leaseExpiryKeysMax);
    let count = 0;
    for (let from = 0; from < dueLeases.length; from += LEASES_AT_ONCE) {
      const group = dueLeases.slice(from, from + LEASES_AT_ONCE);
      const loaded = await Promise.all(group.map((lease) => this.#keysOf(lease)));
      for (const [at, lease] of group.entries()) {
        const keys = loaded[at] ?? [];
        count += keys.length;
        simulator?.mark(
          "leases expire in several entries",
          count > leaseExpiryKeysMax && this.leases.size > 0,
        );
        if (count > leaseExpiryKeysMax && this.leases.size > 0) return;
        this.leases.set(lease, keys);
      }
    }
  }

  /** Takes two passes: the first evaluates the compares, and the second reads what the chosen branches need. */
  async txn(txn: Txn): Promise<void> {
    await this.#chooseBranches(txn);
    if (this.refusal === null) await this.#loadOperations(txn);
  }

  /** Evaluates all compares, including those of nested transactions, before anything is written. */
  async #chooseBranches(txn: Txn): Promise<void> {
    let succeeded = true;
    for (const compare of txn.compares) {
      succeeded = await this.#compareHoldsInRange(compare);
      if (!succeeded) break;
    }
    this.branches.set(txn, succeeded);
    for (const op of succeeded ? txn.then : txn.else) {
      if (op.kind === "txn" && this.refusal === null) await this.#chooseBranches(op);
    }
  }

  /** Returns whether the compare is true for every key of its range. */
  async #compareHoldsInRange(compare: Compare): Promise<boolean> {
    const { rangeDeleteKeysMax } = this.#state.settings;
    const keysOnly = compare.target !== "value";
    let { range } = compare;
    for (;;) {
      const limits = { limit: COMPARE_PAGE_KEYS, maxBytes: COMPARE_PAGE_BYTES };
      const page = await this.#current.range({ range, keysOnly, ...limits });
      for (const entry of page.entries) if (!compareHolds(compare, entry)) return false;
      this.#comparedKeyCount += page.entries.length;
      const last = page.entries.at(-1);
      if (last === undefined) return compareHolds(compare, null);
      if (!page.more) return true;
      if (this.#comparedKeyCount > rangeDeleteKeysMax) {
        this.refusal = refused("TOO_LARGE", { rangeDeleteKeysMax });
        return false;
      }
      simulator?.mark("a range is compared in several pages");
      range = { start: singleKey(last.key).end ?? last.key, end: range.end };
    }
  }

  async #loadOperations(txn: Txn): Promise<void> {
    for (const op of this.branches.get(txn) === true ? txn.then : txn.else) {
      if (this.#isOverLimit || this.refusal !== null) return;
      switch (op.kind) {
        case "put":
        case "increment":
          this.#writtenRanges.push(singleKey(op.key));
          break;
        case "delete":
          if (!isSingleKey(op.range)) await this.#loadRange(op);
          this.#writtenRanges.push(op.range);
          break;
        case "get":
          if (requestedRevision(op) !== 0) await this.#loadPastGet(op, requestedRevision(op));
          else if (!isSingleKey(op.range)) await this.#loadRange(op);
          break;
        case "append":
          await this.#loadAppend(op);
          break;
        case "txn":
          await this.#loadOperations(op);
      }
    }
  }

  /** Once a limit is exceeded the transaction will be refused, so later operations need not be loaded (C7). */
  get #isOverLimit(): boolean {
    const { rangeDeleteKeysMax, answerBytesMax } = this.#state.settings;
    return this.#loadedKeyCount > rangeDeleteKeysMax || this.#answerBytes > answerBytesMax;
  }

  /** Loads a get's whole result, unless earlier writes may change it. Such a get, and a delete, load the keys. */
  async #loadRange(op: TxnDelete | TxnGet): Promise<void> {
    const { rangeDeleteKeysMax } = this.#state.settings;
    const isStale = this.#writtenRanges.some((range) => rangesIntersect(range, op.range));
    simulator?.mark("a transaction reads a range that it has written", isStale);
    if (isStale) this.stale.add(op);
    if (op.kind === "get" && !isStale) {
      await this.#loadGet(op, this.#current);
      return;
    }
    // One key beyond the limit is enough to show that it is exceeded.
    const limit = rangeDeleteKeysMax - this.#loadedKeyCount + 1;
    const needsValues = op.kind === "delete" ? op.wantPrevious : !op.keysOnly;
    const found = await this.#store.rangeForEntry({ range: op.range, keysOnly: true, limit }, needsValues);
    this.#loadedKeyCount += found.entries.length;
    this.keys.set(op, found);
  }

  async #loadAppend(append: TxnAppend): Promise<void> {
    const { name } = append;
    // Only the transaction's first append to a stream can create the stream, so later appends need no check.
    if (this.#appendedStreams.has(nameOf(name))) return;
    this.#appendedStreams.add(nameOf(name));
    if (this.#state.streams.find(name) === null && (await isOccupied(name, this.#store, this.#state)))
      this.occupied.add(append);
    this.#writtenRanges.push(streamRange(name));
  }

  /** Reads at a past revision. The checks use only replicated state, so every replica refuses the same reads (F1). */
  async #loadPastGet(op: TxnGet, revision: number): Promise<void> {
    const floor = this.#store.compactionFloor;
    const { isForEntry, revision: currentRevision } = this.#current;
    if (revision > currentRevision) {
      this.refusal = refused("FUTURE_REVISION", { revision: currentRevision });
    } else if (revision < floor) {
      this.refusal = refused("COMPACTED", { floor });
    } else {
      const held = this.#store.hold(revision);
      const loading = this.#loadGet(op, { range: (query) => held.range({ ...query, isForEntry }) });
      await loading.finally(() => held.release());
    }
  }

  async #loadGet(op: TxnGet, keys: Pick<HeldRevision, "range">): Promise<void> {
    const { rangeDeleteKeysMax, answerBytesMax } = this.#state.settings;
    // A response with this many entries exceeds `answerBytesMax` even if all keys and values are empty.
    const entriesMax = Math.floor(answerBytesMax / ENTRY_BYTES) + 1;
    const found = await readSelection(op, keys, { entriesMax, bytesMax: answerBytesMax, skips: this.#skips });
    if (this.#skips.left < 0) this.refusal = refused("TOO_LARGE", { rangeDeleteKeysMax });
    for (const entry of found.entries) this.#answerBytes += entryBytes(entry);
    this.ranges.set(op, found);
  }
}

/** Whether a transaction reads ranges or past revisions, or may create a stream. */
function txnNeedsLoad(txn: Txn, state: MachineState): boolean {
  if (txn.compares.some(({ range }) => !isSingleKey(range))) return true;
  for (const op of txn.then) if (opNeedsLoad(op, state)) return true;
  for (const op of txn.else) if (opNeedsLoad(op, state)) return true;
  return false;
}

function opNeedsLoad(op: TxnOp, state: MachineState): boolean {
  switch (op.kind) {
    case "put":
    case "increment":
      return false;
    case "append":
      return state.streams.find(op.name) === null;
    case "txn":
      return txnNeedsLoad(op, state);
    case "get":
      return requestedRevision(op) !== 0 || !isSingleKey(op.range);
    case "delete":
      return !isSingleKey(op.range);
  }
}

/** Returns the revision that a get asks for, or 0 for the current one. */
function requestedRevision(get: TxnGet): number {
  return get.extra?.revision ?? 0;
}
