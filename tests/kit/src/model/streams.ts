import type { StreamChange, StreamInfo, StreamSettings, TxnAppend } from "@raftkv/protocol";
import { chunkKey, chunkRange, decodeChunk, measureRecords } from "@raftkv/protocol";
import { contains, nameOf } from "./keys.js";
import type { ModelKeys } from "./keys.js";
import { refuse } from "./refusal.js";
import type { Owners } from "./sharing.js";

interface ModelChunk {
  readonly seq: number;
  readonly count: number;
  readonly timestampMs: number;
  readonly bytes: number;
  readonly value: Uint8Array;
}

export interface ModelRecord {
  readonly seq: number;
  readonly timestampMs: number;
  readonly body: Uint8Array;
}

export interface ModelStream {
  readonly owner: string | null;
  readonly id: number;
  readonly version: number;
  readonly settings: StreamSettings;
  readonly fence: Uint8Array;
  readonly first: number;
  readonly next: number;
  /** All that were ever appended, trimmed ones too. */
  readonly chunks: readonly ModelChunk[];
  /** The number of chunks whose keys have been deleted. */
  readonly swept: number;
  readonly emptySinceMs: number;
  readonly isDeleting: boolean;
}

/** Where a command on streams takes effect. */
export interface StreamWorld {
  readonly keys: ModelKeys;
  /** The keys before the entry. */
  readonly before: ModelKeys;
  readonly revision: number;
  readonly owner: string | null;
  /** Refuses if there is no room for one more stream beside these. */
  readonly demandOneMore: (owners: Owners) => void;
  readonly chunksMax: number;
}

const NO_SETTINGS = { keepMs: 0, keepBytes: 0, keepRecords: 0, deleteEmptyMs: 0, requireFence: false };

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

  /** Also finds a stream that is being deleted. */
  find(name: Uint8Array): ModelStream | null {
    return this.#streams.get(nameOf(name)) ?? null;
  }

  /** By ascending name. */
  all(): StreamInfo[] {
    return [...this.#streams]
      .filter(([, { isDeleting }]) => !isDeleting)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, stream]) => infoOf(Buffer.from(name, "latin1"), stream));
  }

  get owners(): Owners {
    return [...this.#streams.values()].map(({ owner }) => owner);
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

  owns(key: Uint8Array): boolean {
    return [...this.#streams.keys()].some((name) => contains(chunkRange(Buffer.from(name, "latin1")), key));
  }

  append(
    { name, records, matchSeq, fence, timestampMs: asked }: TxnAppend,
    world: StreamWorld,
  ): { first: number; next: number; timestampMs: number } {
    const stream = this.#streams.get(nameOf(name)) ?? this.#create(name, 0, 0, world);
    if (stream.isDeleting) refuse("STREAM_DELETING", {}, name);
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
    const value = Buffer.concat([head, records]);
    world.keys.put(chunkKey(name, first), value, 0, world.revision);
    const chunk = { seq: first, count, timestampMs, bytes: records.length, value };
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
    if (found?.isDeleting === true) {
      if (change.kind === "delete") return { existed: false, stream: null };
      refuse(change.kind === "trim" ? "STREAM_NOT_FOUND" : "STREAM_DELETING", {}, name);
    }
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
      this.#trim(name, found ?? refuse("STREAM_NOT_FOUND", {}, name), change.seq, nowMs, world);
    else if (found !== undefined) this.#trim(name, { ...found, isDeleting: true }, Infinity, nowMs, world);
    const after = change.kind === "delete" ? undefined : this.#streams.get(text);
    return { existed: found !== undefined, stream: after === undefined ? null : infoOf(name, after) };
  }

  /** Returns how many chunks it deleted. */
  upkeep(
    { name, version, seq, nowMs }: { name: Uint8Array; version: number; seq: number; nowMs: number },
    world: StreamWorld,
  ): number {
    const stream = this.find(name);
    if (stream === null) return 0;
    const { deleteEmptyMs } = stream.settings;
    const isAbandoned =
      deleteEmptyMs > 0 && stream.first === stream.next && nowMs >= stream.emptySinceMs + deleteEmptyMs;
    const kept = isAbandoned ? { ...stream, isDeleting: true } : stream;
    return this.#trim(name, kept, version === stream.version ? seq : 0, nowMs, world);
  }

  #trim(name: Uint8Array, stream: ModelStream, seq: number, nowMs: number, world: StreamWorld): number {
    const { chunks, isDeleting } = stream;
    const first = Math.max(stream.first, Math.min(seq, stream.next));
    const waiting = chunks.slice(stream.swept).filter((chunk) => chunk.seq + chunk.count <= first);
    const deleted = waiting.slice(0, world.chunksMax);
    for (const chunk of deleted) world.keys.delete(chunkKey(name, chunk.seq));
    const swept = stream.swept + deleted.length;
    const emptySinceMs = first > stream.first ? nowMs : stream.emptySinceMs;
    if (isDeleting && swept === chunks.length) this.#streams.delete(nameOf(name));
    else this.#streams.set(nameOf(name), { ...stream, first, swept, emptySinceMs });
    return deleted.length;
  }

  #create(
    name: Uint8Array,
    startSeq: number,
    nowMs: number,
    { before, demandOneMore, owner }: StreamWorld,
  ): ModelStream {
    if (before.in(chunkRange(name)).length > 0) refuse("RESERVED_KEY", { occupied: 1 }, name);
    demandOneMore(this.owners);
    const id = ++this.#counter;
    return {
      id,
      owner,
      version: id,
      settings: NO_SETTINGS,
      fence: Buffer.alloc(0),
      first: startSeq,
      next: startSeq,
      chunks: [],
      swept: 0,
      emptySinceMs: nowMs,
      isDeleting: false,
    };
  }
}

export function infoOf(
  name: Uint8Array,
  { id, settings, fence, first, next, chunks }: ModelStream,
): StreamInfo {
  const kept = chunks.filter(({ seq, count }) => seq + count > first);
  const times = {
    firstTimestampMs: kept[0]?.timestampMs ?? 0,
    lastTimestampMs: chunks.at(-1)?.timestampMs ?? 0,
  };
  return { name, fence, ...settings, id, first, next, bytes: bytesOf(kept), ...times };
}

/** Returns every record that was ever appended to the stream, including the trimmed ones. */
export function recordsOf({ chunks }: ModelStream): ModelRecord[] {
  return chunks.flatMap(({ seq, timestampMs, value }) =>
    decodeChunk(value).records.map(({ body }, at) => ({ seq: seq + at, timestampMs, body })),
  );
}

/** Returns the first sequence number that the stream's limits keep at the time `nowMs`. */
export function trimPointOf({ chunks, first, next, settings }: ModelStream, nowMs: number): number {
  const { keepBytes, keepMs, keepRecords } = settings;
  let point = Math.max(first, keepRecords === 0 ? 0 : next - keepRecords);
  let bytesLeft = bytesOf(chunks);
  for (const { bytes, count, seq, timestampMs } of chunks) {
    const isTooOld = keepMs > 0 && timestampMs < nowMs - keepMs;
    const isTooMuch = keepBytes > 0 && bytesLeft > keepBytes && seq + count < next;
    if (isTooOld || isTooMuch) point = Math.max(point, seq + count);
    bytesLeft -= bytes;
  }
  return point;
}

function bytesOf(chunks: readonly ModelChunk[]): number {
  return chunks.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** With its bytes as text, whatever kind of bytes they are. */
export function plainStream(stream: Pick<StreamInfo, "name" | "fence">): unknown {
  return { ...stream, name: nameOf(stream.name), fence: nameOf(stream.fence) };
}
