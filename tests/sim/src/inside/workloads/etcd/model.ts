// A model of etcd's key-value API. It computes the whole response and the events of any request from a history of events.
import { COMPARE_RESULT, COMPARE_TARGET, EVENT_TYPE, SORT_ORDER, SORT_TARGET } from "@raftkv/etcd";
import type { Compare, Event, Init, KeyValue, RangeRequest, RangeResponse } from "@raftkv/etcd";
import type { RequestOp, ResponseOp, TxnRequest, TxnResponse } from "@raftkv/etcd";

type State = ReadonlyMap<string, KeyValue>;

export interface Keys {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
}

export interface Execution {
  readonly response: Init<ResponseOp>;
  readonly events: readonly Init<Event>[];
}

export const revisionOf = ({ kv }: Event): number => kv?.mod_revision ?? 0;

export function covers({ key, range_end: end }: Keys, other: Uint8Array): boolean {
  const order = Buffer.compare(other, key);
  return end.length === 0 ? order === 0 : order >= 0 && Buffer.compare(other, end) < 0;
}

/** The workload's keys at every revision. */
export class Model {
  readonly events: readonly Event[];
  readonly byRevision = new Map<number, Event[]>();
  readonly #states: { readonly revision: number; readonly state: State }[] = [];

  constructor(events: readonly Event[]) {
    this.events = events;
    for (const event of events)
      this.byRevision.set(revisionOf(event), [...(this.byRevision.get(revisionOf(event)) ?? []), event]);
    let state = new Map<string, KeyValue>();
    for (const [revision, changes] of this.byRevision) {
      state = new Map(state);
      for (const { kv, type } of changes) {
        if (kv === null || type === EVENT_TYPE.DELETE) state.delete(String(kv?.key));
        else state.set(String(kv.key), kv);
      }
      this.#states.push({ revision, state });
    }
  }

  /** Executes a request on the keys as they were at revision `before`. */
  execute(request: RequestOp, before: number): Execution {
    const old = this.#at(before);
    const state = new Map(old);
    const events: Init<Event>[] = [];
    const mod_revision = before + 1;
    const header = () => ({ revision: events.length === 0 ? before : mod_revision });
    // As in etcd, the compares of a nested transaction do not see the writes of the outer one.
    const ofTxn = ({ compare, failure, success }: TxnRequest): Init<TxnResponse> => {
      const succeeded = compare.every((one) => holds(one, old));
      return { succeeded, responses: (succeeded ? success : failure).map(ofOperation) };
    };
    const ofOperation = (op: RequestOp): Init<ResponseOp> => {
      const { request_delete_range: deletion, request_put: put, request_range: range, request_txn: txn } = op;
      if (txn !== null) return { response_txn: { header: {}, ...ofTxn(txn) } };
      if (range !== null) {
        const found = select(range, range.revision === 0 ? state : this.#at(range.revision));
        return { response_range: { header: header(), ...found } };
      }
      if (put !== null) {
        const prev_kv = state.get(String(put.key)) ?? null;
        const create_revision = prev_kv?.create_revision ?? mod_revision;
        const version = (prev_kv?.version ?? 0) + 1;
        const kv = { key: put.key, value: put.value, lease: 0, create_revision, mod_revision, version };
        state.set(String(put.key), kv);
        events.push({ type: EVENT_TYPE.PUT, kv, prev_kv });
        return { response_put: { header: header(), prev_kv: put.prev_kv ? prev_kv : null } };
      }
      const gone = within(deletion as Keys, state);
      for (const prev_kv of gone) {
        state.delete(String(prev_kv.key));
        events.push({ type: EVENT_TYPE.DELETE, kv: { key: prev_kv.key, mod_revision }, prev_kv });
      }
      const prev_kvs = deletion?.prev_kv === true ? gone : [];
      return { response_delete_range: { header: header(), deleted: gone.length, prev_kvs } };
    };
    if (request.request_txn === null) return { response: ofOperation(request), events };
    const outcome = ofTxn(request.request_txn);
    return { response: { response_txn: { header: header(), ...outcome } }, events };
  }

  #at(revision: number): State {
    return this.#states.findLast((one) => one.revision <= revision)?.state ?? new Map<string, KeyValue>();
  }
}

function within(keys: Keys, state: State): KeyValue[] {
  return [...state.values()]
    .filter(({ key }) => covers(keys, key))
    .sort((a, b) => Buffer.compare(a.key, b.key));
}

function select(request: RangeRequest, state: State): Init<RangeResponse> {
  const { limit, sort_order: order, sort_target: target } = request;
  const all = within(request, state);
  // The count ignores the limit and the filters (E1).
  if (request.count_only) return { count: all.length };
  const { max_create_revision, max_mod_revision, min_create_revision, min_mod_revision } = request;
  let found = all.filter(
    ({ create_revision, mod_revision }) =>
      mod_revision >= min_mod_revision &&
      mod_revision <= (max_mod_revision || Infinity) &&
      create_revision >= min_create_revision &&
      create_revision <= (max_create_revision || Infinity),
  );
  // Without an order or a filter, etcd fetches only one key more than the limit, and sorts those.
  const hasFilter = min_mod_revision + max_mod_revision + min_create_revision + max_create_revision > 0;
  if (limit > 0 && order === SORT_ORDER.NONE && !hasFilter) found = found.slice(0, limit + 1);
  found.sort((a, b) => (order === SORT_ORDER.DESCEND ? -1 : 1) * orderOf(target, a, b));
  const kvs = found
    .slice(0, limit || Infinity)
    .map((kv) => (request.keys_only ? { ...kv, value: undefined } : kv));
  return { kvs, more: kvs.length < found.length, count: all.length };
}

function orderOf(target: number, a: KeyValue, b: KeyValue): number {
  if (target === SORT_TARGET.VERSION) return a.version - b.version;
  if (target === SORT_TARGET.CREATE) return a.create_revision - b.create_revision;
  if (target === SORT_TARGET.MOD) return a.mod_revision - b.mod_revision;
  return target === SORT_TARGET.VALUE ? Buffer.compare(a.value, b.value) : Buffer.compare(a.key, b.key);
}

/** A compare must hold for every key of its range. Without any key, the numbers count as 0 and a value never matches. */
function holds(compare: Compare, state: State): boolean {
  const { result, target } = compare;
  const difference = (kv: KeyValue | undefined): number => {
    if (target === COMPARE_TARGET.VERSION) return (kv?.version ?? 0) - (compare.version ?? 0);
    if (target === COMPARE_TARGET.CREATE) return (kv?.create_revision ?? 0) - (compare.create_revision ?? 0);
    if (target === COMPARE_TARGET.MOD) return (kv?.mod_revision ?? 0) - (compare.mod_revision ?? 0);
    return Buffer.compare(kv?.value as Uint8Array, compare.value as Uint8Array);
  };
  const fits = (kv?: KeyValue): boolean => {
    if (result === COMPARE_RESULT.GREATER) return difference(kv) > 0;
    if (result === COMPARE_RESULT.LESS) return difference(kv) < 0;
    return (difference(kv) === 0) === (result === COMPARE_RESULT.EQUAL);
  };
  const kvs = within(compare, state);
  return kvs.length > 0 ? kvs.every((kv) => fits(kv)) : target !== COMPARE_TARGET.VALUE && fits();
}
