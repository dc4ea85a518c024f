// Compiles a clone that has no pnpm, and makes the package `raftkv` of it.
import { existsSync, mkdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { TSC, forgetBuild, pruneOutputs } from "../build.mjs";
import { runUnderLock, withLock } from "../checkout/lock.mjs";
import { withProgress } from "../progress.mjs";
import { makeImportsRelative, partsIn } from "./parts.mjs";

/** Set for the npm that this script starts. */
const NESTED = "RAFTKV_PREPARING";

/**
 * `npm install --global` prepares a clone without installing its dependencies there (see global-link.mjs), so they are fetched here.
 * That npm runs no scripts, and the variable stops a version that would: this script must never start itself.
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

/** The links that let the parts find each other exist only while they are compiled: they would open every boundary. */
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
    // npm does not read the lockfile, and a newer library's types are no reason to refuse an install.
    const args = [TSC, "-b", "--noCheck", ...parts.map(({ folder }) => folder)];
    return await withProgress("compiling", () => runUnderLock(process.execPath, args));
  } finally {
    for (const link of links) rmSync(link);
  }
}

/** Resolves with an exit code. npm calls `prepare` more than once, so a clone that is compiled is left alone. */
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
