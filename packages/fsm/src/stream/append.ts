import type { TxnAppend, TxnPut } from "@raftkv/protocol/model";
import type { MutationBatch } from "@raftkv/store";
import { compareBytes } from "@raftkv/base";
import { nameOf } from "../bytes/bytes.js";
import { HEAD_BYTES, KEY_TAIL_BYTES, chunkKey, countRecords, writeChunk, writeChunkKey } from "./chunk.js";
import type { ChunkHead, ChunkPosition } from "./chunk.js";
import type { MachineState } from "../state/machine-state.js";
import { creationRefusal } from "./reserved-keys.js";
import { refusedFor } from "../command/result.js";
import type { Appended, CommandResult, Refused } from "../command/result.js";
import { startOf } from "./stream.js";
import type { Stream } from "./stream.js";
import { NO_FENCE } from "../command/stream-codec.js";
import type { Streams } from "./streams.js";

/** A reusable buffer for the key and value that an append writes. The store copies both immediately. */
let scratch = new Uint8Array(64 * 1024);

/** Executes a standalone append to an existing stream, the most common entry after a put. */
export function evaluateAppend(
  append: TxnAppend,
  stream: Stream,
  batch: MutationBatch,
  { sharing: { prefixes }, streams }: MachineState,
): CommandResult {
  const refusal = appendRefusal(append, stream, stream.next);
  if (refusal !== null) return refusal;
  const { name, records } = append;
  const head = headAt(stream.tail, append);
  const bytes = name.length + KEY_TAIL_BYTES + HEAD_BYTES + records.length;
  if (bytes > scratch.length) scratch = new Uint8Array(2 * bytes);
  const keyTo = writeChunkKey(scratch, name, head.seq);
  writeChunk(scratch, keyTo, head, records);
  const overQuota =
    prefixes.size === 0
      ? null
      : prefixes.refusePut(scratch.subarray(0, keyTo), scratch.subarray(keyTo, bytes), batch);
  if (overQuota !== null) return overQuota;
  const put = {
    keySource: scratch,
    keyFrom: 0,
    keyTo,
    valueSource: scratch,
    valueFrom: keyTo,
    valueTo: bytes,
  };
  // `putNew` skips the lookup of the key's previous version. That is safe if no keys are stored beyond the tail
  // (`isBlankAhead`). Otherwise `appendsUntilLook` counts down to the next check of whether such keys are gone.
  const revision = stream.isBlankAhead ? batch.putNew(put) : batch.putPlaced(put, 0);
  if (!stream.isBlankAhead) stream.appendsUntilLook -= 1;
  advance(stream, head.timestampMs, positionAfter(head, records), streams);
  return { kind: "append", revision, first: head.seq, next: stream.next, timestampMs: head.timestampMs };
}

interface StagedStream {
  readonly name: Uint8Array;
  /** Null if the transaction creates the stream. */
  readonly stream: Stream | null;
  /** The timestamp of the first chunk that the transaction appends. */
  readonly timestampMs: number;
  tail: ChunkPosition;
}

/** Buffers a transaction's appends. Streams change only once the whole transaction is known to succeed (F7). */
export class StagedAppends {
  readonly #state: MachineState;
  readonly #staged = new Map<string, StagedStream>();
  #createdCount = 0;

  constructor(state: MachineState) {
    this.#state = state;
  }

  /** The names of the streams that the transaction creates. */
  get created(): Uint8Array[] {
    return [...this.#staged.values()].filter(({ stream }) => stream === null).map(({ name }) => name);
  }

  /**
   * Returns the put that stores the records, and the client's result. `occupied` is true if the stream is new and its
   * range already holds ordinary keys.
   */
  stage(
    append: TxnAppend,
    occupied: boolean,
  ): { readonly put: TxnPut; readonly appended: Appended } | Refused {
    const { name, records } = append;
    const stream = this.#state.streams.find(name);
    const earlierAppends = this.#staged.get(nameOf(name));
    const position = earlierAppends?.tail ?? stream?.tail ?? startOf(0);
    const isNew = stream === null && earlierAppends === undefined;
    const refusal =
      (isNew ? creationRefusal(name, occupied, this.#createdCount, this.#state) : null) ??
      appendRefusal(append, stream, position.seq);
    if (refusal !== null) return refusal;
    if (isNew) this.#createdCount += 1;
    const head = headAt(position, append);
    const { seq, timestampMs } = head;
    const tail = positionAfter(head, records);
    if (earlierAppends === undefined) this.#staged.set(nameOf(name), { name, stream, timestampMs, tail });
    else earlierAppends.tail = tail;
    const value = new Uint8Array(HEAD_BYTES + records.length);
    writeChunk(value, 0, head, records);
    return {
      put: { kind: "put", key: chunkKey(name, seq), value, lease: 0, wantPrevious: false },
      appended: { first: seq, next: tail.seq, timestampMs },
    };
  }

  /** Must be called in the event-loop turn in which the chunks take effect. */
  commit(): void {
    const { sharing, streams } = this.#state;
    for (const { name, stream, timestampMs, tail } of this.#staged.values())
      advance(stream ?? streams.create(name, 0, sharing.holder), timestampMs, tail, streams);
  }
}

function appendRefusal(
  { name, fence, matchSeq }: TxnAppend,
  stream: Stream | null,
  next: number,
): Refused | null {
  if (stream?.isDeleting === true) return refusedFor("STREAM_DELETING", name);
  if (stream !== null && isFencedOff(fence, stream))
    return refusedFor("APPEND_CONDITION", name, { next, fenced: 1 }, stream.fence);
  if (matchSeq === null || matchSeq === next) return null;
  return refusedFor("APPEND_CONDITION", name, { next, matchSeq }, stream?.fence ?? NO_FENCE);
}

function isFencedOff(token: Uint8Array, { fence, settings }: Stream): boolean {
  if (fence.length === 0) return false;
  return token.length === 0 ? settings.requireFence : compareBytes(token, fence) !== 0;
}

/** Builds the new chunk's header. Its timestamp is never below the previous chunk's, even if a clock goes back. */
function headAt({ seq, offset, ordinal, timestampMs }: ChunkPosition, append: TxnAppend): ChunkHead {
  const count = countRecords(append.records);
  return { seq, offset, ordinal, timestampMs: Math.max(timestampMs, append.timestampMs ?? 0), count };
}

function positionAfter(
  { seq, offset, ordinal, timestampMs, count }: ChunkHead,
  records: Uint8Array,
): ChunkPosition {
  return { seq: seq + count, offset: offset + records.length, ordinal: ordinal + 1, timestampMs };
}

/** Moves the stream's tail past newly appended chunks. `timestampMs` is the timestamp of the first new chunk. */
function advance(stream: Stream, timestampMs: number, tail: ChunkPosition, streams: Streams): void {
  streams.changing(stream);
  if (stream.isEmpty) stream.head = { ...stream.tail, timestampMs };
  streams.appended += tail.seq - stream.next;
  stream.tail = tail;
}
