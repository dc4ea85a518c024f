import type { Random } from "@raftkv/kit";
import { prefixRange, singleKey } from "@raftkv/base";
import type { KeyRange } from "@raftkv/protocol";

export const PREFIX = "reads/";
export const STREAM = Buffer.from(`${PREFIX}stream`);
export const HOT_KEYS = Array.from({ length: 8 }, (_, at) => `${PREFIX}hot/${at}`);
export const ALL_HOT = prefixRange(Buffer.from(`${PREFIX}hot/`));

/** Draws a range of the hot keys that contains `key`. */
export function rangeAround(key: string, random: Random): KeyRange {
  const at = HOT_KEYS.indexOf(key);
  if (at < 0) return singleKey(Buffer.from(key));
  const start = Buffer.from(HOT_KEYS[Math.max(0, at - random.below(2))] as string);
  const end = HOT_KEYS[at + 1 + random.below(2)];
  return { start, end: end === undefined ? ALL_HOT.end : Buffer.from(end) };
}
