import { createHash } from "node:crypto";
import { existsSync, readFileSync, readdirSync, rmSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { firstDamaged, inventoryOf, readRecord, writeRecord } from "./checkout/inventory.mjs";
import { STATE, runUnderLock } from "./checkout/lock.mjs";
import { packageFolders } from "./install.mjs";
import { withProgress } from "./progress.mjs";

export const TSC = join("node_modules", "typescript", "bin", "tsc");
export const BUNDLE = join("packages", "cli", "dist", "bundle");
export const BUNDLER = join("scripts", "bundle.mjs");
export const PAGE_SOURCES = join("packages", "console", "page");
export const PAGE = join("packages", "console", "dist", "page.json");
const SYSTEMD = join("contrib", "systemd");

/** Returns the files that `raftkv setup` hands out. They are shipped in the bundle's folder. */
export function setupFiles() {
  return existsSync(SYSTEMD) ? readdirSync(SYSTEMD).map((name) => join(SYSTEMD, name)) : [];
}

/** Returns the source files of the console's page, in a fixed order. */
export function pageFiles() {
  const names = existsSync(PAGE_SOURCES) ? readdirSync(PAGE_SOURCES, { recursive: true }) : [];
  return names
    .filter((name) => name.includes("."))
    .map((name) => join(PAGE_SOURCES, name))
    .toSorted();
}

/** Pairs of a source folder and its output folder. */
const OUTPUTS = [
  ["src", "dist"],
  ["test", "dist-test"],
];
const COMPILED = /\.(?:js|d\.ts)(?:\.map)?$/;
/** The compiler's incremental state, which it keeps in the output folder. */
const BUILD_INFO = ".tsbuildinfo";
/** This file maps each output folder to the hash of its build info and to its inventory. */
const RECORD = join(STATE, "build.json");
/** This file holds a hash of the bundler's inputs, and the inventory of its output. */
const BUNDLE_RECORD = join(STATE, "bundle.json");

const projectFolders = () => [...packageFolders(), "examples"];
const productFolders = () => packageFolders().filter((folder) => dirname(folder) === "packages");

/**
 * Removes compiled files whose source is gone, and returns their paths. `tsc -b` leaves such files behind, so a deleted
 * test would keep passing and an import of a deleted module would keep compiling.
 */
export function pruneOutputs(folder) {
  const removed = [];
  for (const [from, to] of OUTPUTS) {
    const out = join(folder, to);
    if (!existsSync(out)) continue;
    for (const entry of readdirSync(out, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile() || !COMPILED.test(entry.name)) continue;
      const path = join(entry.parentPath, entry.name);
      const source = join(folder, from, relative(out, path).replace(COMPILED, ".ts"));
      if (existsSync(source)) continue;
      rmSync(path);
      removed.push(path);
    }
  }
  return removed;
}

/** Removes the build info, so that the compiler rewrites every file in the folder. */
function forgetBuild(out) {
  for (const name of readdirSync(out, { recursive: true })) {
    if (name.endsWith(BUILD_INFO)) rmSync(join(out, name));
  }
}

function buildInfoHash(out) {
  const path = join(out, BUILD_INFO);
  return existsSync(path) ? createHash("sha256").update(readFileSync(path)).digest("hex") : null;
}

/** A folder whose build info has changed was recompiled since it was recorded, so its inventory is ignored. */
function forgetDamagedBuilds() {
  for (const [out, { hash, files }] of Object.entries(readRecord(RECORD) ?? {})) {
    const damaged = firstDamaged(files);
    if (damaged === null || buildInfoHash(out) !== hash) continue;
    console.error(`${damaged} is not as the last build left it, so ${out} is compiled anew …`);
    forgetBuild(out);
  }
}

function recordBuild() {
  const record = {};
  for (const out of projectFolders().flatMap((folder) => OUTPUTS.map(([, to]) => join(folder, to)))) {
    const hash = buildInfoHash(out);
    if (hash !== null)
      record[out] = { hash, files: inventoryOf(out, (path) => /\.(?:map|tsbuildinfo|json)$/.test(path)) };
  }
  writeRecord(RECORD, record);
}

/** Bundles the command and the page, unless they are intact and their inputs are unchanged. Resolves with an exit code. */
async function bundle() {
  const inputs = createHash("sha256").update(readFileSync(BUNDLER)).update(readFileSync("pnpm-lock.yaml"));
  for (const folder of productFolders()) inputs.update(buildInfoHash(join(folder, "dist")) ?? "");
  for (const file of [...setupFiles(), ...pageFiles()]) inputs.update(readFileSync(file));
  const hash = inputs.digest("hex");
  const record = readRecord(BUNDLE_RECORD);
  if (record?.hash === hash && firstDamaged(record.files) === null) return 0;
  rmSync(BUNDLE_RECORD, { force: true });
  const code = await withProgress("bundling", () => runUnderLock(process.execPath, [BUNDLER]));
  const page = () => (existsSync(PAGE) ? { [PAGE]: statSync(PAGE).size } : {});
  if (code === 0)
    writeRecord(BUNDLE_RECORD, { hash, files: { ...inventoryOf(BUNDLE, () => false), ...page() } });
  return code;
}

/** Returns whether the packages' output is intact. It may still be older than the sources. */
export function isProductBuilt() {
  const record = readRecord(RECORD) ?? {};
  return (
    existsSync(BUNDLE_RECORD) &&
    productFolders()
      .map((folder) => join(folder, "dist"))
      .every((out) => record[out]?.hash === buildInfoHash(out) && firstDamaged(record[out].files) === null)
  );
}

/**
 * Resolves with the exit code of the compiler or the bundler. `productOnly` leaves out tests, benchmarks and examples.
 * `projects` names the only folders to compile, with what they import, and then nothing is bundled.
 */
export async function build({ productOnly = false, projects = null } = {}) {
  if (buildInfoHash("packages/cli/dist") === null)
    console.error("compiling, which takes a while the first time …");
  forgetDamagedBuilds();
  for (const folder of projectFolders()) pruneOutputs(folder);
  const args = [TSC, "-b", ...(projects ?? (productOnly ? productFolders() : []))];
  let code = await withProgress("compiling", () => runUnderLock(process.execPath, args));
  if (code === 0 && projects === null) code = await bundle();
  if (code < 127) recordBuild();
  return code;
}
