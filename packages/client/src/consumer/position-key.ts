import { RaftKvError } from "@raftkv/protocol";
import type { StreamInfo, StreamInfoReply, StreamSeek } from "@raftkv/protocol";
import { delay } from "@raftkv/protocol/timers";
import type { KeyValue } from "../key-value.js";
import { compare, put } from "../operations.js";
import type { RequestOptions } from "../options/options.js";
import { ChunkSource } from "../stream/chunk-source.js";
import type { ReadPlan } from "../stream/read-plan.js";
import { StreamReading } from "../stream/reading.js";
import type { StreamRecord } from "../stream/records.js";
import type { StreamContext } from "../stream/stream-context.js";
import { behind, digestOf, isSame, parsePosition, textOf } from "./position.js";
import type { Position, Stored } from "./position.js";

const NOWHERE: Position = { next: 0, timestampMs: null, digest: null, stream: null, fromTimestampMs: null };
/** A stream that may be under import is looked at this often. After so many looks without a new record, it is taken as it is. */
const IMPORT = { lookMs: 250, looks: 20 };

/** The key of a consumer's position, and what it means for the stream that has the name now (C12). */
export class PositionKey {
  readonly key: Uint8Array;
  readonly options: RequestOptions;
  readonly #context: StreamContext;
  readonly #name: Uint8Array;
  /** The consumer's plan, made for single looks at the stream. */
  readonly #plan: ReadPlan;

  constructor(context: StreamContext, name: Uint8Array, key: Uint8Array, plan: ReadPlan) {
    this.key = key;
    this.options = { timeoutMs: plan.timeoutMs, ...(plan.signal === null ? {} : { signal: plan.signal }) };
    this.#context = context;
    this.#name = name;
    this.#plan = { ...plan, follow: false, linearizable: true };
  }

  /** @throws {RaftKvError} NOT_A_NUMBER; as `get`. */
  async read(): Promise<Stored | null> {
    const kv = await this.#context.stm.client.get(this.key, this.options);
    return kv === null ? null : parsePosition(kv);
  }

  /** Resolves with false if the key is not `old` any more. */
  async write(position: Position, worker: number, old: KeyValue | null): Promise<boolean> {
    const { succeeded } = await this.#context.stm.client
      .txn()
      .if(compare(this.key).modRevision.equals(old?.modRevision ?? 0))
      .then(put(this.key, textOf(position, worker, old)))
      .commit(this.options);
    return succeeded;
  }

