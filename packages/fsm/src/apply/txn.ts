import type { Compare, KeyRange, Txn, TxnDelete, TxnGet, TxnPut } from "@raftkv/protocol/model";
import { wrongRoute } from "../state/catalog-change.js";
import { compareHolds } from "./compare.js";
import type { Decision, DecisionContext } from "./decision.js";
import type { EntryContext } from "./evaluate.js";
import { rangeOfKey } from "../bytes/key-range.js";
import { invariant } from "@raftkv/store";
import type { HeldRevision, KeyValue, Store } from "@raftkv/store";
import { loadReads } from "./loading.js";
import type { FoundKeys, Loaded } from "./loading.js";
import type { MachineState } from "../state/machine-state.js";
import { refused } from "../command/result.js";
import type { CommandResult, OpResult, Refused, TxnOutcome } from "../command/result.js";
import { entryBytes } from "../command/result-codec.js";
import { NO_VALUE, TxnView } from "./txn-view.js";

/**
 * A transaction: first everything that it reads and answers is worked out, over a view that holds its writes; only when
 * nothing refuses it do those reach the batch, at one revision.
 */
export function evaluateTxn(txn: Txn, { batch, state }: EntryContext): CommandResult {
  const view = new TxnView(batch);
  const outcome = atOnce(workOut(txn, view, state, null));
  if ("kind" in outcome) return outcome;
  view.commit(batch);
  return { kind: "txn", revision: batch.revision, ...outcome };
}

/** One that reads ranges. To work it out may take as long as to write its changes, and is done in the same turns. */
export function decideTxn(txn: Txn, { batch, state }: DecisionContext, loaded: Loaded): Decision {
  let outcome: TxnOutcome | Refused | null = null;
  function* changes(): Generator<void, void, void> {
    const view = new TxnView(batch);
    outcome = yield* workOut(txn, view, state, loaded);
    if (!("kind" in outcome)) yield* view.changes(batch);
  }
  const conclude = (): CommandResult => {
    invariant(outcome !== null, "a transaction is worked out before it takes effect");
    return "kind" in outcome ? outcome : { kind: "txn", revision: batch.revision, ...outcome };
  };
  return { changes: changes(), conclude };
}

/** One that writes nothing, and is no entry of the log: by the same rules, out of keys that stay as they are meanwhile. */
export async function readTxn(
  txn: Txn,
  keys: HeldRevision,
  store: Store,
  state: MachineState,
): Promise<CommandResult> {
  const loaded = await loadReads(txn, keys, store, state);
  const outcome = atOnce(workOut(txn, new TxnView(keys), state, loaded));
  return "kind" in outcome ? outcome : { kind: "txn", revision: keys.revision, ...outcome };
}

/** A little with each step, where it looks at many keys. */
type Steps<Result> = Generator<void, Result, void>;

function atOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

function* workOut(
  txn: Txn,
  view: TxnView,
  state: MachineState,
  loaded: Loaded | null,
): Steps<TxnOutcome | Refused> {
  const wrong = state.ownsAllKeys ? null : wrongRouteOf(txn, state);
  if (wrong !== null) return wrong;
  if (loaded !== null && loaded.refusal !== null) return loaded.refusal;
  const plan = new TxnPlan(view, state, loaded);
  const outcome = yield* plan.carryOut(txn);
  return plan.refusal ?? tooManyKeysOfLease(view, state) ?? outcome;
}

/** Behind the whole of it, no lease that gained keys has more than it may. */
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

class TxnPlan {
  readonly view: TxnView;
  /** Why nothing of it may happen. */
  refusal: Refused | null = null;
  readonly #state: MachineState;
  readonly #loaded: Loaded | null;
  #answerBytes = 0;
  /** Keys found in ranges that it deletes, or looks at beside its writes. */
  #keys = 0;

  constructor(view: TxnView, state: MachineState, loaded: Loaded | null) {
    this.view = view;
    this.#state = state;
    this.#loaded = loaded;
  }

  carryOut(txn: Txn): Steps<TxnOutcome> {
    if (this.#loaded !== null) return this.#outcome(txn, this.#loaded.branches);
    const branches = new Map<Txn, boolean>();
    this.#judge(txn, branches);
    return this.#outcome(txn, branches);
  }

  /** Compares of single keys, before anything is written; `load` does it where there are ranges. */
  #judge(txn: Txn, branches: Map<Txn, boolean>): void {
    const { view } = this;
    const succeeded = txn.compares.every((compare: Compare) => {
      const { start } = compare.range;
      return compareHolds(compare, compare.target === "value" ? view.get(start) : view.peek(start));
    });
    branches.set(txn, succeeded);
    for (const op of succeeded ? txn.then : txn.else) if (op.kind === "txn") this.#judge(op, branches);
  }

