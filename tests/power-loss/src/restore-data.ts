import { closeSync, fstatSync, ftruncateSync, openSync, readSync, writeSync } from "node:fs";
import type { Random } from "@raftkv/kit";
import { readDataJournal } from "./journal.js";
import type { DataChange } from "./journal.js";

export interface DataFate {
  /** If null, every unsynced byte is lost. */
  readonly random: Random | null;
  /** Any growth of the file after this time is lost. */
  readonly grownUntil: number;
}

/** The sector size and the page size, which are the units in which writes can survive. */
const UNITS = [512, 4096] as const;

/**
 * Undoes a file's unsynced changes and returns their number. With `random`, either a prefix of the changes survives, or
 * each sector or page independently keeps one of its versions and the file gets one of its past sizes.
 */
export function restoreData(path: string, journal: string, { grownUntil, random }: DataFate): number {
  const changes = readDataJournal(journal);
  if (changes.length === 0) return 0;
  const file = openSync(path, "r+");
  try {
    const { size } = fstatSync(file);
    if (random === null || random.chance(0.2)) undo(file, changes);
    else if (random.chance(0.3)) undo(file, changes.slice(random.below(changes.length + 1)));
    else mix(file, changes, random);
    const sizeMax = sizeBeforeGrowth(changes, size, grownUntil);
    if (fstatSync(file).size > sizeMax) ftruncateSync(file, sizeMax);
  } finally {
    closeSync(file);
  }
  return changes.length;
}

/** Returns the largest size that the file had before it first grew after `grownUntil`. */
function sizeBeforeGrowth(changes: readonly DataChange[], size: number, grownUntil: number): number {
  const sizes = [...changes.map(({ sizeBefore }) => sizeBefore), size];
  const grew = changes.findIndex(
    ({ sizeBefore, time }, i) => time > grownUntil && (sizes[i + 1] ?? 0) > sizeBefore,
  );
  return Math.max(...(grew < 0 ? sizes : sizes.slice(0, grew + 1)));
}

/** Undoes the changes, newest first. */
function undo(file: number, changes: readonly DataChange[]): void {
  for (const { before, offset, sizeBefore } of changes.toReversed()) {
    writeAt(file, before, offset);
    ftruncateSync(file, sizeBefore);
  }
}

/** Gives each modified unit a random version, anywhere from the durable one to the newest. */
function mix(file: number, changes: readonly DataChange[], random: Random): void {
  const unit = random.pick(UNITS);
  const { size } = fstatSync(file);
  const versions = new UnitVersions(file, unit);
  for (const change of changes.toReversed()) versions.goBack(change);
  const keeps = random.pick([0.1, 0.5, 0.9]);
  for (const [offset, contents] of versions.all()) {
    // The versions are ordered newest first.
    const chosen = random.chance(keeps) ? 0 : random.between(1, contents.length - 1);
    const bytes = contents[chosen];
    if (bytes !== undefined) writeAt(file, bytes, offset);
  }
  ftruncateSync(file, sizeAfter([...changes.map(({ sizeBefore }) => sizeBefore), size], unit, random));
}

/** Picks a size that the file once had, or a multiple of `unit` between those sizes. */
function sizeAfter(sizes: readonly number[], unit: number, random: Random): number {
  if (random.chance(0.5)) return sizes.at(-1) ?? 0;
  if (random.chance(0.5)) return random.pick(sizes);
  const [least, most] = [Math.min(...sizes), Math.max(...sizes)];
  return Math.max(least, random.between(Math.floor(least / unit), Math.floor(most / unit)) * unit);
}

/** Reconstructs all versions of each modified unit by undoing the changes in memory. */
class UnitVersions {
  readonly #file: number;
  readonly #unit: number;
  /** The versions of each unit by offset, newest first. */
  readonly #versions = new Map<number, Buffer[]>();

  constructor(file: number, unit: number) {
    this.#file = file;
    this.#unit = unit;
  }

  goBack({ before, length, offset, sizeBefore }: DataChange): void {
    const end = offset + length;
    const unit = this.#unit;
    for (let at = Math.floor(offset / unit) * unit; at < end; at += unit) {
      const versions = this.#at(at);
      const older = Buffer.from(versions.at(-1) ?? Buffer.alloc(unit));
      // Restore the unit's previous bytes, with zeros beyond the previous end of the file.
      const from = Math.max(offset, at);
      const to = Math.min(end, at + unit);
      older.fill(0, from - at, to - at);
      if (from - offset < before.length) before.copy(older, from - at, from - offset, to - offset);
      if (sizeBefore < at + unit) older.fill(0, Math.max(0, sizeBefore - at));
      versions.push(older);
    }
  }

  all(): Iterable<[number, readonly Buffer[]]> {
    return this.#versions;
  }

  #at(offset: number): Buffer[] {
    const found = this.#versions.get(offset);
    if (found !== undefined) return found;
    const now = Buffer.alloc(this.#unit);
    readSync(this.#file, now, 0, this.#unit, offset);
    const versions = [now];
    this.#versions.set(offset, versions);
    return versions;
  }
}

function writeAt(file: number, bytes: Buffer, offset: number): void {
  for (let done = 0; done < bytes.length;)
    done += writeSync(file, bytes, done, bytes.length - done, offset + done);
}
