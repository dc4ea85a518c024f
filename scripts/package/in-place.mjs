// `prepack` and `postpack` of the root. A plain `npm pack` takes the files from where they lie, so their imports are relative while it runs.
// They work in the checkout like that too. If npm is killed meanwhile, the next build notices the changed files and compiles them anew.
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { STATE, acquire, release } from "../checkout/lock.mjs";
import { makeReady } from "../checkout/ready.mjs";
import { makeImportsRelative } from "./parts.mjs";

/** The files wait here as the compiler wrote them, each under its encoded path. */
const ORIGINALS = join(STATE, "originals");
/** npm is the parent of both scripts, and holds the lock from the first to the second. */
const NPM_PID = process.ppid;

async function begin() {
  await import("../node-version.mjs");
  await acquire("`npm pack`", NPM_PID);
  const code = await makeReady({ productOnly: true });
  if (code !== 0) return code;
  rmSync(ORIGINALS, { recursive: true, force: true });
  mkdirSync(ORIGINALS, { recursive: true });
  makeImportsRelative(".", (file, text) => {
    renameSync(file, join(ORIGINALS, encodeURIComponent(file)));
    writeFileSync(file, text);
  });
  return 0;
}

function end() {
  for (const name of existsSync(ORIGINALS) ? readdirSync(ORIGINALS) : [])
    renameSync(join(ORIGINALS, name), decodeURIComponent(name));
  release("lock", NPM_PID);
  return 0;
}

// npm also runs both around `npm run pack`, for their names.
if (["pack", "publish"].includes(process.env.npm_command)) {
  process.chdir(fileURLToPath(new URL("../..", import.meta.url)));
  process.exitCode = process.argv[2] === "begin" ? await begin() : end();
}
