import { ProtocolError } from "../errors.js";
import { previousFromWire } from "./key-value.js";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { SelfEncoding } from "../wire/self-encoding.js";
import { bytes, count, describe, isCount, list, tuple } from "../wire/values.js";
import {
  ENTRY_FIELDS,
  EVENTS_MORE_OF_REVISION,
  EVENTS_PROGRESS,
  NODE_FRAME_EVENTS,
  NODE_FRAME_WATCH_END,
} from "../op.js";
import type { KeyValue } from "./key-value-columns.js";
import { refusalToWire } from "./reply-encode.js";
import type { ReplyFacts, WireRefusal } from "./reply-encode.js";
import {
  ENTRY_OVERHEAD_BYTES,
  viewOf,
  writeArrayHead,
  writeBytes,
  writeFields,
  writeNumber,
} from "./write-columns.js";

/** A change to one key. After decoding, its bytes are views into the frame (J). */
export type WatchEvent =
  | ({ readonly kind: "put"; readonly previous: KeyValue | null } & KeyValue)
  | {
      readonly kind: "delete";
      readonly key: Uint8Array;
      /** The revision that deleted the key. */
      readonly modRevision: number;
      /** The deleted entry, if it was requested. */
      readonly previous: KeyValue | null;
    };

/** A frame of watch events. A watch receives revisions in increasing order and without duplicates (F6). */
export interface WatchEvents {
  /** The watches that the frame is for. Watches on one connection share a frame if they get the same events. */
  readonly watchIds: readonly number[];
  /** The revision of the last event. In a progress notification, no further events at or below it will follow. */
  readonly revision: number;
  /** The events, by revision and then in the order of the changes. A progress notification has none. */
  readonly events: readonly WatchEvent[];
  /** Whether the transaction at `revision` continues in this watch's next frame. */
  readonly moreOfRevision: boolean;
}

const PUT = 1;
const DELETE = 2;
const NIL = 0xc0;

/** The size of a frame without its events and watch ids. */
const FRAME_OVERHEAD_BYTES = 64;
export const WATCH_ID_BYTES = 9;

/** Returns an upper bound on the size of a frame of events. */
export function eventsFrameBytes(watches: number, eventBytes: number): number {
  return FRAME_OVERHEAD_BYTES + watches * WATCH_ID_BYTES + eventBytes;
}

/** An event for the native protocol. Watches that are given the same objects can share a frame. */
export class WireEvent {
  readonly event: WatchEvent;
  /** An upper bound on the encoded size. */
  readonly bytes: number;

  constructor(event: WatchEvent) {
    const { key, previous } = event;
    const previousBytes =
      previous === null ? 0 : ENTRY_OVERHEAD_BYTES + previous.key.length + previous.value.length;
    this.event = event;
    this.bytes =
      2 + ENTRY_OVERHEAD_BYTES + key.length + (event.kind === "put" ? event.value.length : 0) + previousBytes;
  }
}

/** Writes a frame's events straight from their keys and values, which takes a fifth of msgpackr's time. */
class WireEvents extends SelfEncoding {
  readonly events: WatchEvent[] = [];
  bytesMax = 5;

  writeTo(target: Buffer, from: number): number {
    const view = viewOf(target);
    let at = writeArrayHead(target, from, this.events.length);
    for (const event of this.events) {
      at = writeArrayHead(target, at, event.kind === "put" ? 8 : 4);
      target[at++] = event.kind === "put" ? PUT : DELETE;
      if (event.kind === "put") at = writeFields(event, target, view, at);
      else at = writeNumber(view, writeBytes(event.key, target, view, at), event.modRevision);
      if (event.previous === null) target[at++] = NIL;
      else at = writeFields(event.previous, target, view, writeArrayHead(target, at, ENTRY_FIELDS));
    }
    return at;
  }
}

/**
 * Encodes events into as few frames of at most `frameBytes` as possible. An event above that size gets its own frame.
 * @param watchIds the recipients.
 * @param events the events of whole transactions, in revision order.
 * @param moreOfRevision whether the last transaction is incomplete and continues in the next call.
 */
