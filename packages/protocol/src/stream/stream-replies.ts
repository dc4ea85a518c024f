import type { StreamInfo } from "../model.js";
import { Op } from "../op.js";
import type { WireReply } from "../op.js";
import type { Appended, Reply } from "../reply/reply.js";
import { boolean, bytes, count, list, tuple } from "../wire/values.js";

/** The numeric fields of a stream in wire order. They follow name, fence and requireFence. */
const NUMBERS = [
  "id",
  "first",
  "next",
  "bytes",
  "firstTimestampMs",
  "lastTimestampMs",
  "keepMs",
  "keepBytes",
  "keepRecords",
  "deleteEmptyMs",
] as const satisfies readonly (keyof StreamInfo)[];

export function appendReply(requestId: number, revision: number, appended: Appended): WireReply {
  return [requestId, Op.append, revision, appended.first, appended.next, appended.timestampMs];
}

export function streamChangeReply(
  requestId: number,
  revision: number,
  { existed, stream }: { readonly existed: boolean; readonly stream: StreamInfo | null },
): WireReply {
  return [requestId, Op.streamChange, revision, existed, stream === null ? null : infoToWire(stream)];
}

export function streamInfoReply(
  requestId: number,
  revision: number,
  { stream, chunk }: { readonly stream: StreamInfo | null; readonly chunk: number },
): WireReply {
  return [requestId, Op.streamInfo, revision, chunk, stream === null ? null : infoToWire(stream)];
}

export function streamListReply(
  requestId: number,
  revision: number,
  { more, streams }: { readonly more: boolean; readonly streams: readonly StreamInfo[] },
): WireReply {
  return [requestId, Op.streamList, revision, more, streams.map(infoToWire)];
}

export function appendedFromWire(fields: readonly unknown[], at: number): Appended {
  return {
    first: count(fields[at], "the first number"),
    next: count(fields[at + 1], "the next number"),
    timestampMs: count(fields[at + 2], "the timestamp"),
  };
}

/** @throws {ProtocolError} */
export function streamReplyFromWire(
  requestId: number,
  op: typeof Op.streamChange | typeof Op.streamInfo | typeof Op.streamList,
  fields: readonly unknown[],
): Reply {
  tuple(fields, 5, "a reply about streams");
  const revision = count(fields[2], "the revision");
  if (op === Op.streamList) {
    const streams = list(fields[4], "the streams").map(infoFromWire);
    return { requestId, op, revision, more: boolean(fields[3], "whether there is more"), streams };
  }
  const stream = fields[4] === null ? null : infoFromWire(fields[4]);
  return op === Op.streamInfo
    ? { requestId, op, revision, stream, chunk: count(fields[3], "the chunk") }
    : { requestId, op, revision, stream, existed: boolean(fields[3], "whether it existed") };
}

function infoToWire(info: StreamInfo): unknown[] {
  return [info.name, info.fence, info.requireFence, ...NUMBERS.map((name) => info[name])];
}

function infoFromWire(value: unknown): StreamInfo {
  const fields = tuple(value, 3 + NUMBERS.length, "a stream");
  const numbers = NUMBERS.map((name, at) => [name, count(fields[3 + at], `a stream's ${name}`)]);
  return {
    name: bytes(fields[0], "a stream's name"),
    fence: bytes(fields[1], "a stream's fence"),
    requireFence: boolean(fields[2], "requireFence"),
    ...(Object.fromEntries(numbers) as Record<(typeof NUMBERS)[number], number>),
  };
}
