// Stream changes other than appends. Each is planned while no other entry is applied, then takes effect atomically. A
// stream's records are stored in chunks, one key per append. One entry deletes only a limited number of chunks, and the
// leader proposes `streamUpkeep` entries to delete the rest.
import { simulator, tunable } from "@raftkv/base";
import type { StreamChange } from "@raftkv/protocol/model";
import type { Store } from "@raftkv/store";
import { chunkKey, seqOf, streamRange } from "./chunk.js";
import type { ChunkPosition } from "./chunk.js";
import type { Command, StreamUpkeep } from "../command/command.js";
import type { MachineState } from "../state/machine-state.js";
import { creationRefusal, isOccupied } from "./reserved-keys.js";
import { refusedFor } from "../command/result.js";
import type { CommandResult, Refused } from "../command/result.js";
import { wrongRoute } from "../state/catalog-change.js";
import { chunkHolding } from "./seek.js";
import type { ChunkSource } from "./seek.js";
import type { Stream } from "./stream.js";
import type { Streams } from "./streams.js";

/** Deleting a stream removes at most this many chunks at once. The name stays reserved until all chunks are gone. */
const DELETE_CHUNKS_MAX = tunable(10_000, [1, 3]);
/** The most chunks that a trim or upkeep removes at once. The limit is low because later entries have to wait. */
const TRIM_CHUNKS_MAX = tunable(1_000, [1, 3], "trimmed chunks per entry");

type ChangeCommand = Extract<Command, { readonly kind: "streamChange" }>;
export type StreamCommand = ChangeCommand | StreamUpkeep;

/** Planning changes nothing. The caller deletes the chunks in `keys`, and then calls `conclude`. */
export interface StreamPlan {
  readonly keys: readonly Uint8Array[];
  /** Updates the stream. `revision` is the store's revision after the deletions. */
  readonly conclude: (revision: number) => CommandResult;
}

export async function planStreamCommand(
  command: StreamCommand,
  store: Store,
  state: MachineState,
): Promise<StreamPlan> {
  const stream = state.streams.find(command.name);
  if (command.kind === "streamUpkeep") return planUpkeep(command, stream, store, state.streams);
  const { name, change, nowMs } = command;
  const routeRefusal = state.ownsAllKeys ? null : wrongRoute(state.catalog, state.groupId, streamRange(name));
  if (routeRefusal !== null) return refusalPlan(routeRefusal);
  if (change.kind === "create" || change.kind === "fence") {
    const refusal = await refuseCreateOrFence(name, change, stream, store, state);
    if (refusal !== null) return refusalPlan(refusal);
    return {
      keys: [],
      conclude: (revision) => changeResult(revision, stream !== null, createOrFence(command, change, state)),
    };
  }
  if (stream === null || stream.isDeleting) {
    if (change.kind === "trim") return refusalPlan(refusedFor("STREAM_NOT_FOUND", name));
    return { keys: [], conclude: (revision) => changeResult(revision, false, null) };
  }
  const deletes = change.kind === "delete";
  const target = { seq: deletes ? stream.tail.seq : change.seq, nowMs, deletes };
  const trim = await planTrim(stream, target, deletes ? DELETE_CHUNKS_MAX : TRIM_CHUNKS_MAX, store);
  const conclude = (revision: number): CommandResult => {
    trim.execute(state.streams);
    return changeResult(revision, true, deletes ? null : stream);
  };
  return { keys: trim.keys, conclude };
}

async function planUpkeep(
  { version, seq, nowMs }: StreamUpkeep,
  stream: Stream | null,
  store: Store,
  streams: Streams,
): Promise<StreamPlan> {
  if (stream === null) return { keys: [], conclude: () => ({ kind: "upkeep", deleted: 0 }) };
  // If the settings have changed since the leader computed `seq`, trimming to 0 hides no further record.
  const target = { seq: version === stream.version ? seq : 0, nowMs, deletes: stream.isAbandoned(nowMs) };
  simulator?.mark("an abandoned stream is deleted", target.deletes);
  simulator?.mark("a stream's limits change under a trim", version !== stream.version);
  const { keys, execute } = await planTrim(stream, target, TRIM_CHUNKS_MAX, store);
  const conclude = (): CommandResult => {
    execute(streams);
    return { kind: "upkeep", deleted: keys.length };
  };
  return { keys, conclude };
}

