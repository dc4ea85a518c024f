import { simulator } from "@raftkv/base";
import { RaftKvError } from "@raftkv/protocol";
import type { StreamInfo, StreamInfoReply, StreamSeek } from "@raftkv/protocol";
import { delay } from "@raftkv/base/timers";
import { invalid } from "../base/invalid.js";
import { patiently } from "../base/passing.js";
import type { KeyValue } from "../model/key-value.js";
import { compare, put } from "../model/operations.js";
import type { RequestOptions } from "../options/options.js";
import { ChunkSource } from "../reading/chunk-source.js";
import type { ReadPlan } from "../reading/read-plan.js";
import { StreamReading } from "../reading/reading.js";
import type { StreamRecord } from "../model/records.js";
import type { StreamContext } from "../reading/stream-context.js";
import { listStreams } from "../reading/stream-info.js";
import { positionAfter, digestOf, isSame, parsePosition, textOf } from "./position.js";
import type { Position, StoredPosition } from "./position.js";

const EMPTY_POSITION: Position = {
  next: 0,
  timestampMs: null,
  digest: null,
  stream: null,
  fromTimestampMs: null,
};
/** Stored in place of a worker's id while no copy of the consumer is active. */
const NO_WORKER = 0;
/** While an import may be running, the stream is polled until this many polls in a row see no growth. */
const IMPORT_IDLE_POLLS = 20;
const IMPORT_POLL_MS = 250;

/**
 * Reads and writes the key that stores a consumer's position in a stream (C12). A stream has the records
 * [`first`, `next`), and a position's `next` is the first record that the consumer has not handled.
 *
 * The position may belong to another stream of the same name: the stream may have been recreated, or `raftkv import`
 * may have copied the stream and the key from another cluster. An import writes the key before the records, keeps their
 * sequence numbers, and may lower their timestamps but never raises them. A position has two means to recognize its
 * stream, and either may be missing:
 * - `stream`, the stream's id. It counts only if the position `isOriginal`, which means that a consumer, and not an
 *   import or a user, wrote this very version of the key.
 * - `timestampMs` and `digest`, which describe the last consumed record.
 */
export class PositionKey {
  readonly key: Uint8Array;
  readonly options: RequestOptions;
  readonly #context: StreamContext;
  readonly #name: Uint8Array;
  /** The consumer's read plan, adapted for one-off linearizable reads. */
  readonly #plan: ReadPlan;

  constructor(context: StreamContext, name: Uint8Array, key: Uint8Array, plan: ReadPlan) {
    this.key = key;
    const signal = plan.follow ? patiently(plan.signal ?? new AbortController().signal) : plan.signal;
    this.options = { timeoutMs: plan.timeoutMs, ...(signal === null ? {} : { signal }) };
    this.#context = context;
    this.#name = name;
    this.#plan = { ...plan, signal, follow: false, linearizable: true };
  }

  async read(): Promise<StoredPosition | null> {
    const kv = await this.#context.stm.client.get(this.key, this.options);
    return kv === null ? null : parsePosition(kv);
  }

  /** Writes the position. Returns false if the key has changed since `previousKv` was read. */
  async write(position: Position, worker: number, previousKv: KeyValue | null): Promise<boolean> {
    const { succeeded } = await this.#context.stm.client
      .txn()
      .if(compare(this.key).modRevision.equals(previousKv?.modRevision ?? 0))
      .then(put(this.key, textOf(position, worker, previousKv)))
      .commit(this.options);
    return succeeded;
  }

