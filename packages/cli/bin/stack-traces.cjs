// Translates positions in the bundle to positions in the compiled modules. Node.js's `SourceMap` is not used because
// it builds an object for each of several hundred thousand mappings, which would stall a node that logs an error.
"use strict";
const { readFileSync } = require("node:fs");
const paths = require("node:path");

const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const DIGITS = new Int8Array(128).fill(-1);
for (let digit = 0; digit < BASE64.length; digit += 1) DIGITS[BASE64.charCodeAt(digit)] = digit;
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

/** Returns `trace` with every position in a chunk of the directory `bundle` replaced. */
exports.translate = function translate(/** @type {string} */ trace, /** @type {string} */ bundle) {
  const inBundle = new RegExp(`(${bundle.replaceAll(/\W/g, "\\$&")}.[\\w.-]+\\.cjs):(\\d+):(\\d+)`, "g");
  const unknown = [...trace.matchAll(inBundle)].filter(([position]) => !translated.has(position));
  // A client can cause errors, so each chunk's map is read only once for a trace, and a known position costs nothing (C5).
  for (const file of new Set(unknown.map(([, name]) => name))) {
    const matches = unknown.filter(([, name]) => name === file);
    const map = JSON.parse(
      readFileSync(paths.join(bundle, `${paths.basename(file, ".cjs")}.map.json`), "utf8"),
    );
    const wanted = matches.map(([, , line, column]) => ({ line: line - 1, column: column - 1 }));
    for (const [index, found] of locate(map.mappings, wanted).entries()) {
      const [position] = matches[index];
      const source = found && `${paths.join(bundle, map.sources[found[0]])}:${found[1] + 1}:${found[2] + 1}`;
      translated.set(position, source ?? position);
    }
  }
  return trace.replaceAll(inBundle, (position) => translated.get(position));
};
