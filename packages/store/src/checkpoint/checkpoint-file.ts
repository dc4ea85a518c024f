import { join } from "node:path";
import { crc32 } from "node:zlib";
import { nextTurn } from "@raftkv/base/timers";
import { StoreCorruptError, StoreError } from "../bytes/errors.js";
import type { RevisionSpan } from "../check/empty-revisions.js";
import { nodeFileSystem } from "../disk/file-system.js";
import { isUnreadable } from "../disk/level/level-failure.js";
import type { FileSystem } from "../disk/file-system.js";
import type { Position } from "../record/position.js";
import { shortParts } from "./metadata.js";
import type { Metadata } from "./metadata.js";
import { isCount } from "../tables/manifest.js";

/**
 * The version of the storage format. Format 1 kept everything in one LevelDB, and format 2 moved the latest versions to
 * a second LevelDB. Later formats added sorted tables (3), packs (4), pack notes (5) and record checksums (6).
 */
export const CHECKPOINT_FORMAT = 6;
/**
 * In this format, changes may have stamps (their time and author). A store switches to it just before its first stamp,
 * by rewriting only the checkpoint (S16).
 */
export const STAMPED_FORMAT = 7;
/** A snapshot begins with a checkpoint file of format 1, whatever the format of the store. */
export const SNAPSHOT_HEAD_FORMAT = 1;
const HEAD = /^raftkv-checkpoint (\d+) crc32=([0-9a-f]{8}) bytes=(\d+)$/;
const HEAD_PREFIX = /^raftkv-checkpoint (\d+) /;
const NEWLINE = 0x0a;
const HEAD_BYTES_MAX = 128;

/** A durable state of the store. Every open rolls the store back to the last checkpoint (S3). */
export interface Checkpoint extends Position {
  /** The revision up to which this replica has garbage-collected compacted history (S4). */
  readonly collected: number;
  /** Identifies the LevelDB directory, `store-<generation>`. */
  readonly generation: number;
  readonly state: Metadata;
  /** The revisions at or above the floor that have no change. Absent if there are none (S13). */
  readonly emptyRevisions?: readonly RevisionSpan[];
  /** Present if the store's changes may have stamps, including those after this checkpoint. */
  readonly isStamped?: true;
}

/** The file was written by a newer version of raftkv. */
export class CheckpointFormatError extends StoreError {
  override readonly name = "CheckpointFormatError";

  constructor(file: string, format: number, formatMax: number) {
    super(
      "UNKNOWN_FORMAT",
      `${file} has format ${format}, this version reads ${formatMax}: it was written by a newer version`,
    );
  }
}

export function checkpointPath(directory: string): string {
  return join(directory, "checkpoint");
}

export function temporaryPath(directory: string): string {
  return join(directory, "checkpoint.tmp");
}

/** Returns the path of the checkpoint of a received snapshot that is durable but not installed yet (S10). */
export function incomingPath(directory: string): string {
  return join(directory, "checkpoint.incoming");
}

/**
 * Reads the checkpoint file. Returns null if it does not exist.
 * @throws {StoreCorruptError} its header, length, checksum or one of its fields is invalid.
 * @throws {CheckpointFormatError} a newer version wrote it.
 */
export function readCheckpoint(fileSystem: FileSystem, directory: string): Promise<Checkpoint | null> {
  return readCheckpointAt(fileSystem, checkpointPath(directory));
}

export async function readCheckpointAt(fileSystem: FileSystem, path: string): Promise<Checkpoint | null> {
  const bytes = await fileSystem.readFile(path);
  return bytes === null ? null : decodeCheckpoint(bytes, path);
}

/** Returns a corruption error instead of throwing it, so that the caller can go on to replace the store (S14). */
export async function readCheckpointOrDamage(
  fileSystem: FileSystem,
  path: string,
): Promise<Checkpoint | StoreCorruptError | null> {
  try {
    return await readCheckpointAt(fileSystem, path);
  } catch (error) {
    if (error instanceof StoreCorruptError) return error;
    throw error;
  }
}

/** Reads a store's checkpoint without opening the store. Returns null if the checkpoint is missing or corrupt. */
export async function peekCheckpoint(directory: string): Promise<Checkpoint | null> {
  const found = await readCheckpointOrDamage(nodeFileSystem, checkpointPath(directory));
  if (!(found instanceof StoreCorruptError)) return found;
  if (isUnreadable(found)) throw found;
  return null;
}

/** Returns the format of the checkpoint file. The caller must already have validated the file. */
export async function readFormat(fileSystem: FileSystem, directory: string): Promise<number> {
  const bytes = await fileSystem.readFile(checkpointPath(directory));
  const head = HEAD_PREFIX.exec(bytes?.toString("latin1", 0, HEAD_BYTES_MAX) ?? "");
  return Number(head?.[1]);
}

/** Replaces the checkpoint file atomically and durably. The data it covers must already be durable (S2). */
export function writeCheckpoint(
  fileSystem: FileSystem,
  directory: string,
  checkpoint: Checkpoint,
): Promise<void> {
  const path = checkpointPath(directory);
  const temporary = temporaryPath(directory);
  return replaceFile(fileSystem, { directory, path, temporary }, checkpoint);
}

/** Durably records that a received snapshot is complete. It may run concurrently with `writeCheckpoint`. */
export function writeIncoming(
  fileSystem: FileSystem,
  directory: string,
  checkpoint: Checkpoint,
): Promise<void> {
  const path = incomingPath(directory);
  return replaceFile(fileSystem, { directory, path, temporary: `${path}.tmp` }, checkpoint);
}

