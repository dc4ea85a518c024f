// The root's `prepack` and `postpack`. A plain `npm pack` packs files in place, so their imports are made relative
// while it runs. The checkout still works in that state. If npm is killed, the next build recompiles the changed files.
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { compilerRecords } from "../build.mjs";
import { STATE, acquire, release } from "../checkout/lock.mjs";
import { makeReady } from "../checkout/ready.mjs";
import { makeImportsRelative } from "./parts.mjs";

/** The compiler's original output is kept here meanwhile, under URL-encoded paths. */
const ORIGINALS = join(STATE, "originals");
/** npm is the parent of both scripts, so the lock is held in its name. */
const NPM_PID = process.ppid;

async function begin() {
  await import("../node-version.mjs");
  await acquire("`npm pack`", NPM_PID);
  const code = await makeReady({ productOnly: true, types: "declared" });
  if (code !== 0) return code;
  rmSync(ORIGINALS, { recursive: true, force: true });
  mkdirSync(ORIGINALS, { recursive: true });
  const setAside = (file) => renameSync(file, join(ORIGINALS, encodeURIComponent(file)));
  for (const file of compilerRecords()) setAside(file);
  makeImportsRelative(".", (file, text) => {
    setAside(file);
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

// npm also runs both scripts around `npm run pack`, because of their pre- and post- names.
if (["pack", "publish"].includes(process.env.npm_command)) {
  process.chdir(fileURLToPath(new URL("../..", import.meta.url)));
  process.exitCode = process.argv[2] === "begin" ? await begin() : end();
}
