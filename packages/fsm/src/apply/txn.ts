// Executes transactions. The three entry points differ in whether data was loaded first (loading.ts) and in whether
// they write. All run a `TxnPlan`, whose outcome is a `TxnOutcome` or a `Refused`. Only the latter has a `kind`.
//
// Single keys are read on demand through a `TxnView`, which also shows the transaction's own writes. Everything else is
// in `Loaded`, which was read beforehand. An operation is "stale" if an earlier write of the transaction overlaps it.
//
//   operation                          what was loaded
//   compares                           `branches`: whether they hold, for each transaction on the executed path
//   past get, or range get not stale   `ranges`: the whole result
//   stale range get, or range delete   `keys`: the keys that the range had before the transaction
//   append that creates a stream       `occupied`: whether the stream's range already holds ordinary keys
import type {
  Compare,
  GetExtra,
  KeyRange,
  NestedTxn,
  Txn,
  TxnAppend,
  TxnDelete,
  TxnGet,
  TxnIncrement,
  TxnOp,
  TxnPut,
} from "@raftkv/protocol/model";
import { rangeContains, singleKey } from "@raftkv/base";
import { wrongRoute } from "../state/catalog-change.js";
import { compareHolds } from "./compare.js";
import { invariant } from "@raftkv/store";
import type { HeldRevision, KeyValue, MutationBatch, Store } from "@raftkv/store";
import { loadReads } from "./loading.js";
import type { Loaded } from "./loading.js";
import type { MachineState } from "../state/machine-state.js";
import { refused, refusedFor } from "../command/result.js";
import type { CommandResult, OpResult, Refused, TxnOutcome } from "../command/result.js";
import { entryBytes } from "../command/result-codec.js";
import { StagedAppends } from "../stream/append.js";
import { streamRange } from "../stream/chunk.js";
import { refuseStreamKey, refuseStreamKeys } from "../stream/reserved-keys.js";
import type { Decision, DecisionContext, EntryContext } from "./context.js";
import { resolveIncrement, resolvePut } from "./key-writes.js";
import type { WriteContext } from "./key-writes.js";
import { matches, sortEntries } from "./selection.js";
import type { Found } from "./selection.js";
import { NO_VALUE, TxnView } from "./txn-view.js";
import type { FoundKeys } from "./txn-view.js";

/** Executes a transaction that reads only single keys. Its writes are buffered in a `TxnView` until all succeed. */
export function evaluateTxn(txn: Txn, { batch, state }: EntryContext): CommandResult {
  const plan = new TxnPlan(new TxnView(batch), state, state.logTimeMs, null);
  const outcome = runToEnd(plan.run(txn, batch));
  if ("kind" in outcome) return outcome;
  plan.view.commit(batch);
  plan.commitAppends();
  return { kind: "txn", revision: batch.revision, ...outcome };
}

/** Executes a transaction that reads ranges. It may touch many keys, so it yields while evaluating and writing. */
export function decideTxn(txn: Txn, { batch, state, logTimeMs }: DecisionContext, loaded: Loaded): Decision {
  const plan = new TxnPlan(new TxnView(batch), state, logTimeMs, loaded);
  let outcome: TxnOutcome | Refused | null = null;
  function* changes(): Generator<void, void, void> {
    outcome = yield* plan.run(txn, batch);
    if (!("kind" in outcome)) yield* plan.view.changes(batch);
  }
  const conclude = (): CommandResult => {
    invariant(outcome !== null, "a transaction is evaluated before it takes effect");
    if ("kind" in outcome) return outcome;
    plan.commitAppends();
    return { kind: "txn", revision: batch.revision, ...outcome };
  };
  return { changes: changes(), conclude };
}

/** Executes a read-only transaction against a held revision, without a log entry. */
export async function readTxn(
  txn: Txn,
  keys: HeldRevision,
  store: Store,
  state: MachineState,
): Promise<CommandResult> {
  const loaded = await loadReads(txn, keys, store, state);
  const outcome = runToEnd(new TxnPlan(new TxnView(keys), state, state.logTimeMs, loaded).run(txn, null));
  return "kind" in outcome ? outcome : { kind: "txn", revision: keys.revision, ...outcome };
}

/** A computation that yields regularly while it scans many keys. */
type Steps<Result> = Generator<void, Result, void>;

