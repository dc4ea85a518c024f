import type { RecordHeaders, StreamInfo, StreamRecord } from "@raftkv/client";
import type { SourceStream } from "./export-source.js";
import { badLine, bytesIn, countIn, field } from "./line-fields.js";
import type { Fields } from "./line-fields.js";

// A stream is exported as one line, followed by one line per record.
//
//   {"stream":"orders","first":5,"keepMs":604800000,"fence":"writer-2"}
//   {"seq":5,"timestampMs":1767225600000,"headers":{"type":"paid"},"body":"order 7"}

const LIMITS = ["keepMs", "keepBytes", "keepRecords", "deleteEmptyMs"] as const;
export const STREAM_FIELDS = ["stream", "streamBase64", "first", ...LIMITS, "requireFence", "fence"];
export const RECORD_FIELDS = ["seq", "timestampMs", "headers", "body", "bodyBase64"];

export interface StreamLine {
  readonly kind: "stream";
  readonly name: Buffer;
  readonly first: number;
  /** The settings that differ from their defaults. */
  readonly settings: Partial<Pick<StreamInfo, (typeof LIMITS)[number] | "requireFence">>;
  readonly fence: string | null;
}

export interface RecordLine {
  readonly kind: "record";
  readonly seq: number;
  readonly timestampMs: number;
  readonly headers: RecordHeaders;
  readonly body: Buffer;
}

export function streamLine(info: SourceStream, first: number): string {
  const set = [...LIMITS, "requireFence", "fence"] as const;
  const settings = Object.fromEntries(set.filter((name) => info[name]).map((name) => [name, info[name]]));
  return `${JSON.stringify({ ...field("stream", info.name), first, ...settings })}\n`;
}

export function recordLine({ body, headers, seq, timestampMs }: StreamRecord): string {
  const given = Object.keys(headers).length === 0 ? {} : { headers };
  return `${JSON.stringify({ seq, timestampMs, ...given, ...field("body", body) })}\n`;
}

/** Parses a stream or record line, or returns null for any other line. @throws {CliError} BAD_INPUT. */
export function parseStreamLine(fields: Fields, number: number): StreamLine | RecordLine | null {
  if (fields["stream"] !== undefined || fields["streamBase64"] !== undefined) return streamIn(fields, number);
  if (fields["seq"] === undefined) return null;
  const seq = countIn(fields, "seq", number);
  const timestampMs = countIn(fields, "timestampMs", number);
  if (seq === null || timestampMs === null)
    throw badLine(number, "must have numbers in `seq` and `timestampMs`");
  const headers = fields["headers"] ?? {};
  const isObject = typeof headers === "object" && !Array.isArray(headers);
  if (!isObject || Object.values(headers).some((value) => typeof value !== "string"))
    throw badLine(number, "has `headers` that are not an object of strings");
  return {
    kind: "record",
    seq,
    timestampMs,
    headers: headers as RecordHeaders,
    body: bytesIn(fields, "body", number),
  };
}

function streamIn(fields: Fields, number: number): StreamLine {
  const name = bytesIn(fields, "stream", number);
  if (name.length === 0 || name.includes(0))
    throw badLine(number, "has a stream whose name is empty, or has a zero byte");
  const { fence = null, requireFence = null } = fields;
  if (fence !== null && typeof fence !== "string")
    throw badLine(number, "has a fence that is not a string: write it in double quotes");
  if (requireFence !== null && typeof requireFence !== "boolean")
    throw badLine(number, "must have true or false, without quotes, in `requireFence`");
  const limits = LIMITS.map((limit) => [limit, countIn(fields, limit, number)] as const);
  const settings = Object.fromEntries(
    [...limits, ["requireFence", requireFence] as const].filter(([, value]) => value),
  );
  return {
    kind: "stream",
    name,
    first: countIn(fields, "first", number) ?? 0,
    settings,
    fence: fence || null,
  };
}
