// Compiles a clone without pnpm, and turns it into the package `raftkv`.
import { existsSync, mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { BUNDLER, TSC, forgetBuild, pruneOutputs } from "../build.mjs";
import { runUnderLock, withLock } from "../checkout/lock.mjs";
import { withProgress } from "../progress.mjs";
import { makeImportsRelative, partsIn } from "./parts.mjs";

/** This variable is set for the npm that this script starts. */
const NESTED = "RAFTKV_PREPARING";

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
  return withProgress("installing", () =>
    runUnderLock("npm", args, { env: { ...process.env, [NESTED]: "1" } }),
  );
}

/**
 * The links between the packages exist only during compilation, because they would let any package import any other.
 */
async function compile(parts) {
  const links = [];
  try {
    for (const { folder, manifest } of parts) {
      pruneOutputs(folder);
      const link = join("node_modules", manifest.name);
      if (existsSync(link)) continue;
      mkdirSync(dirname(link), { recursive: true });
      symlinkSync(resolve(folder), link);
      links.push(link);
    }
    // npm ignores the lockfile, and type errors from a newer library must not fail an install.
    const args = [TSC, "-b", "--noCheck", ...parts.map(({ folder }) => folder)];
    return await withProgress(
      "compiling",
      async () => (await runUnderLock(process.execPath, args)) || runUnderLock(process.execPath, [BUNDLER]),
    );
  } finally {
    for (const link of links) rmSync(link);
  }
}

/** Resolves with an exit code. npm calls `prepare` more than once, so a compiled clone is left alone. */
export async function prepareClone() {
  if (process.env[NESTED] !== undefined) return 0;
  return withLock("npm's `prepare`", async () => {
    if (existsSync("packages/cli/dist/index.js")) return 0;
    console.error("compiling raftkv …");
    const parts = partsIn(".");
    const code = (existsSync(TSC) ? 0 : await fetchCompiler()) || (await compile(parts));
    // The next build of a checkout must check the types, and undo the rewritten imports.
    for (const dist of parts.map(({ folder }) => join(folder, "dist")).filter(existsSync)) forgetBuild(dist);
    if (code === 0) makeImportsRelative(".");
    return code;
  });
}
