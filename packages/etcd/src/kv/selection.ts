import type { KeyValue as Entry } from "@raftkv/store";
import type { RangeSelection } from "@raftkv/protocol";
import { SORT_ORDER, SORT_TARGET } from "../wire/index.js";
import type { RangeRequest } from "../wire/index.js";

export type Bounds = Pick<RangeSelection, `${"min" | "max"}${"Mod" | "Create"}Revision`>;

export const SORT_TARGETS = ["key", "version", "create", "mod", "value"] as const;

/** Clamps an int64 from a request to the range that the store and the log accept. */
export function clamped(value: number): number {
  return Math.min(Math.max(value, 0), Number.MAX_SAFE_INTEGER - 1);
}

export function hasBounds(request: RangeRequest): boolean {
  return (
    request.min_mod_revision !== 0 ||
    request.max_mod_revision !== 0 ||
    request.min_create_revision !== 0 ||
    request.max_create_revision !== 0
  );
}

/** Returns the revision filters. A maximum of 0 means no limit, and a negative maximum matches no key. */
export function boundsOf(request: RangeRequest): Bounds {
  const leavesNone = request.max_mod_revision < 0 || request.max_create_revision < 0;
  return {
    minModRevision: clamped(leavesNone ? Infinity : request.min_mod_revision),
    maxModRevision: clamped(request.max_mod_revision),
    minCreateRevision: clamped(request.min_create_revision),
    maxCreateRevision: clamped(request.max_create_revision),
  };
}

export function isWithin(entry: Entry, bounds: Bounds): boolean {
  return (
    entry.modRevision >= bounds.minModRevision &&
    entry.createRevision >= bounds.minCreateRevision &&
    (bounds.maxModRevision === 0 || entry.modRevision <= bounds.maxModRevision) &&
    (bounds.maxCreateRevision === 0 || entry.createRevision <= bounds.maxCreateRevision)
  );
}

/** With a sort target but no order and no filters, etcd sorts only the first `limit + 1` keys of the range. */
export function sortsFirstKeysOnly(request: RangeRequest): boolean {
  const { limit, sort_order: order, sort_target: target } = request;
  return limit > 0 && order === SORT_ORDER.NONE && target !== SORT_TARGET.KEY && !hasBounds(request);
}

/** Compares entries by a sort target other than the key. With a stable sort, ties stay in key order. */
export function comparatorOf({ sort_order, sort_target }: RangeRequest): (a: Entry, b: Entry) => number {
  const sign = sort_order === SORT_ORDER.DESCEND ? -1 : 1;
  switch (sort_target) {
    case SORT_TARGET.VERSION:
      return (a, b) => sign * (a.version - b.version);
    case SORT_TARGET.CREATE:
      return (a, b) => sign * (a.createRevision - b.createRevision);
    case SORT_TARGET.MOD:
      return (a, b) => sign * (a.modRevision - b.modRevision);
    default:
      return (a, b) => sign * Buffer.compare(a.value, b.value);
  }
}

/** Returns the revision filters for the store, which expects an unset bound to be omitted rather than 0. */
export function filterOf(request: RangeRequest): Partial<Bounds> {
  if (!hasBounds(request)) return {};
  return Object.fromEntries(Object.entries(boundsOf(request)).filter(([, bound]) => bound !== 0));
}
