// Resolves a put or an increment, standalone or in a transaction, to a plain put or a refusal. Nothing is stored here.
// The only side effect is on `vacated`, a cache of deleted streams whose key ranges hold no ordinary key:
// `writing(key)` drops the stream in whose range the key lies. That is harmless if the write is then refused.
import type { TxnIncrement, TxnPut } from "@raftkv/protocol/model";
import { dueMark } from "../state/lease-numbers.js";
import type { MachineState } from "../state/machine-state.js";
import { refuseChunkLikeKey, refuseStreamKey } from "../stream/reserved-keys.js";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";
import type { KeysBefore } from "./txn-view.js";

const MINUS = 0x2d;
const ZERO = 0x30;

export interface WriteContext {
  /** The keys as they are before this write. `peek` is like `get`, but may leave out the value. */
  readonly keys: Pick<KeysBefore, "get" | "peek">;
  readonly state: MachineState;
  /** The log time including this entry's timestamp. */
  readonly logTimeMs: number;
}

/**
 * Returns the put with the value and lease number that will be stored. A key with a TTL has no lease: its `lease` field
 * holds its expiry time instead, encoded by `dueMark`. That time includes `skippedMs`, the real time that has passed
 * while log time stood still, as it does without a leader (F9, F11).
 */
export function resolvePut(put: TxnPut, { keys, state, logTimeMs }: WriteContext): TxnPut | Refused {
  const { key, extra, wantPrevious } = put;
  const refusal =
    refuseStreamKey(key, state) ?? (extra?.anyKey === true ? null : refuseChunkLikeKey(key, keys, state));
  if (refusal !== null) return refusal;
  state.streams.vacated.writing(key);
  let { value, lease } = put;
  if (extra !== undefined && (extra.keepValue || extra.keepLease)) {
    const previousVersion = extra.keepValue ? keys.get(key) : keys.peek(key);
    if (previousVersion === null) return refused("KEY_NOT_FOUND");
    if (extra.keepValue) value = previousVersion.value;
    if (extra.keepLease) lease = previousVersion.lease;
  }
  if (put.lease !== 0 && !state.leases.has(put.lease))
    return refused("LEASE_NOT_FOUND", { lease: put.lease });
  if (extra === undefined) return put;
  if (extra.ttlMs !== 0) lease = dueMark(logTimeMs + state.calendar.skippedMs + extra.ttlMs);
  return { kind: "put", key, value, lease, wantPrevious };
}

/** An existing counter keeps its lease or expiry time. `ttlMs` applies only when the counter is created. */
export function resolveIncrement(
  { key, by, ttlMs }: TxnIncrement,
  { keys, state, logTimeMs }: WriteContext,
): { readonly put: TxnPut; readonly sum: number } | Refused {
  const refusal = refuseStreamKey(key, state) ?? refuseChunkLikeKey(key, keys, state);
  if (refusal !== null) return refusal;
  state.streams.vacated.writing(key);
  const previousVersion = keys.get(key);
  const counter = previousVersion === null ? 0 : parseCounter(previousVersion.value);
  if (counter === null) return refused("NOT_A_NUMBER");
  const sum = counter + by;
  if (!Number.isSafeInteger(sum)) return refused("COUNTER_OVERFLOW");
  const lease =
    previousVersion?.lease ?? (ttlMs === 0 ? 0 : dueMark(logTimeMs + state.calendar.skippedMs + ttlMs));
  return { put: { kind: "put", key, value: counterText(sum), lease, wantPrevious: false }, sum };
}

/** Parses a decimal integer, or returns null. Text such as "007" is rejected, as an increment would drop its zeros. */
function parseCounter(text: Uint8Array): number | null {
  const from = text[0] === MINUS ? 1 : 0;
  if (text.length === from || (text[from] === ZERO && text.length > 1)) return null;
  let amount = 0;
  for (let at = from; at < text.length; at++) {
    const digit = (text[at] ?? 0) - ZERO;
    amount = amount * 10 + digit;
    if (digit < 0 || digit > 9 || amount > Number.MAX_SAFE_INTEGER) return null;
  }
  return from === 0 ? amount : -amount;
}

function counterText(value: number): Uint8Array {
  const text = String(value);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}
