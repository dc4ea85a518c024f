// The requests of streams, in both directions. The `…Request` functions encode them for a client. The `want…` functions
// validate and decode their fields on a node.
import { measureRecords } from "./chunk.js";
import { FENCE_BYTES_MAX, STREAM_NAME_BYTES_MAX } from "../limits.js";
import type { Limits } from "../limits.js";
import type { StreamChange, StreamSeek, StreamSettings, TxnAppend } from "../model.js";
import { Op } from "../op.js";
import type { WireRequest } from "../op.js";
import type { StreamListRequest } from "../request/request.js";
import { RequestFault, wantArray, wantBoolean, wantCount, wantTuple } from "../request/request-fault.js";
import { describe } from "../wire/values.js";

const CHANGES = { create: 1, fence: 2, trim: 3, delete: 4 } as const;
const LIMIT_SETTINGS = ["keepMs", "keepBytes", "keepRecords", "deleteEmptyMs"] as const;
/** The highest sequence number at which a stream may start. It leaves room for later numbers to stay below 2^53. */
const START_SEQ_MAX = 2 ** 52;

/** @param predecessor the id of the session's write that must be applied first, or 0. */
export function appendRequest(
  id: number,
  deadlineMs: number,
  { name, records, matchSeq, fence, timestampMs }: Omit<TxnAppend, "kind">,
  predecessor = 0,
): WireRequest {
  const token = fence.length === 0 ? null : fence;
  return [id, Op.append, deadlineMs, name, records, matchSeq, token, timestampMs, predecessor];
}

export function appendToWire({ name, records, matchSeq, fence, timestampMs }: TxnAppend): unknown[] {
  return [Op.append, name, records, matchSeq, fence.length === 0 ? null : fence, timestampMs];
}

export function streamChangeRequest(
  id: number,
  deadlineMs: number,
  name: Uint8Array,
  change: StreamChange,
): WireRequest {
  return [id, Op.streamChange, deadlineMs, name, [CHANGES[change.kind], ...changeFields(change)]];
}

function changeFields(change: StreamChange): unknown[] {
  switch (change.kind) {
    case "create": {
      const { settings, ifExists, startSeq } = change;
      const limits = LIMIT_SETTINGS.map((name) => settings[name] ?? null);
      return [ifExists === "refuse", startSeq, ...limits, settings.requireFence ?? null];
    }
    case "fence":
      return [change.fence];
    case "trim":
      return [change.seq];
    case "delete":
      return [];
  }
}

export function streamInfoRequest(
  id: number,
  deadlineMs: number,
  name: Uint8Array,
  linearizable: boolean,
  seek: StreamSeek | null = null,
): WireRequest {
  const by = seek?.by === "time" ? 1 : 0;
  return [id, Op.streamInfo, deadlineMs, name, linearizable ? 0 : 1, by, seek?.at ?? 0];
}

export function streamListRequest(
  id: number,
  deadlineMs: number,
  { prefix, after, limit, linearizable }: Omit<StreamListRequest, "requestId" | "op" | "deadlineMs">,
): WireRequest {
  return [id, Op.streamList, deadlineMs, prefix, after, limit, linearizable ? 0 : 1];
}

const NO_FENCE = Buffer.alloc(0);

/** Decodes an append. This is the only place where a node validates its records. @throws {RequestFault} */
export function wantAppend(fields: readonly unknown[], at: number, limits: Limits): TxnAppend {
  const matchSeq = fields[at + 2];
  const fence = fields[at + 3];
  const timestampMs = fields[at + 4];
  return {
    kind: "append",
    name: wantStreamName(fields[at]),
    records: wantRecords(fields[at + 1], limits),
    matchSeq: matchSeq === null ? null : wantCount(matchSeq, "matchSeq"),
    fence: fence === null ? NO_FENCE : wantShort(fence, "the fence", FENCE_BYTES_MAX),
    timestampMs: timestampMs === null ? null : wantCount(timestampMs, "the timestamp"),
  };
}

function wantRecords(value: unknown, limits: Limits): Buffer {
  if (!Buffer.isBuffer(value))
    throw new RequestFault(`the records are ${describe(value)}: bytes are expected`);
  const maximum = limits.append;
  if (value.length > maximum.bytes) throw tooMany(value.length, "bytes", maximum.bytes, "append-bytes");
  const measure = measureRecords(value);
  if (measure === null) throw new RequestFault("the last record of the append is cut short");
  if (measure.count === 0) throw new RequestFault("the append has no record");
  if (measure.count > maximum.records)
    throw tooMany(measure.count, "records", maximum.records, "append-records");
  if (measure.headers > maximum.headers)
    throw tooMany(measure.headers, "headers in one record", maximum.headers, "record-headers");
  return value;
}

function tooMany(amount: number, what: string, limit: number, numeric: string): RequestFault {
  const message = `the append has ${amount} ${what}, the cluster takes ${limit} (--max-${numeric})`;
  return new RequestFault(message, { limit });
}

/** @throws {RequestFault} */
export function wantStreamName(value: unknown): Buffer {
  const name = wantShort(value, "the stream's name", STREAM_NAME_BYTES_MAX);
  let isName = name.length > 0;
  for (let at = 0; at < name.length; at += 1) if (name[at] === 0) isName = false;
  if (!isName) throw new RequestFault("a stream's name must not be empty or contain a zero byte");
  return name;
}

/** @throws {RequestFault} */
function wantShort(value: unknown, name: string, limit: number): Buffer {
  if (!Buffer.isBuffer(value)) throw new RequestFault(`${name} is ${describe(value)}: bytes are expected`);
  if (value.length <= limit) return value;
  throw new RequestFault(`${name} has ${value.length} bytes, the cluster takes ${limit}`, { limit });
}

/** @throws {RequestFault} */
export function wantStreamChange(value: unknown): StreamChange {
  const fields = wantArray(value, "the fields of a stream's change");
  switch (fields[0]) {
    case CHANGES.create: {
      wantTuple(fields, 8, "a stream's creation");
      const settings: { -readonly [Name in keyof StreamSettings]?: StreamSettings[Name] } = {};
      for (const [at, name] of LIMIT_SETTINGS.entries())
        if (fields[3 + at] !== null) settings[name] = wantCount(fields[3 + at], name);
      if (fields[7] !== null) settings.requireFence = wantBoolean(fields[7], "requireFence");
      const ifExists = wantBoolean(fields[1], "whether the stream must be new") ? "refuse" : "update";
      const startSeq = wantCount(fields[2], "the first number", START_SEQ_MAX);
      return { kind: "create", settings, ifExists, startSeq };
    }
    case CHANGES.fence:
      wantTuple(fields, 2, "a stream's fencing");
      return { kind: "fence", fence: wantShort(fields[1], "the fence", FENCE_BYTES_MAX) };
    case CHANGES.trim:
      wantTuple(fields, 2, "a stream's trimming");
      return { kind: "trim", seq: wantCount(fields[1], "the first number to keep") };
    case CHANGES.delete:
      wantTuple(fields, 1, "a stream's deletion");
      return { kind: "delete" };
    default:
      throw new RequestFault(`a stream's change is ${describe(fields[0])}: 1 to 4 are known`);
  }
}
