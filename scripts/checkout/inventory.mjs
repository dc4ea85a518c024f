// Records the files of an install or a build, so that a later command notices missing or truncated ones.
// pnpm and the compiler would not notice, because both trust their own records.
import { lstatSync, mkdirSync, readFileSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { ifWritable } from "./lock.mjs";

/** @typedef {Record<string, number>} Inventory The size of each file and link, by its path. */

/** @returns {Inventory} */
export function inventoryOf(folder, isSkipped, inventory = {}) {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = `${folder}/${entry.name}`;
    if (isSkipped(path)) continue;
    if (entry.isDirectory()) inventoryOf(path, isSkipped, inventory);
    else inventory[path] = lstatSync(path).size;
  }
  return inventory;
}

function sizeOf(path) {
  try {
    return lstatSync(path).size;
  } catch {
    return null;
  }
}

/** Returns the first path that is missing or has changed its size, or null. */
export function firstDamaged(inventory) {
  return Object.keys(inventory).find((path) => sizeOf(path) !== inventory[path]) ?? null;
}

/** Returns null for a record that is missing or cannot be read. */
export function readRecord(path) {
  try {
    return JSON.parse(readFileSync(path, "utf8"));
  } catch {
    return null;
  }
}

export function writeRecord(path, record) {
  ifWritable(() => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(`${path}.new`, JSON.stringify(record));
    renameSync(`${path}.new`, path);
  });
}
