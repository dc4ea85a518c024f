import { tunable } from "@raftkv/base";
import { nextTurn } from "@raftkv/base/timers";

/** Named, opaque pieces of state that are small enough to be written in full with every checkpoint. */
export type Metadata = ReadonlyMap<string, Uint8Array>;

/**
 * A point-in-time copy of the state other than keys, such as leases and sessions. The state consists of named pieces.
 * Each piece is produced as consecutive slices, so that no single step blocks the event loop for long (C5).
 */
export type MetadataSlices = Iterable<readonly [name: string, bytes: Uint8Array]>;

/** Copying or hashing this many bytes blocks the event loop for a few milliseconds at most (C5). */
const BYTES_PER_TURN = tunable(1024 * 1024, [64]);

/** Reads all slices, one per event-loop turn. The first slice is read synchronously. */
export async function collectState(slices: MetadataSlices): Promise<Metadata> {
  const pieces = new Map<string, Uint8Array[]>();
  for (const [name, bytes] of slices) {
    const before = pieces.get(name);
    if (before === undefined) pieces.set(name, [bytes]);
    else before.push(bytes);
    await nextTurn();
  }
  const state = new Map<string, Uint8Array>();
  for (const [name, parts] of pieces) state.set(name, await joined(parts));
  return state;
}

export function* shortParts(bytes: Uint8Array): Generator<Uint8Array, void, void> {
  for (let at = 0; at < bytes.length; at += BYTES_PER_TURN) yield bytes.subarray(at, at + BYTES_PER_TURN);
}

async function joined(parts: readonly Uint8Array[]): Promise<Uint8Array> {
  const [only] = parts;
  if (only !== undefined && parts.length === 1) return only;
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  let turnEndsAt = BYTES_PER_TURN;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
    if (at < turnEndsAt) continue;
    turnEndsAt = at + BYTES_PER_TURN;
    await nextTurn();
  }
  return whole;
}
