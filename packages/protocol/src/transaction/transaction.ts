import type { CompareRelation, CompareTarget, RangeSelection } from "../model.js";

/** The index in each of these lists is the number on the wire. */
export const COMPARE_TARGETS: readonly (CompareTarget | null)[] = [
  null,
  "value",
  "version",
  "create",
  "mod",
  "lease",
];
export const COMPARE_RELATIONS: readonly (CompareRelation | null)[] = [null, "=", "!=", "<", ">"];

/** The default selection of a range read. */
export const EVERYTHING: Omit<RangeSelection, "range"> = {
  limit: 0,
  order: "ascending",
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
};