  /**
   * Sees to it that the key holds a position in the present stream, and gives both. It gives null where there is no stream, or
   * an empty one that ends before the position. An older position is left as it is then, since its records may yet be imported.
   * @throws {RaftKvError} NOT_A_NUMBER; STREAM_TRIMMED: the record of `from` is gone.
   */
  async settle(): Promise<{ readonly position: Position; readonly stream: StreamInfo } | null> {
    for (;;) {
      const stored = await this.read();
      if (stored === null) {
        await this.write(await this.#start(), 0, null);
        continue;
      }
      const { stream } = await this.#peek(null);
      if (stream === null) return null;
      if (mayBeUnderImport(stream, stored)) {
        if (stream.first === stream.next) return null;
        if (await this.#awaitImport(stream, stored)) continue;
      }
      const position = await this.#within(stream, stored);
      if (stored.isOriginal && isSame(position, stored)) return { position, stream };
      await this.write(position, 0, stored.kv);
    }
  }

  /** Turns `from` into a position, so that a start such as `{ last: 0 }` does not move on with the tail. */
  async #start(): Promise<Position> {
    const { by, at } = this.#plan.from ?? { by: "first", at: 0 };
    const { chunk, stream } = await this.#peek(by === "timestampMs" ? { by: "time", at } : null);
    if (by === "seq") {
      if (stream === null) return { ...NOWHERE, next: at };
      this.#source().demandKept(at, stream.first, this.#plan.endSeq);
      return this.#at(stream, at);
    }
    if (stream === null) return { ...NOWHERE, fromTimestampMs: by === "timestampMs" ? at : 0 };
    if (by === "timestampMs" && chunk >= stream.next)
      return { ...(await this.#at(stream, stream.next)), fromTimestampMs: at };
    const next = { first: 0, last: stream.next - at, timestampMs: chunk }[by];
    return next > stream.first ? this.#at(stream, next) : atFirst(stream);
  }

  /** Resolves with true as soon as the stream can be judged, and with false if it has stopped growing before the position. */
  async #awaitImport(found: StreamInfo, stored: Stored): Promise<boolean> {
    const why = `which may be under import: it ends before the position ${stored.next}`;
    this.#warn(`a consumer waits for ${this.#source().shownName}, ${why}`);
    for (let { next } = found, looks = 0; looks < IMPORT.looks;) {
      await delay(IMPORT.lookMs, {});
      const { stream } = await this.#peek(null);
      if (stream?.id !== found.id || !mayBeUnderImport(stream, stored)) return true;
      looks = stream.next === next ? looks + 1 : 0;
      ({ next } = stream);
    }
    return false;
  }

  /** Gives the stored position if it is one in this stream. If it is one in an earlier stream, nothing of this one is consumed. */
  async #within(stream: StreamInfo, stored: Stored): Promise<Position> {
    const namesStream = stored.isOriginal && stored.stream !== null;
    if (namesStream && stored.stream === stream.id) return stored;
    const knowsRecord = stored.timestampMs !== null;
    if (namesStream && !knowsRecord) return atFirst(stream);
    if (knowsRecord && stream.next < stored.next) return this.#anew(stream, stored, stream.lastTimestampMs);
    const record = await this.#recordBefore(stream, stored.next);
    // Without the record nothing can be skipped by mistake: what the stream keeps begins at the position or behind it.
    if (record === null) return namesStream ? atFirst(stream) : { ...stored, stream: stream.id };
    if (knowsRecord && !(await this.#isLastConsumed(record, stored)))
      return this.#anew(stream, stored, record.timestampMs);
    return { ...behind(record, stream.id), fromTimestampMs: stored.fromTimestampMs };
  }

  /** Whether `record` is the one that was consumed last, where the stream's id cannot tell. */
  async #isLastConsumed(record: StreamRecord, stored: Stored): Promise<boolean> {
    const { digest, isOriginal, kv, timestampMs } = stored;
    if (digest !== null && digestOf(record) !== digest) return false;
    if (record.timestampMs === timestampMs) return true;
    // Only an import into another cluster, whose clock is behind, lowers a record's time. It brings the position along.
    if (isOriginal || isLater(record.timestampMs, stored)) return false;
    return digest !== null || this.#isImported(kv);
  }

  /** A consumer of 0.2.0 never writes a position twice. So a key that has never changed, or was put again, is an import's. */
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

  /** A time behind the position's proves that the stream is a new one. Otherwise its records may count again, so it warns. */
  #anew(stream: StreamInfo, stored: Stored, timestampMs: number): Position {
    if (!isLater(timestampMs, stored)) {
      const why = `it does not recognise the record before its position ${stored.next}`;
      this.#warn(`a consumer begins anew in ${this.#source().shownName}: ${why}`);
    }
    return atFirst(stream);
  }

  #warn(message: string): void {
    process.emitWarning(message, { code: "RAFTKV_NEW_STREAM" });
  }

  async #at(stream: StreamInfo, next: number): Promise<Position> {
    const record = await this.#recordBefore(stream, next);
    return record === null ? { ...NOWHERE, next, stream: stream.id } : behind(record, stream.id);
  }

  async #recordBefore(stream: StreamInfo, next: number): Promise<StreamRecord | null> {
    if (next <= stream.first || next > stream.next) return null;
    const from = { by: "seq", at: next - 1 } as const;
    const plan = { ...this.#plan, id: stream.id, from, endSeq: next, endMs: Infinity, skipTrimmed: true };
    for await (const record of new StreamReading(this.#context, this.#name, plan)) return record;
    return null;
  }

  #peek(seek: StreamSeek | null): Promise<StreamInfoReply> {
    return this.#source().peek(seek);
  }

  #source(): ChunkSource {
    return new ChunkSource(this.#context, this.#name, this.#plan, this.#plan.signal ?? this.#context.closed);
  }
}

function atFirst({ first, id }: StreamInfo): Position {
  return { ...NOWHERE, next: first, stream: id, fromTimestampMs: 0 };
}

/** An import keeps a record's time or lowers it, so a later time than the position's is that of a later stream. */
function isLater(timestampMs: number, stored: Stored): boolean {
  return timestampMs > (stored.timestampMs ?? Infinity);
}

/** Whether the stream may be a copy of the position's, in which the consumed records are still to come. */
function mayBeUnderImport(stream: StreamInfo, stored: Stored): boolean {
  if (stored.timestampMs === null || (stored.isOriginal && stored.stream === stream.id)) return false;
  return stream.next < stored.next && !isLater(stream.lastTimestampMs, stored);
}