export function encodeWatchEvents(
  watchIds: readonly number[],
  events: readonly WireEvent[],
  frameBytes: number,
  moreOfRevision = false,
): readonly PackedFrame[] {
  const frames: PackedFrame[] = [];
  let frameEvents = new WireEvents();
  const overhead = eventsFrameBytes(watchIds.length, 0);
  const recipients = watchIds.length === 1 ? watchIds[0] : watchIds;
  let lastRevision = 0;
  for (const { bytes: eventBytes, event } of events) {
    if (frameEvents.events.length > 0 && overhead + frameEvents.bytesMax + eventBytes > frameBytes) {
      // If this event has the revision of the previous one, the frame ends in the middle of a transaction.
      const flags = event.modRevision === lastRevision ? EVENTS_MORE_OF_REVISION : 0;
      frames.push(pack([NODE_FRAME_EVENTS, recipients, lastRevision, frameEvents, flags]));
      frameEvents = new WireEvents();
    }
    frameEvents.events.push(event);
    frameEvents.bytesMax += eventBytes;
    lastRevision = event.modRevision;
  }
  if (frameEvents.events.length > 0) {
    const flags = moreOfRevision ? EVENTS_MORE_OF_REVISION : 0;
    frames.push(pack([NODE_FRAME_EVENTS, recipients, lastRevision, frameEvents, flags]));
  }
  return frames;
}

/** Encodes a guarantee that no further events at or below `revision` will follow (F6). */
export function encodeWatchProgress(watchId: number, revision: number): PackedFrame {
  return pack([NODE_FRAME_EVENTS, watchId, revision, [], EVENTS_PROGRESS]);
}

export function encodeWatchEnd(watchId: number, refusal: WireRefusal, facts: ReplyFacts = {}): PackedFrame {
  return pack([NODE_FRAME_WATCH_END, watchId, refusalToWire(refusal, facts)]);
}

/** @throws {ProtocolError} if the frame is malformed. */
export function watchEventsFromWire(frame: readonly unknown[]): WatchEvents {
  tuple(frame, 5, "a frame of events");
  const revision = count(frame[2], "the revision");
  const events = list(frame[3], "the events").map(eventFromWire);
  const flags = frame[4];
  if (!isCount(flags) || flags > EVENTS_MORE_OF_REVISION) {
    throw new ProtocolError(`the flags of events are ${describe(flags)}: 0 to 2 are known`);
  }
  let lastRevision = 0;
  for (const { modRevision } of events) {
    if (modRevision < lastRevision) throw new ProtocolError("the events of a frame are not in order");
    lastRevision = modRevision;
  }
  const isProgress = flags === EVENTS_PROGRESS;
  if (isProgress !== (events.length === 0) || (!isProgress && lastRevision !== revision)) {
    throw new ProtocolError("a frame of events does not end with the revision that it names");
  }
  return {
    watchIds: watchIdsFromWire(frame[1]),
    revision,
    events,
    moreOfRevision: flags === EVENTS_MORE_OF_REVISION,
  };
}

function watchIdsFromWire(recipients: unknown): readonly number[] {
  if (!Array.isArray(recipients)) return [count(recipients, "the watch")];
  if (recipients.length === 0) throw new ProtocolError("a frame of events is for no watch");
  return recipients.map((watchId) => count(watchId, "a watch"));
}

function eventFromWire(item: unknown): WatchEvent {
  const fields = list(item, "an event's fields");
  if (fields[0] === DELETE) {
    tuple(fields, 4, "a delete's event");
    return {
      kind: "delete",
      key: bytes(fields[1], "a key"),
      modRevision: count(fields[2], "the modify revision"),
      previous: previousFromWire(fields[3]),
    };
  }
  tuple(fields, 8, "a put's event");
  if (fields[0] !== PUT)
    throw new ProtocolError(`an event is of kind ${describe(fields[0])}: 1 and 2 are known`);
  return {
    kind: "put",
    key: bytes(fields[1], "a key"),
    value: bytes(fields[2], "a value"),
    createRevision: count(fields[3], "the create revision"),
    modRevision: count(fields[4], "the modify revision"),
    version: count(fields[5], "the version"),
    lease: count(fields[6], "the lease"),
    previous: previousFromWire(fields[7]),
  };
}
