import type { Bytes, KindOf } from "../base/bytes.js";
import type { Range } from "../model/key-range.js";
import type { KeyValue } from "../model/key-value.js";
import type { AttachOptions, Lease, LeaseOptions } from "../model/lease.js";
import type { GetOptions, RequestOptions } from "../options/options.js";
import type { RangeOptions, RangeResult } from "../kv/range-query.js";
import type { LeaseStatus } from "../model/results.js";
import type { Txn } from "../model/txn.js";
import type { Watch, WatchOptions } from "../watch/watch.js";

/** The public `Client` methods on which locks, elections, consumers and `stm` are built. */
export interface RecipeClient {
  get<K extends Bytes>(key: K, options?: GetOptions): Promise<KeyValue<KindOf<K>> | null>;
  getRange<K extends Bytes>(keys: Range<K>, options?: RangeOptions): Promise<RangeResult<KindOf<K>>>;
  txn<K extends Bytes = Bytes>(): Txn<K>;
  watch<K extends Bytes>(keys: K | Range<K>, options?: WatchOptions): Watch<KindOf<K>>;
  lease(options: LeaseOptions): Promise<Lease>;
  attachLease(lease: number, options?: AttachOptions): Promise<Lease>;
  leaseStatus(lease: number, options?: RequestOptions): Promise<LeaseStatus>;
}

/** Picks out the request options, because `commit` and `getRange` may reject the caller's other fields. */
export function requestOptionsOf({ signal, timeoutMs }: RequestOptions): RequestOptions {
  return { ...(signal === undefined ? {} : { signal }), ...(timeoutMs === undefined ? {} : { timeoutMs }) };
}
