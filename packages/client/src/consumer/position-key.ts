import type { StreamInfo, StreamInfoReply, StreamSeek } from "@raftkv/protocol";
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
   * Sees to it that the key holds a position in the present stream, and gives both. Where there is no stream it gives null, and
   * stores only a new consumer's start: an older position waits for the stream, which may yet be imported.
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

  /** Gives the stored position if it is one in this stream. If it is one in an earlier stream, nothing of this one is consumed. */
  async #within(stream: StreamInfo, stored: Stored): Promise<Position> {
    if (stored.isOriginal && stored.stream !== null)
      return stored.stream === stream.id ? stored : this.#anew(stream, stored);
    const knowsRecord = stored.timestampMs !== null;
    if (knowsRecord && stream.next < stored.next) return atFirst(stream);
    const record = await this.#recordBefore(stream, stored.next);
    // Without the record nothing can be skipped by mistake: what the stream keeps begins at the position or behind it.
    if (record === null) return { ...stored, stream: stream.id };
    if (knowsRecord && !isRecordOf(stored, record)) return atFirst(stream);
    return { ...behind(record, stream.id), fromTimestampMs: stored.fromTimestampMs };
  }

  /** A stream that was imported without its position is a new one too. Its records count again, which must not go unsaid. */
  async #anew(stream: StreamInfo, stored: Stored): Promise<Position> {
    const record = stored.digest === null ? null : await this.#recordBefore(stream, stored.next);
    if (record !== null && isRecordOf(stored, record)) {
      const message = `a consumer begins anew in ${this.#source().shownName}, which is a new one, although it has the record ${record.seq} that was consumed last`;
      process.emitWarning(message, { code: "RAFTKV_NEW_STREAM" });
    }
    return atFirst(stream);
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

/** Whether `record` is the one that was consumed last, for a position that cannot tell by the stream's id. */
function isRecordOf({ digest, kv, timestampMs }: Stored, record: StreamRecord): boolean {
  // An import keeps a record's time, or lowers it to the cluster's own. A later time is that of a later stream.
  if (record.timestampMs > (timestampMs ?? Infinity)) return false;
  if (digest !== null) return digestOf(record) === digest;
  // A position of 0.2.0 has only the time. An earlier one is taken for an import's if the key was written once, as by that import.
  return record.timestampMs === timestampMs || kv.version === 1;
}
