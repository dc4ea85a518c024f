import { createHash } from "node:crypto";
import { closeSync, createReadStream, fstatSync, openSync, readSync } from "node:fs";
import { partitionPoint } from "raft-ts/internal/search";
import { addKey, hashMetadata, hashWhole } from "../read/contents-hash.js";
import { invariant } from "../bytes/errors.js";
import type { Position } from "../record/position.js";
import { decodeRecord } from "../record/record.js";
import { ATTACHED, CHANGE, userKeyOf, keyOfLatest, revisionOfChange } from "../record/record-keys.js";
import { RECORD_HEADER_BYTES } from "./snapshot-chunk.js";
import { SNAPSHOT_FILE_FORMAT, SnapshotFileError, SnapshotFileParser } from "./snapshot-file.js";
import type { SnapshotAbout } from "./snapshot-file.js";
import { isDeletion } from "../record/version.js";
import type { Version } from "../record/version.js";

/** A summary of a fully verified snapshot file. */
export interface SnapshotInspection extends SnapshotAbout, Position {
  readonly format: number;
  readonly bytes: number;
  readonly chunks: number;
  /** The total size of the live keys and their values. */
  readonly keyValueBytes: number;
  /** The number of versions, including past ones. */
  readonly changes: number;
  /** The number of keys attached to a lease. */
  readonly attached: number;
  /** The size of each piece of the state other than keys, such as leases and sessions. */
  readonly state: Readonly<Record<string, number>>;
  /** The hash of the contents, as a node would report it for `revision`. */
  readonly hash: string;
  /** The hash of the whole replicated state, as a node would report it for `index`. */
  readonly stateHash: string;
  /** The SHA-256 of the chunks. Two snapshots with the same digest hold the same data. */
  readonly digest: string;
}

const READ_BYTES = 1024 * 1024;
/** The size of the first read when a record is looked up. Larger records need a second read. */
const LOOKUP_BYTES = 1024;

/**
 * Reads and verifies a whole snapshot file.
 * @throws {SnapshotFileError} the file is corrupt. @throws {SnapshotFormatError} a newer version wrote it.
 */
export async function inspectSnapshot(
  path: string,
  onProgress: (bytes: number, total: number) => void = () => undefined,
): Promise<SnapshotInspection> {
  const file = openSync(path, "r");
  try {
    const total = fstatSync(file).size;
    const contents = new Contents(path, file);
    const parser = new SnapshotFileParser(path, {
      record: (key, value, offset) => contents.add(key, value, offset),
    });
    let bytes = 0;
    for await (const piece of createReadStream(path, { highWaterMark: READ_BYTES })) {
      parser.push(piece as Buffer);
      bytes += (piece as Buffer).length;
      onProgress(bytes, total);
    }
    parser.end();
    return await summary(parser, contents, total);
  } finally {
    closeSync(file);
  }
}

async function summary(
  parser: SnapshotFileParser,
  contents: Contents,
  bytes: number,
): Promise<SnapshotInspection> {
  const { about, chunks, digest, head } = parser;
  invariant(
    about !== null && head !== null && digest !== null,
    "a fully parsed snapshot has a header and a digest",
  );
  const { index, term, revision, floor, state } = head;
  const { attached, changes, keys, keyValueBytes } = contents;
  const hash = contents.hash();
  return {
    ...about,
    format: SNAPSHOT_FILE_FORMAT,
    bytes,
    chunks,
    index,
    term,
    revision,
    floor,
    keys,
    keyValueBytes,
    changes,
    attached,
    state: Object.fromEntries([...state].map(([name, value]) => [name, value.length])),
    hash,
    stateHash: hashWhole({ index, revision }, hash, await hashMetadata(state, floor)),
    digest: digest.toString("hex"),
  };
}

/** Counts and hashes a snapshot's live keys, with the same result as `hashContents` on a store. */
class Contents {
  readonly #path: string;
  readonly #file: number;
  readonly #hash = createHash("sha256");
  readonly #offsets = new ChangeOffsets();
  attached = 0;
  changes = 0;
  keys = 0;
  keyValueBytes = 0;

