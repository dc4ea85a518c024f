// The fixtures that flipped-bits.ci.processes.test.ts shares with its child process, flip-victim.ts.

import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";
import { levelTableBlocks } from "@raftkv/store";
import { isPack } from "../../dist/disk/packs/change-packs.js";
import { isNote } from "../../dist/disk/packs/pack-notes.js";
import { isChange, isMark } from "../../dist/record/record-keys.js";
import { KEYS, randomLog } from "../support/log.js";
import type { Operation } from "../support/model.js";
import { Random } from "../support/random.js";

export interface Flip {
  /** Within the store's directory. */
  readonly file: string;
  readonly bit: number;
}

export interface FlipTask {
  readonly original: string;
  /** Each flip is made in a fresh copy here. */
  readonly directory: string;
  readonly seed: number;
  readonly whileOpen: boolean;
}

export type Outcome = "harmless" | "noticed" | "refused at opening" | "LevelDB ended the process";

/** Bytes [from, to) of a file. */
export interface Place {
  readonly file: string;
  readonly from: number;
  readonly to: number;
}

/** Many blocks make an index worth flipping, and without caches every read comes to the disk. */
export const SMALL_BLOCKS = { blockBytes: 1_024, blockCacheBytes: 0, cacheBytes: 0, headerBytesMax: 0 };
/** The entries of `flipLog` up to this one are in the checkpoint. */
export const CHECKPOINTED = 161;
/** The bytes before a value hold the end of its key, LevelDB's sequence number and type (8), and often 3 lengths. */
const KEY_BYTES = 20;

/**
 * Returns a log that, for any seed, leaves every kind of LevelDB record (see `kindOf`). Its last entry compacts all but
 * the last ten revisions.
 */
export function flipLog(seed: number): Operation[] {
  const random = new Random(seed);
  const changes = (count: number): Operation[] =>
    randomLog(random, count).map((one) => (one.kind === "compact" ? { kind: "noop" } : one));
  const puts = Array.from({ length: 40 }, (_, i): Operation => {
    return { kind: "put", key: random.pick(KEYS.slice(1)), value: Buffer.alloc(100, `p${i}.`), lease: 1 };
  });
  const pair: Operation = {
    kind: "txn",
    operations: KEYS.slice(1, 3).map((key) => ({ kind: "put", key, value: Buffer.alloc(70, "t") })),
  };
  // No random change touches this key, so the mark of its lease stays.
  const leased: Operation = { kind: "put", key: Buffer.from("leased"), value: Buffer.from("l"), lease: 1 };
  const collected = [pair, pair, ...changes(58), { kind: "compact", behind: 0 } as const];
  // Notes that begin below the floor are collected. A pair is in no pack, so the puts behind it get notes of their own.
  const kept = [...changes(57), leased, pair, ...puts, pair];
  return [...collected, ...kept, ...changes(40), { kind: "compact", behind: 10 }];
}

function kindOf(key: Buffer, record: Buffer): string {
  if (!isChange(key)) return "mark of a lease";
  if (isMark(record)) return "mark of removal";
  if (isNote(key, record)) return "notes";
  return isPack(key, record) ? "pack" : "change";
}

/** Finds each kind of structure in a closed store. `records` are LevelDB's, which their checksums make unique. */
export async function placesIn(
  directory: string,
  records: [Buffer, Buffer][],
): Promise<Map<string, Place[]>> {
  const places = new Map<string, Place[]>();
  for (const file of await readdir(directory, { recursive: true })) {
    if (/(store-\d+|tables|LOCK|LOG|LOG\.old)$/.test(file)) continue;
    const bytes = await readFile(join(directory, file));
    const add = (kind: string, from: number, to: number): void => {
      if (to > from) places.set(kind, [...(places.get(kind) ?? []), { file, from: Math.max(0, from), to }]);
    };
    if (!file.endsWith(".ldb")) {
      add(file.replace(/^store-\d+\//, "").replace(/\d+/, "N"), 0, bytes.length);
      continue;
    }
    for (const { kind, from, to } of levelTableBlocks(bytes, file)) {
      if (kind === "data") add("end of a data block", to - 13, to);
      else add(kind, from, to);
    }
    for (const [key, record] of records) {
      const at = bytes.indexOf(record);
      if (at < 0) continue;
      add(kindOf(key, record), at, at + record.length);
      add(isChange(key) ? "key of a change" : "key of a lease's mark", at - KEY_BYTES, at);
    }
  }
  return places;
}
