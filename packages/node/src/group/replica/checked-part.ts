import { isUtf8 } from "node:buffer";
import type { KeysPart } from "@raftkv/store";

/**
 * How much the replicas compare at one time: about a minute's reading by default. Meanwhile none of them collects the history that came since, so a large store
 * is compared part by part, each as of an entry of its own. Another version may have other limits: only members of one are compared.
 */
export const PART_LIMITS: Omit<KeysPart, "start"> = { keysMax: 100_000, bytesMax: 256 * 1024 * 1024 };

/** Where the first part begins. With it comes what a replica holds beside the keys. */
export const FIRST_KEY = new Uint8Array(0);

const SHOWN_BYTES = 64;

/**
 * Which keys were compared, for people, behind the index; empty where it is all there is. `next` is the first key behind the part, as this replica has it; null: there is
 * none.
 */
export function whereOf(start: Uint8Array, next: Uint8Array | null): string {
  if (start.length === 0) return next === null ? "" : `, in the keys up to ${shown(next)} or beside all keys`;
  return `, in the keys from ${shown(start)} ${next === null ? "on" : `to ${shown(next)}`}`;
}

function shown(key: Uint8Array): string {
  const bytes = Buffer.from(key.subarray(0, SHOWN_BYTES));
  const text = isUtf8(bytes) ? JSON.stringify(bytes.toString()) : `0x${bytes.toString("hex")}`;
  return key.length > SHOWN_BYTES ? `${text}…` : text;
}
