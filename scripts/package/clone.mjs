// Compiles a package manager's temporary clone without pnpm, and turns it into the package `raftkv`.
import { existsSync, mkdirSync, symlinkSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { BUNDLER, TSC } from "../build.mjs";
import { run } from "../child.mjs";
import { withProgress } from "../progress.mjs";
import { stripAll } from "../strip-types.mjs";
import { isCloneOfNpm } from "./global-link.mjs";
import { makeImportsRelative, partsIn } from "./parts.mjs";

/** This variable is set for the npm that this script starts. */
const NESTED = "RAFTKV_PREPARING";
/** pnpm 12, earlier pnpms and yarn 1 give their clones these names. Nothing else tells such a clone from a checkout. */
const OTHER_CLONES = /^\.tmp\w{6}$|^_tmp_\w+$|\.[0-9a-f]{40}\.prepare$/;

/** Returns whether a package manager has made `folder` for an install. Bun prepares its clone in `node_modules`. */
export function isTemporaryClone(folder) {
  return (
    isCloneOfNpm(folder) ||
    OTHER_CLONES.test(basename(folder)) ||
    basename(dirname(folder)) === "node_modules"
  );
}

/**
 * `npm install --global` prepares a clone without installing its dependencies (see global-link.mjs), so they are
 * fetched here. The nested npm is told to run no scripts. If it runs them anyway, `NESTED` prevents a recursion.
 */
function fetchCompiler() {
  const args = ["install", "--ignore-scripts", "--global=false", "--location=project", "--prefix=."];
  args.push(
    "--include=dev",
    "--include=optional",
    "--no-save",
    "--no-audit",
    "--no-fund",
    "--loglevel=error",
  );
  return withProgress("installing", () => run("npm", args, { env: { ...process.env, [NESTED]: "1" } }));
}

function compile(parts) {
  for (const { folder, manifest } of parts) {
    const link = join("node_modules", manifest.name);
    if (existsSync(link)) continue;
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(resolve(folder), link);
  }
  // npm ignores the lockfile, and type errors from a newer library must not fail an install.
  const folders = parts.map(({ folder }) => folder);
  const declare = () => run(process.execPath, [TSC, "-b", "--noCheck", ...folders]);
  return withProgress(
    "compiling",
    async () => (await stripAll(folders, ["src"])) || (await declare()) || run(process.execPath, [BUNDLER]),
  );
}

/** Resolves with an exit code. npm calls `prepare` more than once, so a compiled clone is left alone. */
export async function prepareClone() {
  if (process.env[NESTED] !== undefined) return 0;
  if (existsSync("packages/cli/dist/index.js")) return 0;
  console.error("compiling raftkv …");
  const parts = partsIn(".");
  const code = (existsSync(TSC) ? 0 : await fetchCompiler()) || (await compile(parts));
  if (code === 0) makeImportsRelative(".");
  return code;
}
