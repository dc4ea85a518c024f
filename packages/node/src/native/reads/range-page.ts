import type { Limits, RangeRequest, RangeSelection } from "@raftkv/protocol";
import type { RangeQuery } from "@raftkv/store";

/** The maximum size of the keys and values in one reply. The client requests further pages for the rest. */
export const RANGE_REPLY_BYTES = 1024 * 1024;

/** Builds the store query for one page of a range request. In the request, 0 means that a bound is not set. */
export function queryOf(
  request: RangeSelection & Pick<RangeRequest, "revision">,
  limits: Limits,
): RangeQuery {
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
