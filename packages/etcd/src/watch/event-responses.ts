import type { WatchEvent } from "@raftkv/node";
import { toKeyValue } from "../kv/keys.js";
import type { LeaseIds } from "../lease/lease-ids.js";
import { EVENT_TYPE, Event, encode } from "../wire/index.js";

/** Encodes an event once for all watches that get it. Of a deleted key etcd tells only the name and the revision. */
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

/** Cuts events into runs of at most `bytesMax`; a larger event is a run by itself. */
export function fragmentsOf(events: readonly Uint8Array[], bytesMax: number): Uint8Array[][] {
  const fragments: Uint8Array[][] = [];
  let bytes = Infinity;
  for (const event of events) {
    if (bytes + event.length > bytesMax) {
      fragments.push([]);
      bytes = 0;
    }
    fragments.at(-1)?.push(event);
    // Each has a tag and a length in front.
    bytes += event.length + 5;
  }
  return fragments;
}
