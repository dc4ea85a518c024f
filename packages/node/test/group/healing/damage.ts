import { closeSync, openSync, readFileSync, readdirSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { TestNodes } from "../../support/nodes.js";

export function groupDirectory(nodes: TestNodes, name: string): string {
  return join(nodes.option(name).dataDir, "groups", "1");
}

export function storeFiles(nodes: TestNodes, name: string, pattern: RegExp): string[] {
  const directory = groupDirectory(nodes, name);
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return names.filter((file) => pattern.test(file)).map((file) => join(directory, file));
}

/** Flips a bit in every copy of `text` in a node's store, in place, as a disk would. @throws {Error} there is none. */
export function flipIn(nodes: TestNodes, name: string, text: string, pattern = /\.(ldb|table)$/): void {
  let flipped = 0;
  for (const path of storeFiles(nodes, name, pattern)) {
    const bytes = readFileSync(path);
    const file = openSync(path, "r+");
    for (let at = bytes.indexOf(text); at !== -1; at = bytes.indexOf(text, at + 1), flipped += 1)
      writeSync(file, Buffer.of(bytes.readUInt8(at) ^ 1), 0, 1, at);
    closeSync(file);
  }
  if (flipped === 0) throw new Error(`the store of ${name} does not hold ${text}`);
}
