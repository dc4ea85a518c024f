// A chunk holds the records of one append, and is keyed by its first sequence number. Finding a chunk by sequence
// number takes one reverse lookup. Finding it by time or byte offset takes a binary search.
import { invariant } from "@raftkv/store";
import type { HeldRevision } from "@raftkv/store";
import { chunkKey, headOf } from "./chunk.js";
import type { ChunkHead, ChunkPosition } from "./chunk.js";

export type ChunkSource = Pick<HeldRevision, "get" | "range">;

/** A stream's first chunk, and the position of its next chunk, at the revision that is being read. */
export interface ChunkSpan {
  readonly name: Uint8Array;
  readonly head: ChunkPosition;
  readonly tail: ChunkPosition;
}

/** Returns the chunk that contains `seq`, clamped to the stream's head and tail. */
export async function chunkHolding(
  source: ChunkSource,
  { name, head, tail }: ChunkSpan,
  seq: number,
): Promise<ChunkPosition> {
  if (seq >= tail.seq) return tail;
  return seq <= head.seq ? head : lookBack(source, name, head.seq, seq);
}

/** Returns the first chunk that satisfies `holds`, or the tail. Every chunk after a match must also match. */
export async function firstChunkWhere(
  source: ChunkSource,
  { name, head, tail }: ChunkSpan,
  holds: (chunk: ChunkPosition) => boolean,
): Promise<ChunkPosition> {
  if (holds(head)) return head;
  let low = head.seq;
  let high = tail;
  while (low < high.seq) {
    const chunk = await lookBack(source, name, low, low + Math.floor((high.seq - low) / 2));
    if (holds(chunk)) high = chunk;
    else low = chunk.seq + chunk.count;
  }
  return high;
}

/** Returns the chunk that contains `seq`. A chunk must start at `from`, with `from <= seq`. */
async function lookBack(
  source: ChunkSource,
  name: Uint8Array,
  from: number,
  seq: number,
): Promise<ChunkHead> {
  const end = chunkKey(name, seq);
  const exact = source.get(end);
  if (exact !== null) return headOf(exact);
  const { entries } = await source.range({
    range: { start: chunkKey(name, from), end },
    order: "descending",
    limit: 1,
  });
  const [before] = entries;
  invariant(before !== undefined, "the chunks of a stream have no gaps (F7)");
  return headOf(before);
}
