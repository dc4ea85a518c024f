// Encodes and decodes the optional last field of a put or range. Protocol version 3 added this field.
import { TTL_MS_MAX } from "../limits.js";
import type { GetExtra, PutExtra, SortTarget } from "../model.js";
import { RequestFault, wantBoolean, wantCount, wantTuple } from "../request/request-fault.js";

const KEEP_VALUE = 1;
const KEEP_LEASE = 2;
const ANY_KEY = 4;
const SORT_TARGETS: readonly SortTarget[] = ["key", "version", "create", "mod", "value"];

export const PLAIN_PUT: PutExtra = { ttlMs: 0, keepValue: false, keepLease: false, anyKey: false };

export function putExtraToWire({ ttlMs, keepValue, keepLease, anyKey }: PutExtra): unknown {
  return [ttlMs, (keepValue ? KEEP_VALUE : 0) + (keepLease ? KEEP_LEASE : 0) + (anyKey ? ANY_KEY : 0)];
}

/** @throws {RequestFault} */
export function wantPutExtra(value: unknown, lease: number): PutExtra {
  const fields = wantTuple(value, 2, "the last field of a put");
  const ttlMs = wantCount(fields[0], "the time to live", TTL_MS_MAX);
  const flags = wantCount(fields[1], "the further flags", KEEP_VALUE + KEEP_LEASE + ANY_KEY);
  const keepLease = (flags & KEEP_LEASE) !== 0;
  if (Number(lease !== 0) + Number(ttlMs !== 0) + Number(keepLease) > 1)
    throw new RequestFault("a put names a lease, has a time to live or keeps its lease: only one of these");
  return { ttlMs, keepValue: (flags & KEEP_VALUE) !== 0, keepLease, anyKey: (flags & ANY_KEY) !== 0 };
}

export function getExtraToWire({ revision, sortBy, countAll }: GetExtra): unknown {
  return [revision, SORT_TARGETS.indexOf(sortBy), countAll];
}

/** @throws {RequestFault} */
export function wantGetExtra(value: unknown): GetExtra {
  const fields = wantTuple(value, 3, "the last field of a range");
  return {
    revision: wantCount(fields[0], "the revision"),
    sortBy: SORT_TARGETS[wantCount(fields[1], "the target of sorting", SORT_TARGETS.length - 1)] ?? "key",
    countAll: wantBoolean(fields[2], "whether all keys are counted"),
  };
}
