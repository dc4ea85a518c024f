// A consumer's position as it stands in its key: one JSON object, or a bare number that somebody has put there.
import { createHash } from "node:crypto";
import { RaftKvError } from "@raftkv/protocol";
import type { Compare } from "@raftkv/protocol";
import type { KeyValue } from "../key-value.js";
import { compare } from "../operations.js";
import type { StreamRecord } from "../stream/records.js";

/** Where a consumer goes on. Consumers of 0.2.0 read and write `next` and `timestampMs` alone, so these keep their meaning. */
export interface Position {
  /** The number of the first record that is not consumed. */
  readonly next: number;
  /** The time of the record before `next`; null if that is not known. */
  readonly timestampMs: number | null;
  /** A hash of that record. It finds the stream again after an import, which gives it another id and may lower its times. */
  readonly digest: string | null;
  /** The id of the stream; null while there is none. */
  readonly stream: number | null;
  /** Until its first record, a consumer may go by time instead: it takes the oldest record that is kept from this time on. */
  readonly fromTimestampMs: number | null;
}

/** A position as it was read from its key. */
export interface Stored extends Position {
  readonly kv: KeyValue;
  /** The lease of the copy that works on the records; 0 for none. */
  readonly worker: number;
  /**
   * Whether a consumer has written this very version of the key. Otherwise it is a copy, as from an import, and its `stream` and
   * `worker` may be another cluster's numbers. A snapshot keeps ids and versions alike, so a restored position stays an original.
   */
  readonly isOriginal: boolean;
}

const DIGEST_LENGTH = 16;

/** Gives the position behind a record. */
export function behind(record: StreamRecord, stream: number | null): Position {
  const { seq, timestampMs } = record;
  return { next: seq + 1, timestampMs, digest: digestOf(record), stream, fromTimestampMs: null };
}

export function digestOf({ body, headers }: StreamRecord): string {
  const hash = createHash("sha256").update(JSON.stringify(headers)).update(body);
  return hash.digest("base64url").slice(0, DIGEST_LENGTH);
}

/** Gives the text that replaces `old` in the key. */
export function textOf(position: Position, worker: number, old: KeyValue | null): string {
  const stamp = stampOf(old?.createRevision ?? 0, (old?.version ?? 0) + 1);
  return `${headOf(position)}"worker":${worker},"stamp":"${stamp}"}`;
}

/** Whether two positions are the same, whoever works on them. */
export function isSame(one: Position, other: Position): boolean {
  return headOf(one) === headOf(other);
}

/** Gives compares that hold while the key has this position. A change of the worker must not undo a slow handler's work. */
export function stillAt(key: Uint8Array, position: Position): Compare[] {
  const head = headOf(position);
  return [compare(key).value.greaterThan(head), compare(key).value.lessThan(`${head}~`)];
}

/** @throws {RaftKvError} NOT_A_NUMBER. */
export function parsePosition(kv: KeyValue): Stored {
  let value: unknown = null;
  try {
    value = JSON.parse(kv.text().trim());
  } catch {
    // It is refused below.
  }
  const fields = (typeof value === "number" ? { next: value } : Object(value)) as Record<string, unknown>;
  const next = countOf(fields["next"]);
  if (next === null) {
    const message = "the position's key holds neither a consumer's position nor a record's number";
    throw new RaftKvError("NOT_A_NUMBER", message);
  }
  const position = {
    next,
    timestampMs: countOf(fields["timestampMs"]),
    digest: typeof fields["digest"] === "string" ? fields["digest"] : null,
    stream: countOf(fields["stream"]),
    fromTimestampMs: countOf(fields["fromTimestampMs"]),
  };
  const isOriginal =
    fields["stamp"] === stampOf(kv.createRevision, kv.version) && kv.text().startsWith(headOf(position));
  return { ...position, kv, worker: isOriginal ? (countOf(fields["worker"]) ?? 0) : 0, isOriginal };
}

/** Gives the beginning of the key's text, which is all of it that says where the consumer is. */
function headOf({ next, timestampMs, digest, stream, fromTimestampMs }: Position): string {
  return `${JSON.stringify({ next, timestampMs, digest, stream, fromTimestampMs }).slice(0, -1)},`;
}

function stampOf(createRevision: number, version: number): string {
  return `${createRevision}.${version}`;
}

function countOf(value: unknown): number | null {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0 ? value : null;
}
