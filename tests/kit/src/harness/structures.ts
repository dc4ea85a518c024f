import { closeSync, openSync, readFileSync, readSync, readdirSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { Random } from "../index.js";
import { levelTableBlocks } from "@raftkv/store";
import { inspectLog } from "raft-ts";

/** The bytes [from, to) of a file. */
interface Span {
  readonly file: string;
  readonly from: number;
  readonly to: number;
}

type Find = (dataDir: string) => Span[] | Promise<Span[]>;

/** For each kind of structure in a data directory, a function that locates its bytes. */
const FINDERS = {
  log: logSpans,
  "node.json": (dataDir) => wholeFiles(dataDir, /^node\.json$/),
  checkpoint: (dataDir) => wholeFiles(dataDir, /\/checkpoint$/),
  manifest: (dataDir) => wholeFiles(dataDir, /\/tables\/manifest$/),
  "sorted tables": (dataDir) => wholeFiles(dataDir, /\.table$/),
  "LevelDB data blocks": (dataDir) => levelBlocks(dataDir, true),
  "LevelDB other blocks": (dataDir) => levelBlocks(dataDir, false),
  "LevelDB log": (dataDir) => wholeFiles(dataDir, /\/\d+\.log$/),
  "LevelDB manifest": (dataDir) => wholeFiles(dataDir, /\/MANIFEST-\d+$/),
  "LevelDB CURRENT": (dataDir) => wholeFiles(dataDir, /\/CURRENT$/),
} as const satisfies Readonly<Record<string, Find>>;

export type Structure = keyof typeof FINDERS;

export const STRUCTURES = Object.keys(FINDERS) as readonly Structure[];

/**
 * Flips a uniformly chosen bit of a structure. Returns its location, or null if the structure is empty.
 * @throws {Error} if a running node removes the file in the meantime.
 */
export async function flipBit(dataDir: string, structure: Structure, random: Random): Promise<string | null> {
  const spans = await FINDERS[structure](dataDir);
  let left = random.below(spans.reduce((sum, { from, to }) => sum + to - from, 0));
  for (const { file, from, to } of spans) {
    if (left < to - from) return flipAt(file, from + left, random.below(8));
    left -= to - from;
  }
  return null;
}

function flipAt(file: string, offset: number, bit: number): string {
  const descriptor = openSync(file, "r+");
  try {
    const byte = Buffer.alloc(1);
    readSync(descriptor, byte, 0, 1, offset);
    writeSync(descriptor, Buffer.of(byte.readUInt8() ^ (1 << bit)), 0, 1, offset);
  } finally {
    closeSync(descriptor);
  }
  return `bit ${bit} of byte ${offset} of ${file}`;
}

function wholeFiles(dataDir: string, pattern: RegExp): Span[] {
  const names = readdirSync(dataDir, { recursive: true, encoding: "utf8" }).filter((name) =>
    pattern.test(name),
  );
  return names
    .sort()
    .map((name) => ({ file: join(dataDir, name), from: 0, to: statSync(join(dataDir, name)).size }));
}

function levelBlocks(dataDir: string, areData: boolean): Span[] {
  return wholeFiles(dataDir, /\.ldb$/).flatMap(({ file }) => {
    try {
      const blocks = levelTableBlocks(readFileSync(file), file);
      return blocks
        .filter(({ kind }) => (kind === "data") === areData)
        .map(({ from, to }) => ({ file, from, to }));
    } catch {
      // The file is still being written, has been deleted, or is already damaged.
      return [];
    }
  });
}

/** Returns the used part of each segment, from its header to the end of its last record. */
async function logSpans(dataDir: string): Promise<Span[]> {
  const ends = new Map<string, number>();
  await inspectLog({
    dir: join(dataDir, "wal"),
    onRecords: (records) => {
      for (const { file, length, offset } of records) ends.set(file, offset + length);
    },
  });
  return [...ends].map(([file, to]) => ({ file, from: 0, to }));
}
