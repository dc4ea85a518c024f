// Translates positions in the bundle to positions in the compiled modules. Node.js's `SourceMap` is not used because
// it builds an object for each of several hundred thousand mappings, which would stall a node that logs an error.
"use strict";
const { readFileSync } = require("node:fs");
const paths = require("node:path");

const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/** @type {Map<string, string>} */
const translated = new Map();

/** Decodes the variable-length numbers of one segment of a source map (ECMA-426), and adds them to `totals`. */
function addSegment(/** @type {string} */ segment, /** @type {number[]} */ totals) {
  for (let at = 0, field = 0, value = 0, shift = 0; at < segment.length; at += 1) {
    const digit = BASE64.indexOf(segment[at]);
    value |= (digit & 31) << shift;
    shift += 5;
    if (digit >= 32) continue;
    totals[field++] += value & 1 ? -(value >> 1) : value >> 1;
    value = shift = 0;
  }
}

/** Returns the source's index, line and column for a position in a chunk. All numbers count from 0. */
function locate(/** @type {string} */ mappings, /** @type {number} */ line, /** @type {number} */ column) {
  // The fields are the chunk's column, the source's index, line and column, and the index of a name.
  const totals = [0, 0, 0, 0, 0];
  const lines = mappings.split(";", line + 1);
  for (const earlier of lines.slice(0, line))
    for (const segment of earlier.split(",")) addSegment(segment, totals);
  totals[0] = 0;
  let found = null;
  for (const segment of lines[line]?.match(/[^,]+/g) ?? []) {
    addSegment(segment, totals);
    if (found === null || totals[0] <= column) found = totals.slice(1, 4);
  }
  return found;
}

/** Returns `trace` with every position in a chunk of the directory `bundle` replaced. */
exports.translate = function translate(/** @type {string} */ trace, /** @type {string} */ bundle) {
  const inBundle = new RegExp(`(${bundle.replaceAll(/\W/g, "\\$&")}.[\\w.-]+\\.cjs):(\\d+):(\\d+)`, "g");
  return trace.replaceAll(inBundle, (position, file, line, column) => {
    if (!translated.has(position)) {
      const map = JSON.parse(
        readFileSync(paths.join(bundle, `${paths.basename(file, ".cjs")}.map.json`), "utf8"),
      );
      const found = locate(map.mappings, line - 1, column - 1);
      translated.set(
        position,
        found === null
          ? position
          : `${paths.join(bundle, map.sources[found[0]])}:${found[1] + 1}:${found[2] + 1}`,
      );
    }
    return translated.get(position);
  });
};