  /**
   * Reads the stored position, adjusts it if the stream has been replaced, and returns it with the stream. Returns null
   * if the stream is missing, or if it is empty and ends before the position. An import may then be about to restore
   * the records, so the stored position is left unchanged.
   * @throws {RaftKvError} NOT_A_NUMBER; INVALID_ARGUMENT; STREAM_TRIMMED if the record at `from` has been trimmed.
   */
  async settle(): Promise<{ readonly position: Position; readonly stream: StreamInfo } | null> {
    // After each write the key is read again, since another copy of the consumer may have written first.
    for (;;) {
      const stored = await this.read();
      if (stored === null) {
        await this.write(await this.#initialPosition(), NO_WORKER, null);
        continue;
      }
      const { stream } = await this.#peek(null);
      if (stream === null) return null;
      if (stored.isOriginal && stored.stream !== stream.id) await this.#refuseOtherStream(stored.stream);
      if (mayBeUnderImport(stream, stored)) {
        if (stream.first === stream.next) return null;
        if (await this.#awaitImport(stream, stored)) continue;
      }
      const position = await this.#resolveIn(stream, stored);
      if (stored.isOriginal && isSame(position, stored)) return { position, stream };
      await this.write(position, NO_WORKER, stored.kv);
    }
  }

  /** Two streams would each take the other's position for that of a deleted stream, and start over again and again. */
  async #refuseOtherStream(id: number | null): Promise<void> {
    if (id === null) return;
    for await (const other of listStreams(this.#context, { prefix: "" }, this.options))
      if (other.id === id)
        throw invalid(
          `the position's key belongs to the stream "${String(other.name)}": use a key for each stream`,
        );
  }

  /** Turns the `from` option into a fixed position, so that `{ last: 0 }` does not move as the stream grows. */
  async #initialPosition(): Promise<Position> {
    const { by, at } = this.#plan.from ?? { by: "first", at: 0 };
    // For a time, `chunk` is the sequence number at which the records from that time on begin.
    const { chunk, stream } = await this.#peek(by === "timestampMs" ? { by: "time", at } : null);
    if (by === "seq") {
      if (stream === null) return { ...EMPTY_POSITION, next: at };
      this.#source().checkNotTrimmed(at, stream.first, this.#plan.endSeq);
      return this.#positionAt(stream, at);
    }
    if (stream === null) return { ...EMPTY_POSITION, fromTimestampMs: by === "timestampMs" ? at : 0 };
    // No record is that recent yet, so the time stays in the position.
    if (by === "timestampMs" && chunk >= stream.next)
      return { ...(await this.#positionAt(stream, stream.next)), fromTimestampMs: at };
    // Here `at` is a number of records for "last", and a start at or before `first` means the first record.
    const next = { first: 0, last: stream.next - at, timestampMs: chunk }[by];
    return next > stream.first ? this.#positionAt(stream, next) : atFirst(stream);
  }

  /** Waits for a suspected import to finish. Returns false if the stream stops growing short of the position. */
  async #awaitImport(streamAtStart: StreamInfo, stored: StoredPosition): Promise<boolean> {
    const why = `which may be an unfinished import: it ends before the position ${stored.next}`;
    this.#warn(`a consumer waits for ${this.#source().shownName}, ${why}`);
    let lastNext = streamAtStart.next;
    let pollsWithoutGrowth = 0;
    while (pollsWithoutGrowth < IMPORT_IDLE_POLLS) {
      await delay(IMPORT_POLL_MS, {});
      const { stream } = await this.#peek(null);
      if (stream?.id !== streamAtStart.id || !mayBeUnderImport(stream, stored)) return true;
      pollsWithoutGrowth = stream.next === lastNext ? pollsWithoutGrowth + 1 : 0;
      lastNext = stream.next;
    }
    return false;
  }

  /** Returns the stored position if it belongs to this stream, and otherwise the start of this stream. */
  async #resolveIn(stream: StreamInfo, stored: StoredPosition): Promise<Position> {
    const hasStreamId = stored.isOriginal && stored.stream !== null;
    if (hasStreamId && stored.stream === stream.id) return stored;
    // The id is another stream's, or says nothing. Only the last consumed record can still confirm the position.
    const hasLastRecord = stored.timestampMs !== null;
    if (hasStreamId && !hasLastRecord) return atFirst(stream);
    const endsBeforePosition = stream.next < stored.next;
    if (hasLastRecord && endsBeforePosition) return this.#restart(stream, stored, stream.lastTimestampMs);
    const record = await this.#recordBefore(stream, stored.next);
    // If that record has been trimmed, there is nothing to compare. The stream then starts at or after the position, so
    // no record is skipped, whether the consumer restarts or keeps its position.
    if (record === null) return hasStreamId ? atFirst(stream) : { ...stored, stream: stream.id };
    if (hasLastRecord && !(await this.#isLastConsumed(record, stored)))
      return this.#restart(stream, stored, record.timestampMs);
    return { ...positionAfter(record, stream.id), fromTimestampMs: stored.fromTimestampMs };
  }

  /** Returns whether `record` is the last consumed record, judging by its digest and timestamp. */
  async #isLastConsumed(record: StreamRecord, stored: StoredPosition): Promise<boolean> {
    const { digest, isOriginal, kv, timestampMs } = stored;
    if (digest !== null && digestOf(record) !== digest) return false;
    if (record.timestampMs === timestampMs) return true;
    // The timestamps differ, so this is the same record only if an import changed its timestamp. An import is ruled out
    // if a consumer wrote the position (`isOriginal`), because an import would have replaced the position too. It is
    // also ruled out if the record's timestamp is the later of the two, because an import only ever lowers timestamps.
    if (isOriginal || isLater(record.timestampMs, stored)) return false;
    return digest !== null || this.#isImported(kv);
  }

  /**
   * Guesses whether a position came from an import. This is needed for positions from release 0.2.0, which have no
   * digest. An import either creates the key (`kv.version` is 1) or overwrites it with the same value. A consumer never
   * writes the same value twice, so an equal value at an earlier revision indicates an import.
   */
  async #isImported(kv: KeyValue): Promise<boolean> {
    if (kv.version === 1) return true;
    for (const revision of [kv.modRevision - 1, kv.createRevision]) {
      try {
        const earlier = await this.#context.stm.client.get(this.key, { ...this.options, revision });
        if (earlier?.text() === kv.text()) return true;
      } catch (error) {
        if (!(error instanceof RaftKvError && error.code === "COMPACTED")) throw error;
      }
    }
    return false;
  }

  /**
   * Returns the position of the stream's first record. A `timestampMs` later than the stored position's proves that the
   * stream is a new one. Without that proof the records may have been handled before, so a warning is emitted.
   */
  #restart(stream: StreamInfo, stored: StoredPosition, timestampMs: number): Position {
    simulator?.mark("a consumer finds a new stream");
    if (!isLater(timestampMs, stored)) {
      const why = `it does not recognise the record before its position ${stored.next}`;
      this.#warn(`a consumer restarts at the first record of ${this.#source().shownName}: ${why}`);
    }
    return atFirst(stream);
  }

  #warn(message: string): void {
    process.emitWarning(message, { code: "RAFTKV_NEW_STREAM" });
  }

