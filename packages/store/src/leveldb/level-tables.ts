// Learns from LevelDB's manifest which tables it has. Asking LevelDB for the list would block the event loop, for
// seconds if the keys are long.
import { partitionPoint } from "raft-ts/internal/search";
import { closeSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import { nextTurn } from "@raftkv/base/timers";
import { LevelManifest, manifestName } from "./level-manifest.js";
import type { LevelTable } from "./level-manifest.js";
import { compareKeys } from "../tables/key-order.js";
import { nodeFileSystem } from "../disk/file-system.js";
import { readFailure } from "../disk/level/level-failure.js";

/** Parsing this much of the manifest takes a few milliseconds (C5). */
const STEP_BYTES = 256 * 1024;
/** Mostly, little has been added since the last call. */
const FIRST_STEP_BYTES = 2 * 1024;
const CURRENT_BYTES_MAX = 64;

/** Runs of tables that do not overlap, each in key order. The newest run comes first. */
export type Runs = readonly (readonly LevelTable[])[];

/** A range of LevelDB's keys that includes both ends. */
export type KeySpan = Pick<LevelTable, "smallest" | "largest">;

/** Follows the list of tables of a running LevelDB, also into the new manifest that each opening writes. */
export class LevelTables {
  readonly #location: string;
  #manifestName: string | null = null;
  #manifest = new LevelManifest();
  #runs: Runs | null = null;

  constructor(location: string) {
    this.#location = location;
  }

  get manifest(): LevelManifest {
    return this.#manifest;
  }

  runs(): Runs {
    return (this.#runs ??= runsOf(this.#manifest));
  }

  /** Reads what has been added to the manifest since the last call, so that `runs` is up to date. */
  async follow(): Promise<void> {
    try {
      for (const steps = this.#steps(); steps.next().done !== true;) await nextTurn();
    } catch (error) {
      throw readFailure(this.#location, error);
    }
  }

  followSync(): void {
    Array.from(this.#steps());
  }

  *#steps(): Generator<void, void, void> {
    const current = join(this.#location, "CURRENT");
    for (let length = FIRST_STEP_BYTES; ; yield) {
      const name = manifestName(readAt(current, 0, Buffer.allocUnsafe(CURRENT_BYTES_MAX)), current);
      if (name !== this.#manifestName) [this.#manifestName, this.#manifest] = [name, new LevelManifest()];
      const from = this.#manifest.readBytes;
      const log = readAt(join(this.#location, name), from, Buffer.allocUnsafe(length));
      this.#manifest.add(log);
      if (from === 0 || log.length > 0) this.#runs = null;
      if (log.length < length) return;
      // If no record was completed, the record is longer than this step, so the next step reads twice as much.
      length = this.#manifest.readBytes === from ? 2 * length : STEP_BYTES;
    }
  }
}

/** Reads into `bytes`, and returns the part that was filled. `opened` is the file, if the caller has opened it. */
export function readAt(path: string, at: number, bytes: Buffer, opened?: number): Buffer {
  const file = opened ?? openSync(path, "r");
  try {
    return bytes.subarray(0, readSync(file, bytes, 0, bytes.length, at));
  } catch (error) {
    throw readFailure(path, error);
  } finally {
    if (opened === undefined) closeSync(file);
  }
}

/** Returns the path of the manifest, which stays the same while LevelDB is open. */
export async function manifestPath(location: string): Promise<string> {
  const current = join(location, "CURRENT");
  return join(location, manifestName((await nodeFileSystem.readFile(current)) ?? Buffer.alloc(0), current));
}

/** Reads on in the manifest, up to `bytesMax` or its end. @throws if that is not the end of a sound record. */
export async function readManifest(
  manifest: LevelManifest,
  path: string,
  bytesMax = Infinity,
): Promise<void> {
  const file = await nodeFileSystem.openFile(path);
  const bytes = Math.min(file.bytes, bytesMax);
  try {
    // The end moves on even if a record is longer than a step.
    for (let end = manifest.readBytes; end < bytes;) {
      end = Math.min(bytes, end + STEP_BYTES);
      const log = Buffer.allocUnsafeSlow(Math.max(0, end - manifest.readBytes));
      await file.read(log, manifest.readBytes);
      manifest.add(log);
    }
    if (manifest.readBytes < bytes) throw new Error("the manifest ends in the middle of a record");
  } finally {
    await file.close();
  }
}

export function runsOf(manifest: LevelManifest): Runs {
  const tables = [...manifest.tables.values()];
  // The tables of level 0 may overlap, and a higher number is newer. Each other level is one run.
  const levelZero = tables.filter(({ level }) => level === 0).sort((a, b) => b.number - a.number);
  const levels: LevelTable[][] = [];
  for (const table of tables) if (table.level > 0) (levels[table.level] ??= []).push(table);
  // A key's entries may span tables. The newer entries are in the earlier table.
  const order = (a: LevelTable, b: LevelTable): number =>
    compare(a.smallest, b.smallest) || b.firstSequence - a.firstSequence;
  return [...levelZero.map((table) => [table]), ...Object.values(levels).map((run) => run.sort(order))];
}

/** Returns the tables of a run whose ranges meet the span. */
export function overlapping(run: readonly LevelTable[], { largest, smallest }: KeySpan): LevelTable[] {
  const low = partitionPoint(run.length, (at) => compare((run[at] as LevelTable).largest, smallest) < 0);
  let high = low;
  while (high < run.length && compare((run[high] as LevelTable).smallest, largest) <= 0) high += 1;
  return run.slice(low, high);
}

function compare(a: Buffer, b: Buffer): number {
  return compareKeys(a, 0, a.length, b, 0, b.length);
}
