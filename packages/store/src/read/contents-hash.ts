import { createHash } from "node:crypto";
import type { Hash } from "node:crypto";
import { nextTurn, performance } from "@raftkv/base/timers";
import { LatestScan } from "../memory/latest-scan.js";
import type { Position } from "../record/position.js";
import { attachedKey } from "../record/record-keys.js";
import { expectMark } from "./lease-marks.js";
import type { MarkSource } from "./lease-marks.js";
import { aliveAt } from "./history.js";
import { shortParts } from "../checkpoint/metadata.js";
import type { Metadata } from "../checkpoint/metadata.js";
import type { Version } from "../record/version.js";

const METADATA_BYTES = 40;
/** Lease ids in this range encode a key's own expiry time. Clients see them as lease 0, and so does the hash. */
const DUE_TIMES = { from: 2 ** 51, to: 2 ** 52 } as const;
/** The keys per step of a background hash. Steps are small because each value may need a disk read. */
const PACED_KEYS = 32;

/** Receives the duration of a step and the keys hashed so far, and resolves when the next step may begin. */
export type Pace = (tookMs: number, keys?: number) => Promise<void>;

const TWO_POW_32 = 2 ** 32;

/**
 * A run of keys that begins at `start`. It ends once it has `keysMax` keys, or once its keys and values total
 * `bytesMax` bytes.
 */
export interface KeysPart {
  readonly start: Uint8Array;
  readonly keysMax: number;
  readonly bytesMax: number;
  /** Samples the values: one is read only if `modRevision % of === turn`. By default all values are read. */
  readonly values?: { readonly turn: number; readonly of: number };
}

export const EVERY_KEY: KeysPart = { start: new Uint8Array(0), keysMax: Infinity, bytesMax: Infinity };

export interface HashedPart {
  readonly hash: string;
  /** The first key after the part, or null if there is none. */
  readonly next: Uint8Array | null;
}

/**
 * Returns the hex SHA-256 of the part's live keys at `revision`, in key order. For each key, the input is:
 * - the key length and the value length (4 bytes each, little-endian),
 * - the create revision, modify revision, version and lease (8 bytes each, little-endian),
 * - the key and the value.
 *
 * A value that `values` leaves out counts as empty. The input ends with the first key after the part, if any. Replicas
 * can compare the result, because it does not depend on disk layout, garbage collection or concurrent writes.
 */
export async function hashContents(
  source: MarkSource,
  revision: number,
  { bytesMax, keysMax, start, values }: KeysPart,
  pace: Pace | null = null,
): Promise<HashedPart> {
  const hash = createHash("sha256");
  let keys = 0;
  let bytes = 0;
  const marksToRecheck: Version[] = [];
  const scan = new LatestScan(source, { start, end: null });
  // This clock stands still while the scan waits for other scans.
  const workedMs = (): number => performance.now() - scan.waitedMs;
  try {
    let startMs = workedMs();
    while (await scan.nextStep(pace === null ? undefined : PACED_KEYS)) {
      for (; scan.isAtKey; scan.advance()) {
        const version = aliveAt(source, scan.at, revision);
        if (version === null) continue;
        const { key } = scan.at;
        if (keys >= keysMax || bytes >= bytesMax) {
          // The next part starts at this key. Hashing it here detects a replica that lacks the key.
          hash.update(key);
          for (const earlier of marksToRecheck) await expectMark(source, earlier);
          return { hash: hash.digest("hex"), next: key };
        }
        const hashedVersion = isSampled(version, values)
          ? source.history.withValue(version, key)
          : { ...version, valueStart: 0, valueEnd: 0 };
        addKey(hash, key, hashedVersion);
        if (seemsToLackMark(source, version, key)) marksToRecheck.push(version);
        keys += 1;
        bytes += key.length + hashedVersion.valueEnd - hashedVersion.valueStart;
      }
      for (const version of marksToRecheck.splice(0)) await expectMark(source, version);
      await pace?.(workedMs() - startMs, keys);
      startMs = workedMs();
    }
    return { hash: hash.digest("hex"), next: null };
  } finally {
    await scan.close();
  }
}

function isSampled({ modRevision }: Version, values: KeysPart["values"]): boolean {
  return values === undefined || modRevision % values.of === values.turn;
}

/**
 * A key expires only if it has a record (a mark) in the lease index. No other check would notice a lost mark, so the
 * hash looks for it (S13). A miss here is not final, and `expectMark` decides.
 */
function seemsToLackMark({ database }: MarkSource, { lease }: Version, key: Buffer): boolean {
  return isDueTime(lease) && database.getSync(attachedKey(lease, key)) === undefined;
}

/**
 * Returns the hex SHA-256 of the compaction floor (8 bytes, little-endian) and the metadata. The pieces of the state
 * are hashed in name order. Each contributes its name length and data length (4 bytes each), its name and its data.
 */
export async function hashMetadata(state: Metadata, floor: number): Promise<string> {
  const hash = createHash("sha256");
  const floorBytes = Buffer.alloc(8);
  writeSafeInteger(floorBytes, floor, 0);
  hash.update(floorBytes);
  for (const name of [...state.keys()].sort()) {
    const bytes = state.get(name) ?? new Uint8Array(0);
    const lengths = Buffer.alloc(8);
    lengths.writeUInt32LE(Buffer.byteLength(name), 0);
    lengths.writeUInt32LE(bytes.length, 4);
    hash.update(lengths);
    hash.update(name);
    for (const part of shortParts(bytes)) {
      hash.update(part);
      await nextTurn();
    }
  }
  return hash.digest("hex");
}

/** Returns the hex SHA-256 of the applied index and revision (8 bytes each, little-endian) and both hex hashes. */
export function hashWhole(
  position: Pick<Position, "index" | "revision">,
  contents: string,
  state: string,
): string {
  const numbers = Buffer.alloc(16);
  writeSafeInteger(numbers, position.index, 0);
  writeSafeInteger(numbers, position.revision, 8);
  return createHash("sha256").update(numbers).update(contents).update(state).digest("hex");
}

/** Adds a live key to the hash. `version` must include its value. */
export function addKey(hash: Hash, key: Buffer, version: Version): void {
  const { valueStart, valueEnd } = version;
  const head = Buffer.allocUnsafe(METADATA_BYTES + key.length);
  head.writeUInt32LE(key.length, 0);
  head.writeUInt32LE(valueEnd - valueStart, 4);
  writeSafeInteger(head, version.createRevision, 8);
  writeSafeInteger(head, version.modRevision, 16);
  writeSafeInteger(head, version.version, 24);
  writeSafeInteger(head, isDueTime(version.lease) ? 0 : version.lease, 32);
  head.set(key, METADATA_BYTES);
  hash.update(head);
  hash.update(version.source.subarray(valueStart, valueEnd));
}

function isDueTime(lease: number): boolean {
  return lease >= DUE_TIMES.from && lease < DUE_TIMES.to;
}

function writeSafeInteger(target: Buffer, value: number, offset: number): void {
  target.writeUInt32LE(value % TWO_POW_32, offset);
  target.writeUInt32LE(Math.floor(value / TWO_POW_32), offset + 4);
}
