import type { Limits, RangeRequest } from "@raftkv/protocol";
import type { RangeQuery } from "@raftkv/store";

/** Keys and values in one reply; a client pages on from there. */
export const RANGE_REPLY_BYTES = 1024 * 1024;

/** One page of what was asked for. A bound of 0 is none. */
export function queryOf(request: RangeRequest, limits: Limits): RangeQuery {
  const { countOnly, keysOnly, limit, minCreateRevision, minModRevision, order, range } = request;
  const { maxCreateRevision, maxModRevision, revision } = request;
  const page = limit === 0 ? limits.rangeEntries : Math.min(limit, limits.rangeEntries);
  return {
    range,
    order,
    keysOnly,
    countOnly,
    minModRevision,
    minCreateRevision,
    limit: page,
    maxBytes: Math.min(RANGE_REPLY_BYTES, limits.frameBytes >> 1),
    ...(revision === 0 ? {} : { revision }),
    ...(maxModRevision === 0 ? {} : { maxModRevision }),
    ...(maxCreateRevision === 0 ? {} : { maxCreateRevision }),
  };
}