function runToEnd<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Refuses the transaction if a lease that gains keys would end up with more than `leaseKeysMax`. */
function tooManyKeysOfLease(
  view: TxnView,
  { leases, settings: { leaseKeysMax } }: MachineState,
): Refused | null {
  for (const [lease, puts] of view.leasePuts()) {
    if (leases.keysOf(lease) + puts <= leaseKeysMax) continue;
    const gain = view.leaseGain(lease);
    if (gain > 0 && leases.keysOf(lease) + gain > leaseKeysMax) return refused("TOO_LARGE", { leaseKeysMax });
  }
  return null;
}

/** Evaluates one transaction. Its writes collect in `view`, and the caller commits them only if `run` succeeds. */
class TxnPlan {
  readonly view: TxnView;
  /** Once set, evaluation stops, the results so far are discarded, and the whole transaction is refused. */
  refusal: Refused | null = null;
  readonly #state: MachineState;
  /** Null if the transaction needed no loading, because it reads only single keys. */
  readonly #loaded: Loaded | null;
  readonly #context: WriteContext;
  #appends: StagedAppends | null = null;
  /**
   * The ordinary keys that this transaction wrote, which `#keyOfNewStream` checks against the streams that the
   * transaction creates. A deleted key is listed only if the delete came after an append.
   */
  readonly #writtenKeys: Uint8Array[] = [];
  #answerBytes = 0;
  /** The number of keys found by range deletes, and by range gets that overlap the transaction's own writes. */
  #scannedKeyCount = 0;

  constructor(view: TxnView, state: MachineState, logTimeMs: number, loaded: Loaded | null) {
    this.view = view;
    this.#state = state;
    this.#loaded = loaded;
    this.#context = { keys: view, state, logTimeMs };
  }

  /** `batch` is null if the transaction only reads. */
  *run(txn: Txn, batch: MutationBatch | null): Steps<TxnOutcome | Refused> {
    const state = this.#state;
    const routeRefusal = state.ownsAllKeys ? null : wrongRouteOf(txn, state);
    const earlyRefusal = routeRefusal ?? this.#loaded?.refusal ?? null;
    if (earlyRefusal !== null) return earlyRefusal;
    const outcome = yield* this.#execute(txn);
    const refusal = this.refusal ?? this.#keyOfNewStream() ?? tooManyKeysOfLease(this.view, state);
    const { prefixes } = state.sharing;
    if (refusal !== null || batch === null || prefixes.size === 0) return refusal ?? outcome;
    return (yield* prefixes.refuseWrites(this.view.netWrites(), batch)) ?? outcome;
  }

  commitAppends(): void {
    this.#appends?.commit();
  }

  #execute(txn: Txn): Steps<TxnOutcome> {
    if (this.#loaded !== null) return this.#runBranch(txn, this.#loaded.branches);
    const branches = new Map<Txn, boolean>();
    this.#chooseBranches(txn, branches);
    return this.#runBranch(txn, branches);
  }

