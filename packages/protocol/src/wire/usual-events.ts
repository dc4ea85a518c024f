import { FrameReader } from "./frame-reader.js";
import { NODE_FRAME_EVENTS } from "../op.js";
import { EVENT_PUT } from "../reply/watch-frame.js";
import type { WatchEvent, WatchEvents } from "../reply/watch-frame.js";

/** Of a put, with what was there before. */
const PUT_FIELDS = 8;

/**
 * Puts that a watch is told of, whole transactions, without what was there before: nearly all that a watch is told. Null: the general decoder decides, and
 * would make the same of those that are read here.
 */
export function usualEvents(bytes: Buffer): WatchEvents | null {
  const reader = new FrameReader(bytes);
  if (reader.array() !== 5 || reader.count() !== NODE_FRAME_EVENTS) return null;
  const watchIds = whom(reader);
  const revision = reader.count();
  const length = reader.array();
  const events: WatchEvent[] = [];
  let before = 0;
  while (events.length < length) {
    const event = usualPut(reader);
    if (event === null || event.modRevision < before) return null;
    before = event.modRevision;
    events.push(event);
  }
  if (watchIds.length < 1 || length < 1 || before !== revision || reader.count() !== 0 || !reader.isWhole)
    return null;
  return { watchIds, revision, events, moreOfRevision: false };
}

/** One watch, or an array of them. */
function whom(reader: FrameReader): number[] {
  if (!reader.isAtArray) return [reader.count()];
  const length = reader.array();
  const watchIds: number[] = [];
  while (watchIds.length < length && !reader.hasFailed) watchIds.push(reader.count());
  return watchIds;
}

function usualPut(reader: FrameReader): WatchEvent | null {
  if (reader.array() !== PUT_FIELDS || reader.count() !== EVENT_PUT) return null;
  const key = reader.bytes(Infinity);
  const value = reader.bytes(Infinity);
  const createRevision = reader.count();
  const modRevision = reader.count();
  const version = reader.count();
  const lease = reader.count();
  if (key === null || value === null || lease < 0 || !reader.nil()) return null;
  return { kind: "put", key, value, createRevision, modRevision, version, lease, previous: null };
}
