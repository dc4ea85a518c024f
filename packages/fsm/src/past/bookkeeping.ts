// Recognizes the keys that queues and locks write for themselves.
import type { Past, Version } from "@raftkv/store";

export function isOfQueue({ key }: Version): boolean {
  return /queues\/[^/]+\/v1\//.test(key);
}

/** The key of a lock or election ends with its own lease, in hex. */
export function isOfLock(past: Past, change: Version): boolean {
  const digits = /\/(0*[1-9a-f][0-9a-f]{0,13})$/.exec(change.key)?.[1];
  if (digits === undefined) return false;
  const held = change.version === 0 ? past.back(change, change.modRevision - 1) : change;
  return held?.lease === Number.parseInt(digits, 16);
}