  async #positionAt(stream: StreamInfo, next: number): Promise<Position> {
    const record = await this.#recordBefore(stream, next);
    return record === null
      ? { ...EMPTY_POSITION, next, stream: stream.id }
      : positionAfter(record, stream.id);
  }

  /** Returns the record `next` - 1, or null if the stream does not have it. */
  async #recordBefore(stream: StreamInfo, next: number): Promise<StreamRecord | null> {
    if (next <= stream.first || next > stream.next) return null;
    const from = { by: "seq", at: next - 1 } as const;
    const plan = { ...this.#plan, id: stream.id, from, endSeq: next, endMs: Infinity, skipTrimmed: true };
    for await (const record of new StreamReading(this.#context, this.#name, plan)) return record;
    return null;
  }

  /** Reads the stream's state, which is null if it is missing, and with `seek` also looks up a place in it. */
  #peek(seek: StreamSeek | null): Promise<StreamInfoReply> {
    return this.#source().peek(seek);
  }

  #source(): ChunkSource {
    return new ChunkSource(this.#context, this.#name, this.#plan, this.#plan.signal ?? this.#context.closed);
  }
}

/** A `fromTimestampMs` of 0 selects whichever record is the first when the consumer reads, even after a trim. */
function atFirst({ first, id }: StreamInfo): Position {
  return { ...EMPTY_POSITION, next: first, stream: id, fromTimestampMs: 0 };
}

/** An import never raises a timestamp, so a timestamp after the position's must come from a newer stream. */
function isLater(timestampMs: number, stored: StoredPosition): boolean {
  return timestampMs > (stored.timestampMs ?? Infinity);
}

/** Returns whether the stream may be a partial import that does not contain all consumed records yet. */
function mayBeUnderImport(stream: StreamInfo, stored: StoredPosition): boolean {
  if (stored.timestampMs === null || (stored.isOriginal && stored.stream === stream.id)) return false;
  return stream.next < stored.next && !isLater(stream.lastTimestampMs, stored);
}
