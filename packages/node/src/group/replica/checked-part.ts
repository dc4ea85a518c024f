import { isUtf8 } from "node:buffer";
import type { KeysPart } from "@raftkv/store";

/**
 * The most data that one hash check covers, about a minute of reading by default. Old revisions cannot be
 * garbage-collected during a check, so the replicas of a large store are compared one key range ("part") at a time. A
 * new raftkv version may change these limits, since only members of the same version compare hashes.
 */
export const PART_LIMITS: Omit<KeysPart, "start"> = { keysMax: 100_000, bytesMax: 256 * 1024 * 1024 };

/**
 * A round reads about this many values at most. A value costs a random read, and thirty times as much as a key with its
 * revisions, so a round over all values of a large store would take a day.
 */
const VALUES_PER_ROUND = 1_000_000;

/**
 * Returns which values the check at `index` reads in a store of `keys` keys. Every replica chooses the same, and each
 * round chooses anew. The index is mixed, because regular writes could make it repeat one remainder for ever.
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
