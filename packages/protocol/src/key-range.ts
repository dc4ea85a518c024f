import { isSingleKey } from "@raftkv/base";
import type { KeyRange } from "./model.js";

/** Encodes a range as its start and its end. The end is nil for a single key, and true for no upper bound. */
export function rangeToWire(range: KeyRange): readonly [Uint8Array, Uint8Array | true | null] {
  if (range.end === null) return [range.start, true];
  return [range.start, isSingleKey(range) ? null : range.end];
}
