// Translates positions in a bundle to the compiled modules, and in a checkout onward to the sources. Node.js's `SourceMap`
// is not used because it builds an object for each of several hundred thousand mappings, which would stall a node that
// logs an error. `--enable-source-maps` would also read every map at the start.
"use strict";
const { existsSync, readFileSync } = require("node:fs");
const paths = require("node:path");
const { pathToFileURL } = require("node:url");

const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const DIGITS = new Int8Array(128).fill(-1);
for (let digit = 0; digit < BASE64.length; digit += 1) DIGITS[BASE64.charCodeAt(digit)] = digit;
/** The path from the root to a script that is neither hidden nor a library's. */
const FILE = /(?:[/\\](?!node_modules)\w[\w.-]*)+\.c?js/;
/** @type {Map<string, string>} */
const translated = new Map();

/**
 * Decodes a source map's mappings (ECMA-426) in one pass, and returns the source's index, line and column for each of the
 * wanted positions in the chunk. All numbers count from 0.
 */
function locate(/** @type {string} */ mappings, /** @type {{ line: number, column: number }[]} */ wanted) {
  /** @type {(number[] | null)[]} */
  const found = wanted.map(() => null);
  const lines = new Set(wanted.map(({ line }) => line));
  const lastLine = Math.max(...lines);
  // The fields are the chunk's column, the source's index, line and column, and the index of a name.
  const totals = [0, 0, 0, 0, 0];
  let isWanted = lines.has(0);
  for (
    let at = 0, line = 0, field = 0, value = 0, shift = 0;
    at <= mappings.length && line <= lastLine;
    at += 1
  ) {
    const digit = at < mappings.length ? DIGITS[mappings.charCodeAt(at)] : -1;
    if (digit >= 0) {
      value |= (digit & 31) << shift;
      shift += 5;
      if (digit >= 32) continue;
      totals[field++] += value & 1 ? -(value >> 1) : value >> 1;
      value = shift = 0;
      continue;
    }
    if (isWanted && field > 0)
      for (const [index, position] of wanted.entries())
        if (position.line === line && (found[index] === null || totals[0] <= position.column))
          found[index] = totals.slice(1, 4);
    field = 0;
    if (mappings[at] !== ";") continue;
    totals[0] = 0;
    isWanted = lines.has((line += 1));
  }
  return found;
}

/** Returns `trace` with every position replaced that is in a file below `root` with a map. */
exports.translate = function translate(/** @type {string} */ trace, /** @type {string} */ root) {
  const prefixes = [pathToFileURL(root).href, root].map((prefix) => prefix.replaceAll(/\W/g, "\\$&"));
  const compiled = new RegExp(`(?:${prefixes.join("|")})(${FILE.source}):(\\d+):(\\d+)`, "g");
  const unknown = [...trace.matchAll(compiled)].filter(([position]) => !translated.has(position));
  // A client can cause errors, so each chunk's map is read only once for a trace, and a known position costs nothing (C5).
  for (const file of new Set(unknown.map(([, name]) => name))) {
    const matches = unknown.filter(([, name]) => name === file);
    const path = paths.join(root, file.endsWith(".cjs") ? file.replace(/cjs$/, "map.json") : `${file}.map`);
    const map = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : { mappings: "" };
    const wanted = matches.map(([, , line, column]) => ({ line: line - 1, column: column - 1 }));
    for (const [index, found] of locate(map.mappings, wanted).entries()) {
      const [position] = matches[index];
      const source =
        found && `${paths.join(path, "..", map.sources[found[0]])}:${found[1] + 1}:${found[2] + 1}`;
      translated.set(position, source === null ? position : translate(source, root));
    }
  }
  return trace.replaceAll(compiled, (position) => translated.get(position));
};
