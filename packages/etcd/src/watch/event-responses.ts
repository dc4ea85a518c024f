import type { WatchEvent } from "@raftkv/node";
import { toKeyValue } from "../kv/keys.js";
import type { LeaseIds } from "../api/lease-ids.js";
import { EVENT_TYPE, Event, encode } from "../wire/index.js";

/** Encodes an event once for all its watches. As in etcd, a delete event carries only the key and the revision. */
export function encodedEvent(event: WatchEvent, ids: LeaseIds): Uint8Array {
  if (event.encoded !== null) return event.encoded;
  const { change, previous } = event;
  const { createRevision, key, kind, lease, revision, value, version } = change;
  const isPut = kind === "put";
  event.encoded = encode(Event, {
    type: isPut ? EVENT_TYPE.PUT : EVENT_TYPE.DELETE,
    kv: isPut
      ? toKeyValue({ key, value, createRevision, modRevision: revision, version, lease }, ids)
      : { key, mod_revision: revision },
    prev_kv: previous === null ? null : toKeyValue(previous, ids),
  });
  return event.encoded;
}

/** Returns the size of an event within a response, where a tag of one byte and its length precede it. */
export function fieldBytesOf({ length }: Uint8Array): number {
  return 1 + Math.max(1, Math.ceil((32 - Math.clz32(length)) / 7)) + length;
}

/** Splits events into fragments of at most `bytesMax`. A larger event gets a fragment of its own. */
export function fragmentsOf(events: readonly Uint8Array[], bytesMax: number): Uint8Array[][] {
  const fragments: Uint8Array[][] = [];
  let bytes = Infinity;
  for (const event of events) {
    if (bytes + event.length > bytesMax) {
      fragments.push([]);
      bytes = 0;
    }
    fragments.at(-1)?.push(event);
    // Allow for the tag and the length that precede each event.
    bytes += event.length + 5;
  }
  return fragments;
}
