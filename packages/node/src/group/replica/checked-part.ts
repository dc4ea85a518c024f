import { isUtf8 } from "node:buffer";
import { tunable } from "@raftkv/base";
import type { KeysPart } from "@raftkv/store";

/**
 * The most data that one hash check covers, about a minute of reading by default. Old revisions cannot be
 * garbage-collected during a check, so the replicas of a large store are compared one key range ("part") at a time. A
 * new raftkv version may change these limits, since only members of the same version compare hashes.
 */
export const PART_LIMITS: Omit<KeysPart, "start"> = {
  keysMax: tunable(100_000, [5, 30]),
  bytesMax: 256 * 1024 * 1024,
};

/**
 * A round of checks, which covers all keys, reads at most about this many values. Each value needs a random read, which
 * costs thirty times as much as reading a key with its revisions. Reading all values of a large store would take a day.
 */
const VALUES_PER_ROUND = tunable(1_000_000, [10]);

/**
 * Returns which values the check at `index` reads in a store of `keys` keys. The values are divided into `of` samples,
 * and the check reads sample number `turn`. An empty result means all values.
 *
 * The choice depends on the index, so it is the same on every replica and changes from round to round. The index is
 * scrambled, because with regular writes `index % of` could stay the same for ever.
 */
export function valuesOf(index: number, keys: number): Pick<KeysPart, "values"> {
  const of = Math.ceil(keys / VALUES_PER_ROUND);
  return of > 1 ? { values: { of, turn: Math.floor(of * ((index * GOLDEN_RATIO) % 1)) } } : {};
}

const GOLDEN_RATIO = 0.618_033_988_75;

/** The start of the first part. The first part also covers all of the replica's state other than keys. */
export const FIRST_KEY = new Uint8Array(0);

const SHOWN_BYTES = 64;

/** Describes the keys from `start` up to `next` (null: the end) for a message. Returns "" for all keys. */
export function whereOf(start: Uint8Array, next: Uint8Array | null): string {
  if (start.length === 0)
    return next === null ? "" : `, in the keys up to ${shown(next)} or in the state other than keys`;
  return `, in the keys from ${shown(start)} ${next === null ? "on" : `to ${shown(next)}`}`;
}

function shown(key: Uint8Array): string {
  const bytes = Buffer.from(key.subarray(0, SHOWN_BYTES));
  const text = isUtf8(bytes) ? JSON.stringify(bytes.toString()) : `0x${bytes.toString("hex")}`;
  return key.length > SHOWN_BYTES ? `${text}…` : text;
}