  /** Evaluates single-key compares before anything is written. For transactions with ranges, `load` does this. */
  #chooseBranches(txn: Txn, branches: Map<Txn, boolean>): void {
    const { view } = this;
    const succeeded = txn.compares.every((compare: Compare) => {
      const { start } = compare.range;
      return compareHolds(compare, compare.target === "value" ? view.get(start) : view.peek(start));
    });
    branches.set(txn, succeeded);
    for (const op of succeeded ? txn.then : txn.else)
      if (op.kind === "txn") this.#chooseBranches(op, branches);
  }

  *#runBranch(txn: Txn, branches: ReadonlyMap<Txn, boolean>): Steps<TxnOutcome> {
    const succeeded = branches.get(txn) === true;
    const results: OpResult[] = [];
    for (const op of succeeded ? txn.then : txn.else) {
      switch (op.kind) {
        case "put":
          results.push(this.#put(op));
          break;
        case "increment":
          results.push(this.#increment(op));
          break;
        case "append":
          results.push(this.#append(op));
          break;
        case "delete":
          results.push(yield* this.#delete(op));
          break;
        case "get": {
          const found = this.#loaded?.ranges.get(op);
          results.push(found === undefined ? yield* this.#getFromView(op) : this.#getLoaded(op, found));
          break;
        }
        case "txn":
          results.push({ kind: "txn", ...(yield* this.#runBranch(op, branches)) });
      }
      if (this.refusal !== null) break;
    }
    return { succeeded, results };
  }

  #put(op: TxnPut): OpResult {
    const put = resolvePut(op, this.#context);
    if (put.kind === "refused") return this.#refuse(put);
    const previous = op.wantPrevious ? this.view.get(op.key) : null;
    if (previous !== null) this.#countAnswerBytes([previous]);
    this.#write(put);
    return { kind: "put", previous };
  }

  #increment(op: TxnIncrement): OpResult {
    const resolved = resolveIncrement(op, this.#context);
    if ("kind" in resolved) return this.#refuse(resolved);
    this.#write(resolved.put);
    return { kind: "increment", value: resolved.sum };
  }

  #append(op: TxnAppend): OpResult {
    this.#appends ??= new StagedAppends(this.#state);
    const staged = this.#appends.stage(op, this.#loaded?.occupied.has(op) === true);
    if ("kind" in staged) return this.#refuse(staged);
    this.view.put(staged.put);
    return { kind: "append", ...staged.appended };
  }

  #write(put: TxnPut): void {
    this.view.put(put);
    this.#writtenKeys.push(put.key);
  }

  /** The returned result is a placeholder, since the whole transaction is refused. */
  #refuse(refusal: Refused): OpResult {
    this.refusal ??= refusal;
    return { kind: "put", previous: null };
  }

  /** Refuses the transaction if it creates a stream and also writes an ordinary key in that stream's range (F8). */
  #keyOfNewStream(): Refused | null {
    for (const name of this.#appends?.created ?? []) {
      const range = streamRange(name);
      if (this.#writtenKeys.some((key) => rangeContains(range, key))) return refusedFor("RESERVED_KEY", name);
    }
    return null;
  }

  /** Deletes the keys that were loaded for a range. If none were loaded, the range is the single key `range.start`. */
  *#delete(op: TxnDelete): Steps<OpResult> {
    const { range, wantPrevious } = op;
    const loadedKeys = this.#loaded?.keys.get(op);
    if (loadedKeys !== undefined) {
      this.#countScanned(loadedKeys);
      const areKeysExact = this.#loaded?.stale.has(op) === false;
      if (areKeysExact && !wantPrevious) return yield* this.#deleteInBulk(range, loadedKeys);
    }
    const previous: KeyValue[] = [];
    let deleted = 0;
    const keys =
      loadedKeys === undefined ? [range.start] : yield* this.view.keys(range, loadedKeys.entries.keys());
    for (const key of keys) {
      if (this.refusal !== null) break;
      if (loadedKeys !== undefined) yield;
      const entry = wantPrevious ? this.view.get(key) : this.view.peek(key);
      if (entry === null) continue;
      this.refusal ??= refuseStreamKey(key, this.#state);
      if (this.#appends !== null) this.#writtenKeys.push(key);
      deleted += 1;
      if (wantPrevious) {
        previous.push(entry);
        this.#countAnswerBytes([entry]);
      }
      this.view.delete(key);
    }
    return { kind: "delete", deleted, previous };
  }

  *#deleteInBulk(range: KeyRange, { entries }: FoundKeys): Steps<OpResult> {
    this.refusal ??= yield* refuseStreamKeys(entries.keys(), this.#state);
    this.view.empty(range, entries);
    return { kind: "delete", deleted: entries.length, previous: [] };
  }

  /** Answers a get whose whole result was loaded, because the transaction's own writes cannot affect it. */
  #getLoaded({ limit }: TxnGet, { entries, more, count }: Found): OpResult {
    const { answerBytesMax } = this.#state.settings;
    const wasCutForSize = more && (limit === 0 || entries.length < limit);
    if (wasCutForSize) this.refusal = refused("TOO_LARGE", { answerBytesMax });
    this.#countAnswerBytes(entries);
    return { kind: "get", entries, more, count };
  }

  /** Answers a stale range get from its loaded keys. If none were loaded, the range is the single key `range.start`. */
  *#getFromView(op: TxnGet): Steps<OpResult> {
    const { range, limit, keysOnly } = op;
    const loadedKeys = this.#loaded?.keys.get(op);
    if (loadedKeys !== undefined) this.#countScanned(loadedKeys);
    const keys =
      loadedKeys === undefined ? [range.start] : yield* this.view.keys(range, loadedKeys.entries.keys());
    if (op.extra !== undefined) return yield* this.#getSorted(op, op.extra, keys);
    if (op.order === "descending") keys.reverse();
    const entries: KeyValue[] = [];
    let count = 0;
    for (const key of keys) {
      if (loadedKeys !== undefined) yield;
      // Values may have to be read from disk, so they are fetched only for keys that are returned.
      const entry = this.view.peek(key);
      if (entry === null || !matches(op, entry)) continue;
      count += 1;
      if (op.countOnly) continue;
      if (limit !== 0 && entries.length === limit) return { kind: "get", entries, more: true, count: null };
      entries.push(this.#toResponse(entry, keysOnly));
      if (this.refusal !== null) break;
    }
    return { kind: "get", entries, more: false, count };
  }

  /**
   * Answers a get with `extra` options: a sort target, or `countAll`, which also counts the keys that the revision
   * filters exclude. It scans every key, since any of them may sort first.
   */
  *#getSorted(op: TxnGet, { sortBy, countAll }: GetExtra, keys: readonly Uint8Array[]): Steps<OpResult> {
    const { answerBytesMax } = this.#state.settings;
    const matching: KeyValue[] = [];
    let keyCount = 0;
    let valueBytes = 0;
    for (const key of keys) {
      const entry = sortBy === "value" ? this.view.get(key) : this.view.peek(key);
      if (entry === null) continue;
      keyCount += 1;
      if (matches(op, entry)) matching.push(entry);
      valueBytes += entry.value.length;
      if (valueBytes > answerBytesMax) return this.#refuse(refused("TOO_LARGE", { answerBytesMax }));
      yield;
    }
    const count = countAll ? keyCount : matching.length;
    if (op.countOnly) return { kind: "get", entries: [], more: false, count };
    const entries: KeyValue[] = [];
    for (const entry of sortEntries(matching, op, sortBy)) {
      if (this.refusal !== null || (op.limit !== 0 && entries.length === op.limit)) break;
      entries.push(this.#toResponse(entry, op.keysOnly));
      yield;
    }
    const more = entries.length < matching.length;
    // A get in key order normally stops at its limit and reports no count. This path does the same, unless `countAll`.
    const omitsCount = more && sortBy === "key" && !countAll;
    return { kind: "get", entries, more, count: omitsCount ? null : count };
  }

  /** Returns the entry as it appears in the response, and adds its size to #answerBytes. */
  #toResponse(entry: KeyValue, keysOnly: boolean): KeyValue {
    const withValue = keysOnly ? null : this.view.get(entry.key);
    const responseEntry = withValue ?? { ...entry, key: Uint8Array.from(entry.key), value: NO_VALUE };
    this.#countAnswerBytes([responseEntry]);
    return responseEntry;
  }

  #countScanned({ entries }: FoundKeys): void {
    const { rangeDeleteKeysMax } = this.#state.settings;
    this.#scannedKeyCount += entries.length;
    if (this.#scannedKeyCount > rangeDeleteKeysMax)
      this.refusal ??= refused("TOO_LARGE", { rangeDeleteKeysMax });
  }

  /** Counts entries of the response against `answerBytesMax`. */
  #countAnswerBytes(entries: readonly KeyValue[]): void {
    const { answerBytesMax } = this.#state.settings;
    for (const entry of entries) this.#answerBytes += entryBytes(entry);
    if (this.#answerBytes > answerBytesMax) this.refusal ??= refused("TOO_LARGE", { answerBytesMax });
  }
}

/** Refuses the transaction if either branch touches a key that belongs to another group. */
function wrongRouteOf(txn: Txn, state: MachineState): Refused | null {
  const refusalFor = (range: KeyRange): Refused | null => wrongRoute(state.catalog, state.groupId, range);
  for (const { range } of txn.compares) {
    const refusal = refusalFor(range);
    if (refusal !== null) return refusal;
  }
  for (const op of [...txn.then, ...txn.else]) {
    const refusal = op.kind === "txn" ? wrongRouteOf(op, state) : refusalFor(rangeOf(op));
    if (refusal !== null) return refusal;
  }
  return null;
}

function rangeOf(op: Exclude<TxnOp, NestedTxn>): KeyRange {
  if (op.kind === "append") return streamRange(op.name);
  return op.kind === "put" || op.kind === "increment" ? singleKey(op.key) : op.range;
}
