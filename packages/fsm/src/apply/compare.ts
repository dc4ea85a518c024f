import type { Compare } from "@raftkv/protocol/model";
import { compareBytes } from "@raftkv/base";
import { isDueMark } from "../state/lease-numbers.js";
import type { KeyValue } from "@raftkv/store";

/**
 * Evaluates a compare against one key of its range. `entry` is null if the range has no keys. As in etcd, a missing key
 * fails every compare of its value, and its numbers count as 0.
 */
export function compareHolds(compare: Compare, entry: KeyValue | null): boolean {
  switch (compare.target) {
    case "value":
      return entry !== null && related(compareBytes(entry.value, compare.operand), compare.relation);
    case "version":
      return related((entry?.version ?? 0) - compare.operand, compare.relation);
    case "create":
      return related((entry?.createRevision ?? 0) - compare.operand, compare.relation);
    case "mod":
      return related((entry?.modRevision ?? 0) - compare.operand, compare.relation);
    case "lease":
      // A key with its own TTL has no lease. Its `lease` field holds a "due mark", its expiry time, which counts as 0.
      return related(
        (entry === null || isDueMark(entry.lease) ? 0 : entry.lease) - compare.operand,
        compare.relation,
      );
  }
}

/** `difference` is the stored value minus the operand. Only its sign matters. */
function related(difference: number, relation: Compare["relation"]): boolean {
  switch (relation) {
    case "=":
      return difference === 0;
    case "!=":
      return difference !== 0;
    case "<":
      return difference < 0;
    case ">":
      return difference > 0;
  }
}
