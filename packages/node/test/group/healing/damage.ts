import { closeSync, openSync, readFileSync, readdirSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { LocalNodes } from "@raftkv/kit/cluster";

export function groupDirectory(nodes: LocalNodes, name: string): string {
  return join(nodes.option(name).dataDir, "groups", "1");
}

/** The number of the store that the node's checkpoint names. */
export function generationOf(nodes: LocalNodes, name: string): number {
  const checkpoint = readFileSync(join(groupDirectory(nodes, name), "checkpoint"), "latin1");
  return Number(/"generation":(\d+)/.exec(checkpoint)?.[1]);
}

/** The checkpoint and the files of the store that it names. Older stores are removed in the background. */
export function storeFiles(nodes: LocalNodes, name: string, pattern: RegExp): string[] {
  const directory = groupDirectory(nodes, name);
  const store = join(directory, `store-${generationOf(nodes, name)}`);
  const within = readdirSync(store, { recursive: true, encoding: "utf8" }).map((file) => join(store, file));
  return [join(directory, "checkpoint"), ...within].filter((path) => pattern.test(path));
}

/** Flips a bit in every copy of `text` in a node's store, in place, as a disk would. Returns how many there were. */
export function flipIn(nodes: LocalNodes, name: string, text: string, pattern = /\.(ldb|table)$/): number {
  let flipped = 0;
  for (const path of storeFiles(nodes, name, pattern)) {
    const file = openUnlessGone(path);
    if (file === null) continue;
    const bytes = readFileSync(file);
    for (let at = bytes.indexOf(text); at !== -1; at = bytes.indexOf(text, at + 1), flipped += 1)
      writeSync(file, Buffer.of(bytes.readUInt8(at) ^ 1), 0, 1, at);
    closeSync(file);
  }
  return flipped;
}

/** Returns null if the file is gone, since a running store merges its tables and removes the old ones. */
function openUnlessGone(path: string): number | null {
  try {
    return openSync(path, "r+");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}
