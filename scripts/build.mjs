import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { ifWritable, runUnderLock } from "./checkout/lock.mjs";
import { STAMP, inputs, isBundled, isVisible, stamp } from "./checkout/stamp.cjs";
import { packageFolders } from "./install.mjs";
import { withProgress } from "./progress.mjs";
import { removeOutdatedDeclarations, stripAll } from "./strip-types.mjs";

export const TSC = join("node_modules", "typescript", "bin", "tsc");
export const BUNDLE = join("packages", "cli", "dist", "bundle");
export const CLIENT_BUNDLE = join("packages", "client", "dist", "bundle");
/** The client's entry points that are in its bundle. */
export const CLIENT_ENTRIES = ["index.js", "adapters.js", "internal.js"];
export const SERVER_BUNDLE = join("packages", "server", "dist", "bundle");
export const BUNDLER = join("scripts", "bundle.mjs");
export const PAGE_SOURCES = join("packages", "console", "page");
export const PAGE = join("packages", "console", "dist", "page.json");
const SYSTEMD = join("contrib", "systemd");

/** Returns the files that `raftkv setup` hands out. They are shipped in the bundle's folder. */
export function setupFiles() {
  return existsSync(SYSTEMD)
    ? readdirSync(SYSTEMD)
        .filter(isVisible)
        .map((name) => join(SYSTEMD, name))
    : [];
}

/** Returns the source files of the console's page, in a fixed order. */
export function pageFiles() {
  const names = existsSync(PAGE_SOURCES) ? readdirSync(PAGE_SOURCES, { recursive: true }) : [];
  return names
    .filter((name) => name.includes(".") && name.split("/").every(isVisible))
    .map((name) => join(PAGE_SOURCES, name))
    .toSorted();
}

const productFolders = () => packageFolders().filter((folder) => dirname(folder) === "packages");

/** The compiler trusts these records, so it rewrites no declaration that somebody else has changed. */
export const compilerRecords = () =>
  productFolders()
    .map((folder) => join(folder, "dist", ".tsbuildinfo"))
    .filter((path) => existsSync(path));

async function bundle(given) {
  if (isBundled(given)) return 0;
  console.error("building raftkv …");
  ifWritable(() => rmSync(STAMP, { force: true }));
  const code = await withProgress("building", () => runUnderLock(process.execPath, [BUNDLER]));
  if (code === 0) writeFileSync(STAMP, stamp(given));
  return code;
}

/**
 * Compiles and bundles what has changed, and resolves with an exit code. `productOnly` leaves out tests, benchmarks and
 * examples. `types` is "checked", "declared" for the packages' declarations without a check, or "none".
 */
export async function build({ productOnly = false, types = "none" } = {}) {
  // The stamp is taken first, so that a source that changes during the build counts as newer.
  const given = inputs();
  const stripped = productOnly
    ? await stripAll(productFolders(), ["src"])
    : await stripAll([...packageFolders(), "examples"]);
  if (types === "none") ifWritable(() => productFolders().forEach(removeOutdatedDeclarations));
  const code = stripped || (await bundle(given));
  if (code !== 0 || types === "none") return code;
  const args =
    types === "declared" ? ["--noCheck", ...productFolders()] : productOnly ? productFolders() : [];
  return withProgress("compiling the types", () => runUnderLock(process.execPath, [TSC, "-b", ...args]));
}
