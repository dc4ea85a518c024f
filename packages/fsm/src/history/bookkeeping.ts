// Recognizes the keys that queues and locks write for themselves.
import { QUEUE_KEY } from "@raftkv/base";
import type { Past, Version } from "@raftkv/store";

export function isOfQueue({ key }: Version): boolean {
  return QUEUE_KEY.test(key);
}

/** Recognizes the key of a lock or election, which ends in the hex id of the lease that it was created with. */
export function isOfLock(past: Past, change: Version): boolean {
  const digits = /\/(0*[1-9a-f][0-9a-f]{0,13})$/.exec(change.key)?.[1];
  if (digits === undefined) return false;
  // A deletion (version 0) has no lease, so the version before it is examined.
  const held = change.version === 0 ? past.back(change, change.modRevision - 1) : change;
  if (held?.lease !== Number.parseInt(digits, 16)) return false;
  return past.back(held, Math.max(held.createRevision, past.floor))?.lease === held.lease;
}
