import { RaftKvError, appendLimitsOf, tooLargeMessage } from "@raftkv/protocol";
import type { ErrorReply, KeyRange, Limits, Op, Reply, WireRequest } from "@raftkv/protocol";
import type { Connection } from "../transport/connection.js";
import type { Route } from "../transport/leader-finder.js";

/** What a slow link of a megabyte a second brings in 16 ms: nobody minds to wait for that. */
export const SMALL_BYTES = 16 * 1024;

/** What one request asks for, with its arguments already checked: how it travels, and what its reply means. */
export interface Call {
  readonly op: Op;
  readonly route: Route;
  /** Whether it changes anything, and so must not be sent twice on a guess (C1). */
  readonly isWrite: boolean;
  /** It changes something, and done twice does no more than done once: it needs no session to be sent again (C1). */
  readonly isIdempotent: boolean;
  /** It stands in no session, nor in a frame with one. No session remembers its answer then, so a write is never sent again on a guess. */
  readonly isOutsideSessions?: boolean;
  /** A write with more than `SMALL_BYTES`: where there is not room for all, smaller ones go first (C5). */
  readonly isBulk?: boolean;
  /** A node that speaks an older version of the protocol would not understand it. */
  readonly isOfVersion3?: boolean;
  /** Refuses here what the node would refuse, so that nothing of it is sent. */
  fault(limits: Limits): RaftKvError | null;
  /** @param predecessor the write that must come before it in the session; 0: none. */
  toWire(id: number, deadlineMs: number, predecessor: number): WireRequest;
  /** What the caller gets; undefined when the reply is to something else. */
  resultOf(reply: Exclude<Reply, ErrorReply>, connection: Connection): unknown;
}

/** @returns null when the bytes are no more than the cluster takes. */
export function bytesFault(key: Uint8Array, value: Uint8Array | null, limits: Limits): RaftKvError | null {
  if (key.length > limits.keyBytes) return tooLarge("key", key.length, limits.keyBytes);
  if (value !== null && value.length > limits.valueBytes) {
    return tooLarge("value", value.length, limits.valueBytes);
  }
  return null;
}

/** What follows the longest key at once is one byte longer, and a range may begin or end there, as that of a single key does. */
export function rangeFault({ start, end }: KeyRange, limits: Limits): RaftKvError | null {
  const bytesMax = limits.keyBytes + 1;
  if (start.length <= bytesMax && (end === null || end.length <= bytesMax)) return null;
  return bytesFault(start, null, limits) ?? (end === null ? null : bytesFault(end, null, limits));
}

/** @param records are encoded. */
export function appendBytesFault(records: Uint8Array, limits: Limits): RaftKvError | null {
  const { bytes } = appendLimitsOf(limits);
  return records.length > bytes ? appendTooLarge(records.length, "bytes", bytes, "append-bytes") : null;
}

export function appendTooLarge(found: number, what: string, limit: number, knob: string): RaftKvError {
  const message = `the append has ${found} ${what}, the cluster takes ${limit} (--max-${knob})`;
  return new RaftKvError("TOO_LARGE", message, { limit });
}

function tooLarge(what: "key" | "value", bytes: number, limit: number): RaftKvError {
  return new RaftKvError("TOO_LARGE", tooLargeMessage(what, bytes, limit), { limit });
}
