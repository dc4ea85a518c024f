// Jest compiles the client to CommonJS, which has no `import.meta`, and webpack replaces it with the build's own path.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { relative, resolve } from "node:path";
import { importsOf } from "./package/parts.mjs";

const ENTRY_POINTS = ["client/dist/bundle/index.js", "client/dist/bundle/adapters.js", "http/dist/index.js"];
const OURS = /^(?:\.|raft-ts|@raftkv\/)/;
const USE = /^(?!\s*(?:\/\/|\/?\*)).*\bimport\.meta\b/m;

/** Returns one line for each compiled module that the entry points import, and that uses `import.meta`. */
export function importMetaProblems(entryPoints = ENTRY_POINTS.map((path) => resolve("packages", path))) {
  const files = new Set(entryPoints);
  const problems = [];
  for (const file of files) {
    const text = readFileSync(file, "utf8");
    if (USE.test(text)) problems.push(`${relative(".", file)} uses import.meta, but the client imports it`);
    for (const name of importsOf(text)) if (OURS.test(name)) files.add(createRequire(file).resolve(name));
  }
  return problems;
}
