import { createHash } from "node:crypto";
import { CHUNK_KEY_BYTES, decodeChunk, encodeRecords, parseChunkKey } from "@raftkv/protocol";
import type { StreamRecordBytes } from "@raftkv/protocol";
import { toText } from "./key-value.js";
import { invalid } from "../base/invalid.js";
import { isBytes, toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { textOrBase64 } from "../base/key-value-forms.js";
import { OptionNames } from "../options/option-names.js";
import { toCount } from "../options/options.js";

/** The names and values of a record's headers. By default a cluster allows 256 for each record. */
export type RecordHeaders = Readonly<Record<string, string>>;

/** A record to append. */
export interface NewRecord {
  /** The record's content. A string is stored as UTF-8. */
  readonly body: Bytes;
  /** Texts that are stored with the body, such as its type. */
  readonly headers?: RecordHeaders | undefined;
  /** An explicit timestamp. It is clamped between the previous record's timestamp and the cluster's time. */
  readonly timestampMs?: number | undefined;
}

/** A record as printed by `stream read --json`. If the body is not UTF-8, `body` is null and `bodyBase64` is set. */
export interface StreamRecordJson {
  /** The record's sequence number. */
  readonly seq: number;
  /** The record's Unix time. */
  readonly timestampMs: number;
  /** The record's headers. */
  readonly headers: RecordHeaders;
  /** The body as text, or null if it is not UTF-8. */
  readonly body: string | null;
  /** The body in base64 if it is not UTF-8, and otherwise null. */
  readonly bodyBase64: string | null;
}

/** A record that was read from a stream. Do not modify it: readers that follow the same stream get the same object. */
export class StreamRecord {
  /** The record's position in its stream. The numbers are consecutive. */
  readonly seq: number;
  /** The record's Unix time, which never decreases within a stream. */
  readonly timestampMs: number;
  /** The headers that the record was appended with. */
  readonly headers: RecordHeaders;
  /** The body. It shares its buffer with the other records of the same append. */
  readonly body: Uint8Array;
  /** The revision and the whole key of the record's chunk. */
  readonly #origin: readonly Bytes[];

  /** Creates a record, for example to test a consumer's handler. `origin` only makes `id` unique. */
  constructor(
    seq: number,
    timestampMs: number,
    headers: RecordHeaders,
    body: Uint8Array,
    origin: readonly Bytes[] = [],
  ) {
    this.seq = seq;
    this.timestampMs = timestampMs;
    this.headers = headers;
    this.body = body;
    this.#origin = origin;
  }

  /** An idempotency key. No other record has it, not even after a restore, which repeats `seq`. */
  get id(): string {
    const hash = createHash("sha256").update(`${this.timestampMs} `);
    for (const part of this.#origin) hash.update(part);
    return `${this.seq}-${hash.digest("hex").slice(0, 24)}`;
  }

  /** Decodes the body as UTF-8. Invalid bytes become U+FFFD. */
  text(): string {
    return toText(this.body);
  }

  /** Returns the form that `JSON.stringify` prints. */
  toJSON(): StreamRecordJson {
    const [body, bodyBase64] = textOrBase64(this.body);
    return { seq: this.seq, timestampMs: this.timestampMs, headers: this.headers, body, bodyBase64 };
  }
}

/** Encoded records that share a timestamp and are stored as one chunk. */
export interface Part {
  readonly bytes: Uint8Array;
  readonly count: number;
  /** The largest number of headers in any one record. */
  readonly headers: number;
  readonly timestampMs: number | null;
}

/** An entry from a range or a watch, which may hold a batch of a stream's records. */
export type Chunk = { readonly key: Bytes; readonly value: Uint8Array; readonly modRevision?: number };

const NO_HEADERS: RecordHeaders = Object.freeze({});
const NO_PAIRS: StreamRecordBytes["headers"] = [];
/** `seq` is ignored so that a record that was read can be appended to another stream unchanged. */
const RECORD_FIELDS = new OptionNames<NewRecord>(
  { body: true, headers: true, timestampMs: true },
  { ignores: ["seq"] },
);

/** Validates and encodes records. A new part starts wherever the explicit timestamp changes, which is rare. */
export function toParts(records: readonly NewRecord[]): [Part, ...Part[]] {
  if (!Array.isArray(records) || records.length === 0)
    throw invalid("an append takes an array of at least one record, as in [{ body }]");
  const parts: Part[] = [];
  let partRecords: StreamRecordBytes[] = [];
  let headers = 0;
  let timestampMs: number | null = null;
  for (const record of records as readonly NewRecord[]) {
    const recordBytes = toRecordBytes(record);
    const recordTimestampMs =
      record.timestampMs === undefined ? null : toCount("timestampMs", record.timestampMs, 0);
    if (recordTimestampMs !== timestampMs && partRecords.length > 0) {
      parts.push({ bytes: encodeRecords(partRecords), count: partRecords.length, headers, timestampMs });
      partRecords = [];
      headers = 0;
    }
    timestampMs = recordTimestampMs;
    headers = Math.max(headers, recordBytes.headers.length);
    partRecords.push(recordBytes);
  }
  parts.push({ bytes: encodeRecords(partRecords), count: partRecords.length, headers, timestampMs });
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
  // A Map or an array is rejected, because `Object.entries` would not find its headers.
  if (typeof headers !== "object" || headers === null || Symbol.iterator in headers)
    throw invalid('headers are an object of strings, as in { type: "paid" }');
  return Object.entries(headers).map(([name, value]) => {
    if (typeof value !== "string")
      throw invalid(`the header "${name}" is ${typeof value}: a string is expected`);
    return [toBytes("header", name), toBytes("header", value)];
  });
}

/** Decodes the chunk that starts at sequence number `seq`. @throws {ProtocolError} if the value is not a chunk. */
export function recordsOf(seq: number, chunk: Chunk, prefix: Bytes = ""): StreamRecord[] {
  const origin = [`${chunk.modRevision} `, prefix, chunk.key];
  const { records, timestampMs } = decodeChunk(chunk.value);
  return records.map(
    ({ body, headers }, at) => new StreamRecord(seq + at, timestampMs, headersOf(headers), body, origin),
  );
}

function headersOf(pairs: StreamRecordBytes["headers"]): RecordHeaders {
  if (pairs.length === 0) return NO_HEADERS;
  return Object.fromEntries(pairs.map(([name, value]) => [toText(name), toText(value)]));
}

/** Returns the stream name if the key has the form of a chunk key, and null otherwise. */
export function streamOfKey(key: Bytes): Uint8Array | null {
  return parseChunkKey(toBytes("key", key))?.name ?? null;
}

/** Returns whether a key ends like a chunk's. The stream's name may be empty, because a namespace may have cut it off. */
export function isChunkKey(key: Bytes): boolean {
  // A chunk's key is the stream's name, a zero byte, and a sequence number with a fixed number of digits.
  const separatorAt = key.length - CHUNK_KEY_BYTES;
  if (separatorAt < 0 || (typeof key === "string" ? key.indexOf("\0") : key.indexOf(0)) !== separatorAt)
    return false;
  const digits = key.slice(separatorAt + 1);
  return /^\d+$/.test(typeof digits === "string" ? digits : String.fromCharCode(...digits));
}

/** Decodes the records in an entry from a range or watch. Returns null if the entry is not a stream chunk. */
export function recordsOfKey(kv: Chunk): StreamRecord[] | null {
  const parsed = parseChunkKey(toBytes("key", kv.key));
  if (parsed === null) return null;
  try {
    return recordsOf(parsed.seq, kv);
  } catch {
    // A key that was written before streams existed may have this form by chance.
    return null;
  }
}
