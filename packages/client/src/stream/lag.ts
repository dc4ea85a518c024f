import type { Bytes } from "../base/bytes.js";
import type { StreamContext } from "../reading/stream-context.js";
import type { StreamInfoOptions } from "../model/stream-options.js";
import { parsePosition, resumeOf } from "../consumer/position.js";
import type { StreamReadOptions } from "../reading/read-plan.js";
import type { StreamReading } from "../reading/reading.js";
import type { StreamInfo } from "../reading/stream-info.js";

/** How far a consumer is behind the end of its stream. */
export interface ConsumerLag {
  /** The sequence number of the next record that the consumer will handle. */
  readonly next: number;
  /** The number of records that the consumer has not handled yet. */
  readonly records: number;
  /** The time between the oldest of those records and the newest one. */
  readonly behindMs: number;
}

export async function lagOf(
  stream: {
    info(options: StreamInfoOptions): Promise<StreamInfo | null>;
    read(options: StreamReadOptions): StreamReading;
  },
  context: StreamContext,
  position: Bytes,
  options: StreamInfoOptions,
): Promise<ConsumerLag | null> {
  // The position is read first, so that it cannot be ahead of the stream's end.
  const kv = await context.stm.client.get(position, options);
  const info = await stream.info(options);
  if (kv === null || info === null) return null;
  // A consumer resumes at `{ seq }`, or at `{ timestampMs }` if it starts at a time and has handled no record yet.
  const from = resumeOf(parsePosition(kv), info);
  const caughtUp = { next: info.next, records: 0, behindMs: 0 };
  if ("seq" in from && from.seq >= info.next) return { ...caughtUp, next: from.seq };
  // This reads the oldest unhandled record that is left. It gives the delay, and turns a time into a sequence number.
  for await (const { seq, timestampMs } of stream.read({ ...options, from, limit: 1, skipTrimmed: true })) {
    const next = "seq" in from ? from.seq : seq;
    const behindMs = Math.max(0, info.lastTimestampMs - timestampMs);
    return { next, records: Math.max(0, info.next - next), behindMs };
  }
  // No record was found. If `from` is a number, the unhandled records have all been trimmed, and they still count.
  // If it is a time, no record is that recent, so the consumer has nothing to do.
  return "seq" in from ? { next: from.seq, records: info.next - from.seq, behindMs: 0 } : caughtUp;
}