type CreateOrFence = Extract<StreamChange, { readonly kind: "create" | "fence" }>;

async function refuseCreateOrFence(
  name: Uint8Array,
  change: CreateOrFence,
  stream: Stream | null,
  store: Store,
  state: MachineState,
): Promise<Refused | null> {
  if (stream === null) return creationRefusal(name, await isOccupied(name, store, state), 0, state);
  simulator?.mark("a stream is created while it is deleted", stream.isDeleting);
  if (stream.isDeleting) return refusedFor("STREAM_DELETING", name);
  return change.kind === "create" && change.ifExists === "refuse" ? refusedFor("STREAM_EXISTS", name) : null;
}

function createOrFence(
  { name, nowMs }: ChangeCommand,
  change: CreateOrFence,
  { sharing, streams }: MachineState,
): Stream {
  let stream = streams.find(name);
  if (stream === null) {
    stream = streams.create(name, change.kind === "create" ? change.startSeq : 0, sharing.holder);
    stream.emptySinceMs = nowMs;
  }
  streams.changing(stream);
  if (change.kind === "fence") stream.fence = Uint8Array.from(change.fence);
  else {
    stream.settings = { ...stream.settings, ...change.settings };
    stream.version = streams.nextVersion();
  }
  return stream;
}

interface Trim {
  readonly keys: readonly Uint8Array[];
  readonly execute: (streams: Streams) => void;
}

/**
 * Hides all records below `seq` at once, and deletes up to `chunksMax` of their chunks, oldest first. With `deletes`,
 * the stream itself goes with its last chunk. A stream's `head` is the chunk that has its first visible record, and its
 * `tail` is the position of the next append.
 */
async function planTrim(
  stream: Stream,
  { seq, nowMs, deletes }: { readonly seq: number; readonly nowMs: number; readonly deletes: boolean },
  chunksMax: number,
  store: Store,
): Promise<Trim> {
  const first = Math.max(stream.first, Math.min(seq, stream.tail.seq));
  const source: ChunkSource = {
    get: (key) => store.get(key),
    range: (query) => store.range({ ...query, isForEntry: true }),
  };
  const head = first === stream.first ? stream.head : await chunkHolding(source, stream, first);
  const keys = await chunksBelow(stream, head, chunksMax, store);
  const execute = (streams: Streams): void => {
    streams.changing(stream);
    if (first > stream.first && first === stream.tail.seq) stream.emptySinceMs = nowMs;
    stream.first = first;
    stream.head = head;
    stream.swept += keys.length;
    const last = keys.at(-1);
    if (last !== undefined) stream.sweptSeq = seqOf(last) + 1;
    simulator?.mark("a trim takes several entries", stream.chunksWaiting > 0);
    simulator?.mark("a stream is deleted in several entries", stream.isDeleting);
    if (deletes) stream.isDeleting = true;
    if (stream.isDeleting && stream.chunksWaiting === 0) streams.remove(stream);
  };
  return { keys, execute };
}

/** Returns the keys of up to `limit` chunks before `head` that are not deleted ("swept") yet. */
async function chunksBelow(
  stream: Stream,
  head: ChunkPosition,
  limit: number,
  store: Store,
): Promise<Uint8Array[]> {
  if (head.ordinal === stream.swept) return [];
  const range = { start: chunkKey(stream.name, stream.sweptSeq), end: chunkKey(stream.name, head.seq) };
  const { entries } = await store.rangeForEntry({ range, limit, keysOnly: true });
  return [...entries.keys()];
}

function refusalPlan(refusal: Refused): StreamPlan {
  return { keys: [], conclude: () => refusal };
}

function changeResult(revision: number, existed: boolean, stream: Stream | null): CommandResult {
  return { kind: "streamChange", revision, existed, stream: stream?.info ?? null };
}
