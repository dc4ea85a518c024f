import type { StreamChange, StreamInfo, StreamSettings, TxnAppend } from "@raftkv/protocol";
import { chunkKey, chunkRange, measureRecords } from "@raftkv/protocol";
import { contains, nameOf } from "./keys.js";
import type { ModelKeys } from "./keys.js";
import { refuse } from "./refusal.js";

interface ModelChunk {
  readonly seq: number;
  readonly count: number;
  readonly timestampMs: number;
  readonly bytes: number;
}

interface ModelStream {
  readonly id: number;
  readonly version: number;
  readonly settings: StreamSettings;
  readonly fence: Uint8Array;
  readonly first: number;
  readonly next: number;
  /** All that were ever appended, trimmed ones too. */
  readonly chunks: readonly ModelChunk[];
  readonly emptySinceMs: number;
}

/** Where a command on streams takes effect. */
export interface StreamWorld {
  readonly keys: ModelKeys;
  /** The keys before the entry. */
  readonly before: ModelKeys;
  readonly revision: number;
  readonly streamsMax: number;
}

const NO_SETTINGS = { keepMs: 0, keepBytes: 0, keepRecords: 0, deleteEmptyMs: 0, requireFence: false };

/** Streams that are so short that every trim deletes its chunks at once. */
export class ModelStreams {
  #streams = new Map<string, ModelStream>();
  #counter = 0;

  copy(): ModelStreams {
    const copy = new ModelStreams();
    copy.#streams = new Map(this.#streams);
    copy.#counter = this.#counter;
    return copy;
  }

  versionOf(name: Uint8Array): number {
    return this.#streams.get(nameOf(name))?.version ?? 0;
  }

  /** By ascending name. */
  all(): StreamInfo[] {
    return [...this.#streams]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, stream]) => infoOf(Buffer.from(name, "latin1"), stream));
  }

  get wereUsed(): boolean {
    return this.#counter > 0;
  }

  /** Refuses if one of the keys is a stream's; the stream that was created first is named. */
  demandFree(keys: readonly Uint8Array[]): void {
    for (const text of this.#streams.keys()) {
      const name = Buffer.from(text, "latin1");
      if (keys.some((key) => contains(chunkRange(name), key))) refuse("RESERVED_KEY", {}, name);
    }
  }

  append(
    { name, records, matchSeq, fence, timestampMs: asked }: TxnAppend,
    world: StreamWorld,
  ): { first: number; next: number; timestampMs: number } {
    const stream = this.#streams.get(nameOf(name)) ?? this.#create(name, 0, 0, world);
    const { next: first, chunks } = stream;
    const isRight =
      fence.length === 0 ? !stream.settings.requireFence : nameOf(fence) === nameOf(stream.fence);
    if (stream.fence.length > 0 && !isRight)
      refuse("APPEND_CONDITION", { next: first, fenced: 1 }, name, stream.fence);
    if (matchSeq !== null && matchSeq !== first)
      refuse("APPEND_CONDITION", { next: first, matchSeq }, name, stream.fence);
    const count = measureRecords(records)?.count ?? 0;
    const timestampMs = Math.max(asked ?? 0, chunks.at(-1)?.timestampMs ?? 0);
    const head = Buffer.alloc(23, 1);
    head.writeUInt32LE(count, 1);
    head.writeUIntLE(timestampMs, 5, 6);
    head.writeUIntLE(bytesOf(chunks), 11, 6);
    head.writeUIntLE(chunks.length, 17, 6);
    world.keys.put(chunkKey(name, first), Buffer.concat([head, records]), 0, world.revision);
    const chunk = { seq: first, count, timestampMs, bytes: records.length };
    this.#streams.set(nameOf(name), { ...stream, next: first + count, chunks: [...chunks, chunk] });
    return { first, next: first + count, timestampMs };
  }

  change(
    name: Uint8Array,
    change: StreamChange,
    nowMs: number,
    world: StreamWorld,
  ): { existed: boolean; stream: StreamInfo | null } {
    const text = nameOf(name);
    const found = this.#streams.get(text);
    if (change.kind === "create") {
      if (found !== undefined && change.ifExists === "refuse") refuse("STREAM_EXISTS", {}, name);
      const stream = found ?? this.#create(name, change.startSeq, nowMs, world);
      this.#streams.set(text, {
        ...stream,
        settings: { ...stream.settings, ...change.settings },
        version: ++this.#counter,
      });
    } else if (change.kind === "fence")
      this.#streams.set(text, { ...(found ?? this.#create(name, 0, nowMs, world)), fence: change.fence });
    else if (change.kind === "trim")
      this.#trim(name, found ?? refuse("STREAM_NOT_FOUND", {}, name), change.seq, nowMs, world.keys);
    else if (found !== undefined) {
      this.#trim(name, found, Infinity, nowMs, world.keys);
      this.#streams.delete(text);
    }
    const after = this.#streams.get(text);
    return { existed: found !== undefined, stream: after === undefined ? null : infoOf(name, after) };
  }

  /** Returns how many chunks it deleted. */
  upkeep(
    { name, version, seq, nowMs }: { name: Uint8Array; version: number; seq: number; nowMs: number },
    keys: ModelKeys,
  ): number {
    const stream = this.#streams.get(nameOf(name));
    if (stream === undefined) return 0;
    const { deleteEmptyMs } = stream.settings;
    if (deleteEmptyMs === 0 || stream.first < stream.next || nowMs < stream.emptySinceMs + deleteEmptyMs)
      return version === stream.version ? this.#trim(name, stream, seq, nowMs, keys) : 0;
    this.#streams.delete(nameOf(name));
    return 0;
  }

  #trim(name: Uint8Array, stream: ModelStream, seq: number, nowMs: number, keys: ModelKeys): number {
    const first = Math.min(seq, stream.next);
    if (first <= stream.first) return 0;
    this.#streams.set(nameOf(name), { ...stream, first, emptySinceMs: nowMs });
    return stream.chunks.filter(
      (chunk) => chunk.seq + chunk.count <= first && keys.delete(chunkKey(name, chunk.seq)),
    ).length;
  }

  #create(
    name: Uint8Array,
    startSeq: number,
    nowMs: number,
    { before, streamsMax }: StreamWorld,
  ): ModelStream {
    if (before.in(chunkRange(name)).length > 0) refuse("RESERVED_KEY", { occupied: 1 }, name);
    if (this.#streams.size >= streamsMax) refuse("TOO_LARGE", { streamsMax });
    const id = ++this.#counter;
    return {
      id,
      version: id,
      settings: NO_SETTINGS,
      fence: Buffer.alloc(0),
      first: startSeq,
      next: startSeq,
      chunks: [],
      emptySinceMs: nowMs,
    };
  }
}

function infoOf(name: Uint8Array, { id, settings, fence, first, next, chunks }: ModelStream): StreamInfo {
  const kept = chunks.filter(({ seq, count }) => seq + count > first);
  const times = {
    firstTimestampMs: kept[0]?.timestampMs ?? 0,
    lastTimestampMs: chunks.at(-1)?.timestampMs ?? 0,
  };
  return { name, fence, ...settings, id, first, next, bytes: bytesOf(kept), ...times };
}

function bytesOf(chunks: readonly ModelChunk[]): number {
  return chunks.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** With its bytes as text, whatever kind of bytes they are. */
export function plainStream(stream: Pick<StreamInfo, "name" | "fence">): unknown {
  return { ...stream, name: nameOf(stream.name), fence: nameOf(stream.fence) };
}
