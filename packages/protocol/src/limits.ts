import { RaftKvError } from "./errors.js";

/** A node's limits (C7). Clients receive them on connecting, and can reject an oversized request before sending it. */
export interface Limits {
  /** The size of one message in either direction. It must fit the largest request. */
  readonly frameBytes: number;
  /**
   * The number of requests and nested operations in one message. A message with a single transaction may exceed this
   * limit, up to `operationsInTxn`.
   */
  readonly frameRequests: number;
  readonly keyBytes: number;
  readonly valueBytes: number;
  /** The number of compares and operations in a whole transaction, and the number of leases in a keep-alive. */
  readonly operationsInTxn: number;
  readonly watchesPerConnection: number;
  /** The number of keys in one range reply. Clients fetch the rest in further pages. */
  readonly rangeEntries: number;
  readonly append: AppendLimits;
}

/** The limits of one append to a stream. */
export interface AppendLimits {
  readonly records: number;
  /** The total size of the encoded records. */
  readonly bytes: number;
  /** The number of headers per record. */
  readonly headers: number;
}

/** Fences and stream names are short because the state machine keeps them all in memory. */
export const FENCE_BYTES_MAX = 256;
export const STREAM_NAME_BYTES_MAX = 1024;

export const DEFAULT_LIMITS: Limits = {
  frameBytes: 4 * 1024 * 1024,
  frameRequests: 4096,
  keyBytes: 64 * 1024,
  valueBytes: 1024 * 1024,
  operationsInTxn: 1024,
  watchesPerConnection: 10_000,
  rangeEntries: 10_000,
  append: { records: 10_000, bytes: 1536 * 1024, headers: 256 },
};

/** The maximum nesting depth of transactions, counting the outermost. */
export const TXN_DEPTH_MAX = 4;

/** A lease or session TTL of more than ten years is assumed to be a mistake. */
export const TTL_MS_MAX = 10 * 365 * 24 * 3_600_000;

/** Deadlines become timers, and a timer of 2^31 ms or more fires immediately (J). */
export const DEADLINE_MS_MAX = 2 ** 31 - 1;

/** An upper bound on the size of a frame with one put, get or range, not counting the keys and the value. */
export const REQUEST_OVERHEAD_BYTES = 128;

const FRAME_BYTES_MAX = 2 ** 30;

/** Validates configured or received limits. @throws {RaftKvError} INVALID_ARGUMENT, naming the allowed range. */
export function checkLimits(limits: Limits): Limits {
  atLeastOne("frameRequests", limits.frameRequests);
  atLeastOne("keyBytes", limits.keyBytes);
  atLeastOne("valueBytes", limits.valueBytes);
  atLeastOne("frameBytes", limits.frameBytes);
  atLeastOne("operationsInTxn", limits.operationsInTxn);
  atLeastOne("watchesPerConnection", limits.watchesPerConnection);
  atLeastOne("rangeEntries", limits.rangeEntries);
  const largest = limits.keyBytes + Math.max(limits.keyBytes, limits.valueBytes) + REQUEST_OVERHEAD_BYTES;
  if (limits.frameBytes < largest || limits.frameBytes > FRAME_BYTES_MAX) {
    throw new RaftKvError(
      "INVALID_ARGUMENT",
      `frameBytes is ${limits.frameBytes}: allowed is ${largest} (one largest request) to ${FRAME_BYTES_MAX}`,
    );
  }
  return limits;
}

function atLeastOne(name: keyof Limits, value: number): void {
  if (Number.isSafeInteger(value) && value >= 1) return;
  throw new RaftKvError("INVALID_ARGUMENT", `${name} is ${String(value)}: a whole number from 1 is expected`);
}
