import { createHash } from "node:crypto";
import type { Hash } from "node:crypto";
import type { SmallState } from "../checkpoint/checkpoint-file.js";
import { LatestScan } from "../memory/latest-scan.js";
import type { Position } from "../record/position.js";
import { attachedKey } from "../record/record-keys.js";
import { expectMark } from "./lease-marks.js";
import type { MarkSource } from "./lease-marks.js";
import { aliveAt } from "./range.js";
import { shortParts } from "../checkpoint/small-state.js";
import { nextTurn } from "../bytes/turns.js";
import type { Version } from "../record/version.js";
import { performance } from "../bytes/timers.js";

const FACTS_BYTES = 40;
/** These numbers of leases stand for a key's own due time. Clients see no lease there, and neither does the hash. */
const DUE_TIMES = { from: 2 ** 51, to: 2 ** 52 } as const;
/** Keys of one step of a reading that is to go unnoticed: their values may have to come from the disk one by one. */
const PACED_KEYS = 32;

/** Is told how many ms a step took, and resolves when the next one may begin. */
export type Pace = (tookMs: number) => Promise<void>;

const TWO_POW_32 = 2 ** 32;

/** Keys that are hashed together: from `start` on, until they are `keysMax`, or take `bytesMax` with their values. At least one, if there is one. */
export interface KeysPart {
  readonly start: Uint8Array;
  readonly keysMax: number;
  readonly bytesMax: number;
}

export const EVERY_KEY: KeysPart = { start: new Uint8Array(0), keysMax: Infinity, bytesMax: Infinity };

export interface HashedPart {
  readonly hash: string;
  /** The first key behind the part; null: there is none. */
  readonly next: Uint8Array | null;
}

/**
 * SHA-256, as hex digits, over every key of a part that is alive at `revision`, in byte order: the lengths of key and value (4
 * bytes each), create revision, modify revision, version and lease (8 bytes each), all little-endian, then key and
 * value; and in the end over the first key behind the part, if there is one. Neither that nor where the part ends depends on
 * LevelDB's layout, on checkpoints, on what was collected or on how entries were batched, so replicas can compare.
 *
 * Writes may go on: it is of the moment of the call, and a newer version is followed back to the revision asked.
 */
export async function hashContents(
  source: MarkSource,
  revision: number,
  { bytesMax, keysMax, start }: KeysPart,
  pace: Pace | null = null,
): Promise<HashedPart> {
  const hash = createHash("sha256");
  let [keys, bytes] = [0, 0];
  const unmarked: Version[] = [];
  const scan = new LatestScan(source, { start, end: null });
  try {
    // What others took before its turn came is not its work.
    let startMs = performance.now() - scan.waitedMs;
    while (await scan.goOn(pace === null ? undefined : PACED_KEYS)) {
      for (; scan.isAtKey; scan.advance()) {
        const version = aliveAt(source, scan.at, revision);
        if (version === null) continue;
        const { key } = scan.at;
        if (keys >= keysMax || bytes >= bytesMax) {
          // Who lacks this key, or all from here on, would go on elsewhere, or nowhere, and have it compared with nobody.
          hash.update(key);
          for (const earlier of unmarked) await expectMark(source, earlier);
          return { hash: hash.digest("hex"), next: key };
        }
        const valued = source.history.withValue(version, key);
        addKey(hash, key, valued);
        // Nobody counts the marks of due times, and a key without one would never expire (S13).
        if (
          isDueTime(version.lease) &&
          source.database.getSync(attachedKey(version.lease, key)) === undefined
        )
          unmarked.push(version);
        keys += 1;
        bytes += key.length + valued.valueEnd - valued.valueStart;
      }
      for (const version of unmarked.splice(0)) await expectMark(source, version);
      await pace?.(performance.now() - scan.waitedMs - startMs);
      startMs = performance.now() - scan.waitedMs;
    }
    return { hash: hash.digest("hex"), next: null };
  } finally {
    await scan.close();
  }
}

/**
 * SHA-256, as hex digits, over the small state and the compaction floor: the floor (8 bytes, little-endian), then for
 * each name, ascending, the lengths of name and bytes (4 bytes each), name and bytes.
 */
export async function hashSmallState(state: SmallState, floor: number): Promise<string> {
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

/** SHA-256, as hex digits, over applied index and revision (8 bytes each, little-endian) and both hashes as they are printed. */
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

/** Adds one key that is alive; `version` has its value. */
export function addKey(hash: Hash, key: Buffer, version: Version): void {
  const { valueStart, valueEnd } = version;
  const facts = Buffer.allocUnsafe(FACTS_BYTES + key.length);
  facts.writeUInt32LE(key.length, 0);
  facts.writeUInt32LE(valueEnd - valueStart, 4);
  writeSafeInteger(facts, version.createRevision, 8);
  writeSafeInteger(facts, version.modRevision, 16);
  writeSafeInteger(facts, version.version, 24);
  writeSafeInteger(facts, isDueTime(version.lease) ? 0 : version.lease, 32);
  facts.set(key, FACTS_BYTES);
  hash.update(facts);
  hash.update(version.source.subarray(valueStart, valueEnd));
}

function isDueTime(lease: number): boolean {
  return lease >= DUE_TIMES.from && lease < DUE_TIMES.to;
}

function writeSafeInteger(target: Buffer, value: number, offset: number): void {
  target.writeUInt32LE(value % TWO_POW_32, offset);
  target.writeUInt32LE(Math.floor(value / TWO_POW_32), offset + 4);
}