async function replaceFile(
  fileSystem: FileSystem,
  { directory, path, temporary }: { directory: string; path: string; temporary: string },
  checkpoint: Checkpoint,
): Promise<void> {
  await fileSystem.writeFile(temporary, await encodeCheckpoint(checkpoint));
  await fileSystem.rename(temporary, path);
  await fileSystem.syncDirectory(directory);
}

/** Encodes a header line, a JSON line and the pieces of the metadata, yielding to the event loop (C5). */
export async function encodeCheckpoint(
  checkpoint: Checkpoint,
  format = checkpoint.isStamped === true ? STAMPED_FORMAT : CHECKPOINT_FORMAT,
): Promise<Buffer> {
  const names = [...checkpoint.state.keys()].sort();
  const values = names.map((name) => checkpoint.state.get(name) ?? new Uint8Array());
  const fields = {
    index: checkpoint.index,
    term: checkpoint.term,
    revision: checkpoint.revision,
    floor: checkpoint.floor,
    keys: checkpoint.keys,
    collected: checkpoint.collected,
    generation: checkpoint.generation,
    emptyRevisions: checkpoint.emptyRevisions,
    state: names.map((name, i) => [name, values[i]?.length ?? 0]),
  };
  const parts = [Buffer.from(`${JSON.stringify(fields)}\n`), ...values];
  const bodyBytes = parts.reduce((sum, { length }) => sum + length, 0);
  const head = (crc: number): string =>
    `raftkv-checkpoint ${format} crc32=${crc.toString(16).padStart(8, "0")} bytes=${bodyBytes}\n`;
  // The header is written last, when the checksum is known. Its length does not depend on the checksum.
  const headBytes = head(0).length;
  const bytes = Buffer.allocUnsafeSlow(headBytes + bodyBytes);
  let crc = crcOfFormat(format);
  let at = headBytes;
  for (const part of parts) {
    for (const slice of shortParts(part)) {
      crc = crc32(slice, crc);
      bytes.set(slice, at);
      at += slice.length;
      await nextTurn();
    }
  }
  bytes.write(head(crc), "latin1");
  return bytes;
}

export function decodeCheckpoint(bytes: Buffer, path: string, formatMax = STAMPED_FORMAT): Checkpoint {
  const headEnd = bytes.subarray(0, HEAD_BYTES_MAX).indexOf(NEWLINE);
  const head = HEAD.exec(bytes.toString("latin1", 0, Math.max(headEnd, 0)));
  if (head === null) {
    const found = bytes.length === 0 ? "an empty file" : JSON.stringify(bytes.toString("latin1", 0, 40));
    throw new StoreCorruptError(path, "the head of a checkpoint", found);
  }
  const format = Number(head[1]);
  if (format < 1) throw new StoreCorruptError(path, "a format of at least 1", `${format}`);
  const body = bytes.subarray(headEnd + 1);
  if (format > formatMax) throw new CheckpointFormatError(path, format, formatMax);
  if (body.length !== Number(head[3])) {
    throw new StoreCorruptError(path, `${head[3]} bytes after its header`, `${body.length}`);
  }
  const crc = crc32(body, crcOfFormat(format)).toString(16).padStart(8, "0");
  if (crc !== head[2]) throw new StoreCorruptError(path, `a checksum of ${head[2]}`, crc);
  const checkpoint = decodeBody(body, path);
  return format === STAMPED_FORMAT ? { ...checkpoint, isStamped: true } : checkpoint;
}

/**
 * Returns the initial CRC value. Since format 3 the checksum covers the format number, so that a flipped bit cannot
 * make the store look like an older format that keeps its latest versions elsewhere.
 */
function crcOfFormat(format: number): number {
  return format < 3 ? 0 : crc32(`raftkv-checkpoint ${format}`);
}

function decodeBody(body: Buffer, path: string): Checkpoint {
  const jsonEnd = body.indexOf(NEWLINE);
  const fields: unknown = JSON.parse(body.toString("utf8", 0, jsonEnd));
  if (!isJsonFields(fields))
    throw new StoreCorruptError(path, "the fields of a checkpoint", JSON.stringify(fields));
  const state = new Map<string, Uint8Array>();
  let offset = jsonEnd + 1;
  for (const [name, length] of fields.state) {
    state.set(name, Uint8Array.from(body.subarray(offset, offset + length)));
    offset += length;
  }
  if (offset !== body.length) {
    throw new StoreCorruptError(path, `${offset} bytes with its state`, `${body.length}`);
  }
  const { index, term, revision, floor, keys, collected, generation, emptyRevisions } = fields;
  const checkpoint = { index, term, revision, floor, keys, collected, generation, state };
  return emptyRevisions === undefined ? checkpoint : { ...checkpoint, emptyRevisions };
}

const COUNTS = ["index", "term", "revision", "floor", "keys", "collected", "generation"] as const;

type JsonFields = { [Name in (typeof COUNTS)[number]]: number } & {
  state: [string, number][];
  emptyRevisions?: RevisionSpan[];
};

function isJsonFields(value: unknown): value is JsonFields {
  if (typeof value !== "object" || value === null) return false;
  const fields = value as Record<string, unknown>;
  const spans = fields["emptyRevisions"] ?? [];
  return (
    Array.isArray(spans) &&
    spans.every((span) => Array.isArray(span) && isCount(span[0]) && isCount(span[1])) &&
    COUNTS.every((name) => isCount(fields[name])) &&
    Array.isArray(fields["state"]) &&
    fields["state"].every((pair) => Array.isArray(pair) && typeof pair[0] === "string" && isCount(pair[1]))
  );
}
