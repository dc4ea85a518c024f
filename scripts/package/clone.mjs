// Compiles a clone that has no pnpm, and makes the package `raftkv` of it.
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { TSC, pruneOutputs } from "../build.mjs";
import { run } from "../child.mjs";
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
  return withProgress("installing", () => run("npm", args, { env: { ...process.env, [NESTED]: "1" } }));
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
    return await withProgress("compiling", () => run(process.execPath, args));
  } finally {
    for (const link of links) rmSync(link);
  }
}

/** Without its records the compiler writes every file anew, so the next build of a checkout undoes what was done here. */
function forgetBuild(parts) {
  for (const { folder } of parts) {
    const dist = join(folder, "dist");
    for (const name of readdirSync(dist, { recursive: true })) {
      if (name.endsWith(".tsbuildinfo")) rmSync(join(dist, name));
    }
  }
}

/** Resolves with an exit code. */
export async function prepareClone(env = process.env) {
  if (env[NESTED] !== undefined) return 0;
  console.error("compiling raftkv …");
  const parts = partsIn(".");
  const code = (existsSync(TSC) ? 0 : await fetchCompiler()) || (await compile(parts));
  if (code !== 0) return code;
  forgetBuild(parts);
  makeImportsRelative(".");
  return 0;
}
