import { RaftKvError, tooLargeMessage } from "@raftkv/protocol";
import type { ErrorReply, KeyRange, Limits, Op, Reply, WireRequest } from "@raftkv/protocol";
import type { Connection } from "../transport/connection.js";
import type { Route } from "../transport/leader-finder.js";

/** The size up to which a write counts as small. A slow link of 1 MB/s transfers this much in 16 ms. */
export const SMALL_BYTES = 16 * 1024;

/** A request with validated arguments. It defines how the request is routed and encoded, and how its reply is read. */
export interface Call {
  readonly op: Op;
  readonly route: Route;
  /** Whether the call changes state. If so, it must not be resent blindly when its outcome is unknown (C1). */
  readonly isWrite: boolean;
  /** Whether repeating the write has no further effect, so that it can be resent without a session (C1). */
  readonly isIdempotent: boolean;
  /** Whether the call is sent in a frame without a session. The cluster then cannot deduplicate a resent write. */
  readonly isOutsideSessions?: boolean;
  /** Whether this write exceeds `SMALL_BYTES`. If the send window is nearly full, small writes go first (C5). */
  readonly isBulk?: boolean;
  /** True for a transaction that only compares a key's lease, as a lock's holder sends with each renewal (C23). */
  readonly isCheck?: boolean;
  /** Returns an error if the call exceeds the cluster's limits, or null. A call with such an error is not sent. */
  fault(limits: Limits): RaftKvError | null;
  /** @param predecessor the write of the session that must be applied before this one, or 0. */
  toWire(id: number, deadlineMs: number, predecessor: number): WireRequest;
  /** Converts the reply into the caller's result. Returns undefined if the reply is for a different operation. */
  resultOf(reply: Exclude<Reply, ErrorReply>, connection: Connection): unknown;
}

export function bytesFault(key: Uint8Array, value: Uint8Array | null, limits: Limits): RaftKvError | null {
  if (key.length > limits.keyBytes) return tooLarge("key", key.length, limits.keyBytes);
  if (value !== null && value.length > limits.valueBytes) {
    return tooLarge("value", value.length, limits.valueBytes);
  }
  return null;
}

/** A bound may be one byte longer than the longest key, because the range of a single key ends at key + "\0". */
export function rangeFault({ start, end }: KeyRange, limits: Limits): RaftKvError | null {
  const bytesMax = limits.keyBytes + 1;
  if (start.length <= bytesMax && (end === null || end.length <= bytesMax)) return null;
  return bytesFault(start, null, limits) ?? (end === null ? null : bytesFault(end, null, limits));
}

export function appendBytesFault(records: Uint8Array, limits: Limits): RaftKvError | null {
  const { bytes } = limits.append;
  return records.length > bytes ? appendTooLarge(records.length, "bytes", bytes, "append-bytes") : null;
}

export function appendTooLarge(found: number, what: string, limit: number, numeric: string): RaftKvError {
  const message = `the append has ${found} ${what}, the cluster takes ${limit} (--max-${numeric})`;
  return new RaftKvError("TOO_LARGE", message, { limit });
}

function tooLarge(what: "key" | "value", bytes: number, limit: number): RaftKvError {
  return new RaftKvError("TOO_LARGE", tooLargeMessage(what, bytes, limit), { limit });
}
