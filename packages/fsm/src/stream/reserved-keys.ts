// Only a stream's own commands may write its keys, so that the stream has no gaps and no foreign data (F8).
import { simulator } from "@raftkv/base";
import type { MutationBatch, PlacedPut, Store } from "@raftkv/store";
import { KEY_TAIL_BYTES, chunkKey, hasChunkShape, streamRange } from "./chunk.js";
import type { MachineState } from "../state/machine-state.js";
import { refused, refusedFor } from "../command/result.js";
import type { Refused } from "../command/result.js";
import { APPENDS_PER_LOOK } from "./stream.js";
import type { Stream } from "./stream.js";

/**
 * Returns false if the key is certainly not reserved: a stream's keys have a zero byte after its name. This rules out
 * nearly every put without allocating.
 */
export function mayBeReserved({ keySource, keyFrom, keyTo }: PlacedPut, state: MachineState): boolean {
  if (keyTo - keyFrom > KEY_TAIL_BYTES && keySource[keyTo - KEY_TAIL_BYTES] === 0) return true;
  if (state.streams.size === 0 && state.streams.vacated.isEmpty) return false;
  for (let at = keyFrom; at < keyTo; at++) if (keySource[at] === 0) return true;
  return false;
}

/** Refuses to write or delete a key that belongs to a stream. */
export function refuseStreamKey(key: Uint8Array, state: MachineState): Refused | null {
  const owner = state.streams.ownerOf(key);
  return owner === null ? null : refusedFor("RESERVED_KEY", owner.name);
}

/**
 * Refuses to create an ordinary key that looks like a stream's key: a name, a zero byte and 16 digits. Such a key stays
 * writable if it already exists. The check is off until the cluster creates its first stream, so that programs which
 * predate streams keep working.
 */
export function refuseChunkLikeKey(
  key: Uint8Array,
  keys: Pick<MutationBatch, "peek">,
  state: MachineState,
): Refused | null {
  if (!state.streams.wereUsed || !hasChunkShape(key)) return null;
  return keys.peek(key) === null ? refused("RESERVED_KEY") : null;
}

export function* refuseStreamKeys(
  keys: Iterable<Uint8Array>,
  state: MachineState,
): Generator<void, Refused | null, void> {
  if (state.streams.size === 0) return null;
  for (const key of keys) {
    const refusal = refuseStreamKey(key, state);
    if (refusal !== null) return refusal;
    yield;
  }
  return null;
}

/**
 * Whether a new stream's range holds ordinary keys. No entry may be applied in the meantime. `vacated` names deleted
 * streams whose ranges are known to hold none. A "blank" range has not even tombstones, and `foundBlank` passes that on
 * to the new stream, whose appends can then skip a lookup.
 */
export async function isOccupied(
  name: Uint8Array,
  store: Pick<Store, "isBlank" | "range">,
  state: MachineState,
): Promise<boolean> {
  simulator?.mark("the name of a long stream is reused", state.streams.vacated.has(name));
  if (state.streams.vacated.has(name)) return false;
  if (await store.isBlank(streamRange(name))) {
    state.streams.foundBlank.add(name);
    return false;
  }
  const found = await store.range({ range: streamRange(name), limit: 1, keysOnly: true, isForEntry: true });
  simulator?.mark("ordinary keys keep a stream from being created", found.entries.length > 0);
  return found.entries.length > 0;
}

/** Checks whether the store has no keys beyond the stream's tail. If so, later appends need not look up their key. */
export async function lookAhead(stream: Stream, store: Store): Promise<void> {
  const { name, next } = stream;
  stream.isBlankAhead = await store.isBlank({ ...streamRange(name), start: chunkKey(name, next) });
  simulator?.mark("a recreated stream outgrows its tombstones", stream.isBlankAhead);
  stream.appendsUntilLook = APPENDS_PER_LOOK;
}

/** Returns why a stream cannot be created, or null. `others` counts streams created earlier in the entry. */
export function creationRefusal(
  name: Uint8Array,
  occupied: boolean,
  others: number,
  state: MachineState,
): Refused | null {
  if (occupied) return refusedFor("RESERVED_KEY", name, { occupied: 1 });
  return state.sharing.refuseOneMore("streams", others);
}