  *#outcome(txn: Txn, branches: ReadonlyMap<Txn, boolean>): Steps<TxnOutcome> {
    const succeeded = branches.get(txn) === true;
    const results: OpResult[] = [];
    for (const op of succeeded ? txn.then : txn.else) {
      if (op.kind === "txn") results.push({ kind: "txn", ...(yield* this.#outcome(op, branches)) });
      else if (op.kind === "put") results.push(this.#put(op));
      else results.push(yield* op.kind === "delete" ? this.#delete(op) : this.#get(op));
      if (this.refusal !== null) break;
    }
    return { succeeded, results };
  }

  #put(op: TxnPut): OpResult {
    if (op.lease !== 0 && !this.#state.leases.has(op.lease)) {
      this.refusal = refused("LEASE_NOT_FOUND", { lease: op.lease });
    }
    const previous = op.wantPrevious ? this.view.get(op.key) : null;
    if (previous !== null) this.#answer([previous]);
    this.view.put(op);
    return { kind: "put", previous };
  }

  *#delete(op: TxnDelete): Steps<OpResult> {
    const { range, wantPrevious } = op;
    const found = this.#loaded?.keys.get(op);
    if (found !== undefined) {
      this.#lookAt(found);
      if (!wantPrevious && this.#loaded?.stale.has(op) === false) {
        this.view.empty(range, found.entries);
        return { kind: "delete", deleted: found.entries.length, previous: [] };
      }
    }
    const previous: KeyValue[] = [];
    let deleted = 0;
    const keys = found === undefined ? [range.start] : yield* this.view.keys(range, found.entries.keys());
    for (const key of keys) {
      if (this.refusal !== null) break;
      if (found !== undefined) yield;
      const entry = wantPrevious ? this.view.get(key) : this.view.peek(key);
      if (entry === null) continue;
      deleted += 1;
      if (wantPrevious) {
        previous.push(entry);
        this.#answer([entry]);
      }
      this.view.delete(key);
    }
    return { kind: "delete", deleted, previous };
  }

  *#get(op: TxnGet): Steps<OpResult> {
    const { range, limit, keysOnly } = op;
    const { answerBytesMax } = this.#state.settings;
    const whole = this.#loaded?.ranges.get(op);
    if (whole !== undefined) {
      const { entries, more, count } = whole;
      if (more && (limit === 0 || entries.length < limit))
        this.refusal = refused("TOO_LARGE", { answerBytesMax });
      this.#answer(entries);
      return { kind: "get", entries, more, count };
    }
    const found = this.#loaded?.keys.get(op);
    if (found !== undefined) this.#lookAt(found);
    const keys = found === undefined ? [range.start] : yield* this.view.keys(range, found.entries.keys());
    if (op.order === "descending") keys.reverse();
    const entries: KeyValue[] = [];
    let count = 0;
    for (const key of keys) {
      if (found !== undefined) yield;
      // Its value may have to be read from the disk: only of what is given.
      const entry = this.view.peek(key);
      if (entry === null || !matches(op, entry)) continue;
      count += 1;
      if (op.countOnly) continue;
      if (limit !== 0 && entries.length === limit) return { kind: "get", entries, more: true, count: null };
      const valued = keysOnly ? null : this.view.get(key);
      const shown = valued ?? { ...entry, key: Uint8Array.from(entry.key), value: NO_VALUE };
      entries.push(shown);
      this.#answer([shown]);
      if (this.refusal !== null) break;
    }
    return { kind: "get", entries, more: false, count };
  }

  #lookAt({ entries }: FoundKeys): void {
    const { rangeDeleteKeysMax } = this.#state.settings;
    this.#keys += entries.length;
    if (this.#keys > rangeDeleteKeysMax) this.refusal ??= refused("TOO_LARGE", { rangeDeleteKeysMax });
  }

  #answer(entries: readonly KeyValue[]): void {
    const { answerBytesMax } = this.#state.settings;
    for (const entry of entries) this.#answerBytes += entryBytes(entry);
    if (this.#answerBytes > answerBytesMax) this.refusal ??= refused("TOO_LARGE", { answerBytesMax });
  }
}

function matches(get: TxnGet, entry: KeyValue): boolean {
  return (
    entry.modRevision >= get.minModRevision &&
    (get.maxModRevision === 0 || entry.modRevision <= get.maxModRevision) &&
    entry.createRevision >= get.minCreateRevision &&
    (get.maxCreateRevision === 0 || entry.createRevision <= get.maxCreateRevision)
  );
}

/** Every key that the transaction may look at or write, in both branches, belongs to the group. */
function wrongRouteOf(txn: Txn, state: MachineState): Refused | null {
  const wrong = (range: KeyRange): Refused | null => wrongRoute(state.catalog, state.groupId, range);
  for (const { range } of txn.compares) {
    const found = wrong(range);
    if (found !== null) return found;
  }
  for (const op of [...txn.then, ...txn.else]) {
    const found =
      op.kind === "txn" ? wrongRouteOf(op, state) : wrong(op.kind === "put" ? rangeOfKey(op.key) : op.range);
    if (found !== null) return found;
  }
  return null;
}
