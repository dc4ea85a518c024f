import { RaftKvError, decodeChunk, encodeRecords, parseChunkKey } from "@raftkv/protocol";
import type { StreamRecordBytes } from "@raftkv/protocol";
import { isBytes, toBytes } from "../bytes.js";
import type { Bytes } from "../bytes.js";
import { asBuffer, textOrBase64 } from "../key-value-forms.js";
import { OptionNames } from "../options/option-names.js";
import { toCount } from "../options/options.js";

export type RecordHeaders = Readonly<Record<string, string>>;

/** A record that is to be appended. */
export interface NewRecord {
  readonly body: Bytes;
  readonly headers?: RecordHeaders;
  /** The record's own time. It is capped at the cluster's time, and raised to that of the record before. */
  readonly timestampMs?: number;
}

/** A record as `stream read --json` prints it. A body that is not UTF-8 is null, and stands in `bodyBase64`. */
export interface StreamRecordJson {
  readonly seq: number;
  readonly timestampMs: number;
  readonly headers: RecordHeaders;
  readonly body: string | null;
  readonly bodyBase64: string | null;
}

/** A record of a stream. The followers of one client share it, so it must not be changed. */
export class StreamRecord {
  readonly seq: number;
  readonly timestampMs: number;
  readonly headers: RecordHeaders;
  /** It shares its buffer with the records that were appended with it. */
  readonly body: Uint8Array;

  constructor(seq: number, timestampMs: number, headers: RecordHeaders, body: Uint8Array) {
    this.seq = seq;
    this.timestampMs = timestampMs;
    this.headers = headers;
    this.body = body;
  }

  /** The body read as UTF-8; bytes that are none become U+FFFD. */
  text(): string {
    return textOf(this.body);
  }

  toJSON(): StreamRecordJson {
    const [body, bodyBase64] = textOrBase64(this.body);
    return { seq: this.seq, timestampMs: this.timestampMs, headers: this.headers, body, bodyBase64 };
  }
}

/** Encoded records that become one chunk. A chunk has one timestamp. */
export interface Part {
  readonly bytes: Uint8Array;
  readonly count: number;
  /** The number of headers of the record that has most. */
  readonly headers: number;
  readonly timestampMs: number | null;
}

const NO_HEADERS: RecordHeaders = Object.freeze({});
const NO_PAIRS: StreamRecordBytes["headers"] = [];
/** A record that was read may be appended to another stream as it is. */
const RECORD_FIELDS = new OptionNames<NewRecord>(
  { body: true, headers: true, timestampMs: true },
  { ignores: ["seq"] },
);

/**
 * Checks and encodes records. A new part begins wherever their own timestamp changes, so nearly always there is one.
 * @throws {RaftKvError} INVALID_ARGUMENT.
 */
export function toParts(records: readonly NewRecord[]): [Part, ...Part[]] {
  if (!Array.isArray(records) || records.length === 0)
    throw invalid("an append takes an array of at least one record, as in [{ body }]");
  const parts: Part[] = [];
  let run: StreamRecordBytes[] = [];
  let headers = 0;
  let timestampMs: number | null = null;
  for (const record of records as readonly NewRecord[]) {
    const checked = toRecordBytes(record);
    const own = record.timestampMs === undefined ? null : toCount("timestampMs", record.timestampMs, 0);
    if (own !== timestampMs && run.length > 0) {
      parts.push({ bytes: encodeRecords(run), count: run.length, headers, timestampMs });
      run = [];
      headers = 0;
    }
    timestampMs = own;
    headers = Math.max(headers, checked.headers.length);
    run.push(checked);
  }
  parts.push({ bytes: encodeRecords(run), count: run.length, headers, timestampMs });
  return parts as [Part, ...Part[]];
}

function toRecordBytes(record: NewRecord): StreamRecordBytes {
  if (typeof record !== "object" || record === null || isBytes(record))
    throw invalid("a record is an object, as in { body }");
  RECORD_FIELDS.check("append", record);
  const { body, headers } = record;
  return { body: toBytes("body", body), headers: headers === undefined ? NO_PAIRS : toPairs(headers) };
}

function toPairs(headers: RecordHeaders): StreamRecordBytes["headers"] {
  // A Map or an array has no fields that are headers, and they would be lost without a word.
  if (typeof headers !== "object" || headers === null || Symbol.iterator in headers)
    throw invalid('headers are an object of strings, as in { type: "paid" }');
  return Object.entries(headers).map(([name, value]) => {
    if (typeof value !== "string")
      throw invalid(`the header "${name}" is ${typeof value}: a string is wanted`);
    return [toBytes("header", name), toBytes("header", value)];
  });
}

/** Decodes the chunk whose first record has the number `seq`. @throws {ProtocolError} the value is no chunk. */
export function recordsOf(seq: number, value: Uint8Array): StreamRecord[] {
  const { records, timestampMs } = decodeChunk(value);
  return records.map(
    ({ body, headers }, at) => new StreamRecord(seq + at, timestampMs, headersOf(headers), body),
  );
}

function headersOf(pairs: StreamRecordBytes["headers"]): RecordHeaders {
  if (pairs.length === 0) return NO_HEADERS;
  return Object.fromEntries(pairs.map(([name, value]) => [textOf(name), textOf(value)]));
}

/** Gives the name of the stream of which a key would be a chunk, or null if the key has another shape. */
export function streamOfKey(key: Bytes): Uint8Array | null {
  return parseChunkKey(toBytes("key", key))?.name ?? null;
}

/** Gives the records in a key that a range or a watch has shown, or null if it is an ordinary key. */
export function recordsOfKey(kv: { readonly key: Bytes; readonly value: Uint8Array }): StreamRecord[] | null {
  const parsed = parseChunkKey(toBytes("key", kv.key));
  if (parsed === null) return null;
  try {
    return recordsOf(parsed.seq, kv.value);
  } catch {
    // Keys from before there were streams may have this shape by chance.
    return null;
  }
}

function textOf(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("utf8");
}

function invalid(message: string): RaftKvError {
  return new RaftKvError("INVALID_ARGUMENT", message);
}