  constructor(path: string, file: number) {
    this.#path = path;
    this.#file = file;
  }

  hash(): string {
    return this.#hash.digest("hex");
  }

  /** Adds a record. Changes precede latest versions in the file, so an omitted value can be read from its change. */
  add(recordKey: Buffer, value: Buffer, offset: number): void {
    if (recordKey[0] === ATTACHED) {
      this.attached += 1;
    } else if (recordKey[0] === CHANGE) {
      this.changes += 1;
      this.#offsets.add(revisionOfChange(recordKey), offset);
    } else {
      this.#addLatest(keyOfLatest(recordKey), value, offset);
    }
  }

  #addLatest(key: Buffer, value: Buffer, offset: number): void {
    const name = key.toString("latin1");
    const latest = decodeRecord(name, value, this.#path);
    if (isDeletion(latest)) return;
    const version = latest.valueStart < 0 ? this.#findChange(name, key, latest, offset) : latest;
    addKey(this.#hash, key, version);
    this.keys += 1;
    this.keyValueBytes += key.length + version.valueEnd - version.valueStart;
  }

  #findChange(name: string, key: Buffer, latest: Version, offset: number): Version {
    const { modRevision } = latest;
    // A revision may have many changes. They are sorted by key, which allows a binary search.
    let [low, high] = this.#offsets.of(modRevision);
    while (low < high) {
      const middle = (low + high) >>> 1;
      const [recordKey, value] = this.#readRecord(this.#offsets.at(middle));
      const order = userKeyOf(recordKey).compare(key);
      if (order === 0) return decodeRecord(name, value, this.#path);
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    throw new SnapshotFileError({
      file: this.#path,
      offset,
      chunk: null,
      expected: `the change of the key 0x${key.subarray(0, 64).toString("hex")} at revision ${modRevision}`,
      found: "none",
    });
  }

  #readRecord(offset: number): readonly [Buffer, Buffer] {
    let bytes = this.#read(offset, LOOKUP_BYTES);
    const keyBytes = bytes.readUInt32LE(0);
    const valueStart = RECORD_HEADER_BYTES + keyBytes;
    const end = valueStart + bytes.readUInt32LE(4);
    if (bytes.length < end) bytes = this.#read(offset, end);
    return [bytes.subarray(RECORD_HEADER_BYTES, valueStart), bytes.subarray(valueStart, end)];
  }

  #read(offset: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    let read = 0;
    for (;;) {
      const more = readSync(this.#file, bytes, read, length - read, offset + read);
      read += more;
      if (more === 0 || read === length) return bytes.subarray(0, read);
    }
  }
}

/** Maps revisions to the file offsets of their changes, at 16 bytes per change. Revisions are added in order. */
class ChangeOffsets {
  #revisions = new Float64Array(1024);
  #offsets = new Float64Array(1024);
  #length = 0;

  add(revision: number, offset: number): void {
    if (this.#length === this.#revisions.length) {
      this.#revisions = grown(this.#revisions);
      this.#offsets = grown(this.#offsets);
    }
    this.#revisions[this.#length] = revision;
    this.#offsets[this.#length] = offset;
    this.#length += 1;
  }

  at(index: number): number {
    return this.#offsets[index] ?? 0;
  }

  /** Returns the range [from, to) of the indexes of a revision's changes, for use with `at`. */
  of(revision: number): readonly [number, number] {
    return [this.#firstFrom(revision), this.#firstFrom(revision + 1)];
  }

  #firstFrom(revision: number): number {
    return partitionPoint(this.#length, (at) => (this.#revisions[at] ?? 0) < revision);
  }
}

function grown(array: Float64Array): Float64Array<ArrayBuffer> {
  const larger = new Float64Array(array.length * 2);
  larger.set(array);
  return larger;
}
