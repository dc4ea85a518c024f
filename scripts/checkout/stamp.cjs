// Tells whether the bundled command is that of the checkout's sources, by the sizes and times of the files.
// `raftkv` asks before every call in a checkout, so this file is CommonJS and reads no source.
"use strict";
const { existsSync, readFileSync, readdirSync, statSync } = require("node:fs");
const paths = require("node:path");
const { crc32 } = require("node:zlib");

const ROOT = paths.join(__dirname, "..", "..");
/** This file holds the stamps of the bundler's inputs and outputs. */
const STAMP = paths.join(ROOT, ".checkout", "bundle");
/** The command has this exit code for its own faults. */
const BROKEN_BUILD = 70;

/** Hidden files belong to editors, or to Finder. */
const isVisible = (name) => !name.startsWith(".");
const namesIn = (folder) =>
  existsSync(paths.join(ROOT, folder)) ? readdirSync(paths.join(ROOT, folder)).filter(isVisible) : [];
const inPackages = (...names) =>
  namesIn("packages")
    .filter((folder) => existsSync(`${ROOT}/packages/${folder}/package.json`))
    .flatMap((folder) => names.map((name) => `packages/${folder}/${name}`));

/** Returns a line for each file at or below `path`. */
function listing(path) {
  const stats = statSync(`${ROOT}/${path}`, { throwIfNoEntry: false });
  if (stats?.isDirectory() !== true) return `${path} ${stats?.size} ${stats?.mtimeMs}\n`;
  const names = readdirSync(`${ROOT}/${path}`).filter(isVisible);
  return names.map((name) => listing(`${path}/${name}`)).join("");
}

const stampOf = (paths) => String(crc32(paths.map(listing).join("")));

function inputs() {
  const shared = ["pnpm-lock.yaml", "scripts/bundle.mjs", "contrib/systemd"];
  return stampOf([...shared, ...inPackages("src", "page", "package.json")]);
}

/** Returns the stamp of a bundle that was made from `given`, with the outputs as they are now. */
function stamp(given) {
  const loaded = [
    "node_modules/.raftkv-install",
    "node_modules/.package-lock.json",
    ...inPackages("dist/index.js"),
  ];
  return `${given} ${stampOf([...inPackages("dist/bundle", "dist/page.json"), ...loaded])}`;
}

const isBundled = (given = inputs()) => existsSync(STAMP) && readFileSync(STAMP, "utf8") === stamp(given);

/** Returns once the bundle is current and no other command builds or starts. It exits if the build fails. */
function beforeCommand() {
  if (namesIn(".checkout/claims").length === 0 && isBundled()) return;
  const args = [paths.join(__dirname, "before-command.mjs")];
  const { status } = require("node:child_process").spawnSync(process.execPath, args, {
    stdio: ["ignore", 2, 2],
  });
  if (status !== 0) process.exit(BROKEN_BUILD);
}

module.exports = { STAMP, beforeCommand, inputs, isBundled, isVisible, stamp, stampOf };
