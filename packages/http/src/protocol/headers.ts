// This file parses the protocol's request headers, and formats its offsets and cursors.
import { randomInt } from "node:crypto";
import { HttpError, badRequest } from "../errors.js";
import type { Incoming, ReplyHeaders } from "../exchange.js";
import { FIRST_SEQ } from "../store/layout.js";
import type { Position, ProducerValue } from "../store/layout.js";
import { TTL_SECONDS_MAX } from "../store/paths.js";
import type { Configuration } from "../store/paths.js";

/** The longest header value that is stored. */
const STORED_LENGTH_MAX = 256;
const MEDIA_TYPE = /^[\w!#$%&'*+.^`|~-]+\/[\w!#$%&'*+.^`|~-]+[ \t]*(?:;[\t -~]*)?$/;
const TIMESTAMP = /^(\d{4}-\d\d-(\d\d))T(?:[01]\d|2[0-3]):\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/i;
const OFFSET = /^([0-9a-f]{32})_(\d{16})(?:_(\d{1,15}))?$/;
/**
 * A cursor is a number that a live reader echoes in its next URL, to get past caches. It counts the intervals since
 * `epochMs`. If the echoed cursor is not behind, it is advanced by up to `jitterMax` intervals, which is an hour.
 */
const CURSOR = { epochMs: Date.UTC(2024, 9, 9), intervalMs: 20_000, jitterMax: 180 };

export interface Producer extends ProducerValue {
  readonly id: string;
}

/** Returns a content type in lower case, without its parameters. */
export function mediaType(contentType: string): string {
  return contentType.replace(/;.*/s, "").trim().toLowerCase();
}

/** Returns a header whose value will be stored in the cluster, after checking its length. */
export function storedHeader(request: Incoming, name: string): string | null {
  const value = request.header(name);
  if (value === null || (value.length > 0 && value.length <= STORED_LENGTH_MAX)) return value;
  throw badRequest(`${name} must have 1 to ${STORED_LENGTH_MAX} bytes`);
}

export function contentTypeOf(request: Incoming): string | null {
  const value = storedHeader(request, "content-type");
  if (value === null || MEDIA_TYPE.test(value)) return value;
  throw badRequest("content-type must be a media type, such as text/plain");
}

export function asksToClose(request: Incoming): boolean {
  return request.header("stream-closed")?.toLowerCase() === "true";
}

export function configurationOf(request: Incoming): Configuration {
  const ttlSeconds = numberHeader(request, "stream-ttl", TTL_SECONDS_MAX);
  const expiresAt = storedHeader(request, "stream-expires-at");
  if (ttlSeconds !== null && expiresAt !== null)
    throw badRequest("stream-ttl and stream-expires-at cannot be used together");
  if (expiresAt !== null && !isTimestamp(expiresAt))
    throw badRequest("stream-expires-at must be an RFC 3339 timestamp, such as 2030-01-31T12:00:00Z");
  const contentType = contentTypeOf(request) ?? "application/octet-stream";
  return { contentType, ttlSeconds, expiresAt, closed: asksToClose(request) };
}

export function producerOf(request: Incoming): Producer | null {
  const id = storedHeader(request, "producer-id");
  const epoch = numberHeader(request, "producer-epoch", Number.MAX_SAFE_INTEGER);
  const seq = numberHeader(request, "producer-seq", Number.MAX_SAFE_INTEGER);
  if (id !== null && epoch !== null && seq !== null) return { id, epoch, seq };
  if (id === null && epoch === null && seq === null) return null;
  throw badRequest("producer-id, producer-epoch and producer-seq must be sent together");
}

function numberHeader(request: Incoming, name: string, max: number): number | null {
  const value = request.header(name);
  if (value === null) return null;
  if (/^(?:0|[1-9]\d*)$/.test(value) && Number(value) <= max) return Number(value);
  throw badRequest(`${name} must be a whole number from 0 to ${max}, without a sign or leading zeros`);
}

function isTimestamp(text: string): boolean {
  const [, date, day] = TIMESTAMP.exec(text) ?? [];
  // Date.parse would read February 30 as a day in March.
  return date !== undefined && new Date(date).getUTCDate() === Number(day) && !Number.isNaN(Date.parse(text));
}

/** The sequence number has a fixed width, so that the offsets of a stream sort as text. */
export function formatOffset(id: string, { next, timestampMs }: Position): string {
  return `${id}_${String(next).padStart(16, "0")}${timestampMs === null ? "" : `_${timestampMs}`}`;
}

/** Returns the position in an offset of the stream `id`. */
export function parseOffset(offset: string, id: string): Position {
  const [, ownId, digits, time] = OFFSET.exec(offset) ?? [];
  const seq = Number(digits);
  if (!Number.isSafeInteger(seq) || seq < FIRST_SEQ)
    throw badRequest("the offset must be -1, now, or an offset that this server has sent");
  if (ownId !== id) throw new HttpError(410, "OFFSET_GONE", "the offset belongs to another stream");
  return { next: seq, timestampMs: time === undefined ? null : Number(time) };
}

export function positionHeaders(id: string, at: Position, isFinal: boolean): ReplyHeaders {
  return { "stream-next-offset": formatOffset(id, at), ...(isFinal ? { "stream-closed": "true" } : {}) };
}

/** Returns a cursor beyond the one that the client echoed, so that no cache can answer its next request. */
export function nextCursor(echoed: string | null): string {
  const current = Math.max(0, Math.floor((Date.now() - CURSOR.epochMs) / CURSOR.intervalMs));
  const given = /^\d{1,15}$/.test(echoed ?? "") ? Number(echoed) : -1;
  return String(given < current ? current : given + randomInt(1, CURSOR.jitterMax + 1));
}
