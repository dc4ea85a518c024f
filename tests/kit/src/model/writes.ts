import type { Settings } from "@raftkv/fsm";
import { parseChunkKey } from "@raftkv/protocol";
import type { TxnIncrement, TxnPut } from "@raftkv/protocol";
import type { KeyValue } from "@raftkv/protocol";
import { nameOf } from "./keys.js";
import type { ModelKeys } from "./keys.js";
import { refuse } from "./refusal.js";
import type { ModelStreams, StreamWorld } from "./streams.js";

export const DUE = 2 ** 51;

/** The state that an entry may read and change. `keys` and `streams` are copies, discarded on a rejection. */
export interface World extends StreamWorld {
  readonly settings: Settings;
  readonly elapsedMs: number;
  readonly floor: number;
  readonly streams: ModelStreams;
  readonly streamsBefore: ModelStreams;
  readonly hasLease: (lease: number) => boolean;
  readonly keysAt: (revision: number) => ModelKeys;
}

/** Returns what was there, if the put asks for it. */
export function put({ key, value, lease, wantPrevious, extra }: TxnPut, world: World): KeyValue | null {
  const before = requireWritable(key, extra?.anyKey === true, world);
  if (before === null && (extra?.keepValue === true || extra?.keepLease === true)) refuse("KEY_NOT_FOUND");
  if (lease !== 0 && !world.hasLease(lease)) refuse("LEASE_NOT_FOUND", { lease });
  const kept = extra?.keepLease === true ? (before?.lease ?? 0) : lease;
  const newValue = extra?.keepValue === true ? (before?.value ?? value) : value;
  world.keys.put(key, newValue, markOf(extra?.ttlMs ?? 0, world) || kept, world.revision);
  return wantPrevious ? before : null;
}

export function increment({ key, by, ttlMs }: TxnIncrement, world: World): number {
  const before = requireWritable(key, false, world);
  const text = before === null ? "0" : nameOf(before.value);
  if (!Number.isSafeInteger(Number(text)) || String(Number(text)) !== text) refuse("NOT_A_NUMBER");
  const sum = Number(BigInt(text) + BigInt(by));
  if (!Number.isSafeInteger(sum)) refuse("COUNTER_OVERFLOW");
  world.keys.put(
    key,
    Buffer.from(String(sum)),
    before === null ? markOf(ttlMs, world) : before.lease,
    world.revision,
  );
  return sum;
}

export function isDue(lease: number): boolean {
  return lease >= DUE && lease < 2 * DUE;
}

function markOf(ttlMs: number, { elapsedMs }: World): number {
  return ttlMs === 0 ? 0 : DUE + elapsedMs + ttlMs;
}

function requireWritable(key: Uint8Array, anyKey: boolean, world: World): KeyValue | null {
  world.streamsBefore.demandFree([key]);
  const before = world.keys.get(key);
  if (world.streamsBefore.wereUsed && !anyKey && before === null && parseChunkKey(key) !== null)
    refuse("RESERVED_KEY");
  return before;
}
