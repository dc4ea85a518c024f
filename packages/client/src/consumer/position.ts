// The stored form of a consumer's position: a JSON object, or a bare sequence number that a user has put in the key.
import { createHash } from "node:crypto";
import { RaftKvError } from "@raftkv/protocol";
import type { Compare } from "@raftkv/protocol";
import type { KeyValue } from "../model/key-value.js";
import { compare } from "../model/operations.js";
import type { StreamRecord } from "../model/records.js";

/** The point where a consumer resumes. A position that 0.2.0 has stored has only `next` and `timestampMs`. */
export interface Position {
  /** The sequence number of the first unconsumed record. */
  readonly next: number;
  /** The timestamp of the record before `next`, or null if unknown. */
  readonly timestampMs: number | null;
  /** A hash of the record before `next`. It identifies the stream even after an import has changed the stream's id. */
  readonly digest: string | null;
  /** The id of the stream, or null if the stream does not exist yet. */
  readonly stream: number | null;
  /** If set, the consumer starts at the first record at or after this time. Consuming a record clears the field. */
  readonly fromTimestampMs: number | null;
}

type Stored = Pick<KeyValue, "text" | "createRevision" | "version">;

export interface StoredPosition<Kv = KeyValue> extends Position {
  readonly kv: Kv;
  /** The lease id of the copy of the consumer that is handling records, or 0. */
  readonly worker: number;
  /**
   * Whether a consumer wrote this exact version of the key. If not, the key is a copy, for example from an import, and
   * `stream` and `worker` may be ids from another cluster. A position restored from a snapshot is still an original,
   * because snapshots preserve ids and versions.
   */
  readonly isOriginal: boolean;
}

const DIGEST_LENGTH = 16;

export function positionAfter(record: StreamRecord, stream: number | null): Position {
  const { seq, timestampMs } = record;
  return { next: seq + 1, timestampMs, digest: digestOf(record), stream, fromTimestampMs: null };
}

export function digestOf({ body, headers }: Pick<StreamRecord, "body" | "headers">): string {
  const hash = createHash("sha256").update(JSON.stringify(headers)).update(body);
  return hash.digest("base64url").slice(0, DIGEST_LENGTH);
}

/**
 * Encodes a position that replaces `previousKv`. The `stamp` field predicts the key's create revision and version after
 * this write, by which `parsePosition` distinguishes the original from a copy.
 */
export function textOf(
  position: Position,
  worker: number,
  previousKv: Pick<KeyValue, "createRevision" | "version"> | null,
): string {
  const stamp = stampOf(previousKv?.createRevision ?? 0, (previousKv?.version ?? 0) + 1);
  return `${headOf(position)}"worker":${worker},"stamp":"${stamp}"}`;
}

/** Compares two positions, ignoring their workers. */
export function isSame(one: Position, other: Position): boolean {
  return headOf(one) === headOf(other);
}

/**
 * Returns compares that succeed while the key still holds this position. The two bounds test that the value starts with
 * `headOf(position)`. That prefix excludes the worker, so a slow handler can still commit after another copy of the
 * consumer has taken over.
 */
export function stillAt(key: Uint8Array, position: Position): Compare[] {
  const head = headOf(position);
  return [compare(key).value.greaterThan(head), compare(key).value.lessThan(`${head}~`)];
}

/** @throws {RaftKvError} NOT_A_NUMBER. */
export function parsePosition<Kv extends Stored>(kv: Kv): StoredPosition<Kv> {
  let value: unknown = null;
  try {
    value = JSON.parse(kv.text().trim());
  } catch {
    // Invalid JSON is rejected below.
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

/** Returns where a consumer would resume. It starts a recreated stream at its first record (C12). */
export function resumeOf(
  { fromTimestampMs, isOriginal, next, stream }: StoredPosition<Stored>,
  { first, id }: { readonly first: number; readonly id: number },
): { seq: number } | { timestampMs: number } {
  if (fromTimestampMs !== null) return { timestampMs: fromTimestampMs };
  return { seq: isOriginal && stream !== null && stream !== id ? first : next };
}

/** Returns the prefix of the stored value that holds the position, without the worker and the stamp. */
function headOf({ next, timestampMs, digest, stream, fromTimestampMs }: Position): string {
  return `${JSON.stringify({ next, timestampMs, digest, stream, fromTimestampMs }).slice(0, -1)},`;
}

function stampOf(createRevision: number, version: number): string {
  return `${createRevision}.${version}`;
}

function countOf(value: unknown): number | null {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0 ? value : null;
}
