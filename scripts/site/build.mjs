// `npm run docs` builds the site of the manual and the API.
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { STATE, withLock } from "../checkout/lock.mjs";
import { run } from "../child.mjs";
import { installInto } from "../install.mjs";

/** These are not in the lockfile, because typedoc cannot use our TypeScript 7, and no other script needs them. */
const TOOLS = ["typedoc@0.28.20", "typescript@5.9.3"];
const PREFIX = resolve(STATE, "site-tools", TOOLS.join("-"));

async function installTools() {
  const record = join(PREFIX, "installed");
  if (existsSync(record)) return 0;
  console.error(`installing ${TOOLS.join(" and ")} …`);
  rmSync(dirname(PREFIX), { recursive: true, force: true });
  const code = await installInto(PREFIX, TOOLS);
  if (code === 0) writeFileSync(record, "");
  return code;
}

/** Resolves with an exit code. The arguments go to typedoc. */
export async function buildSite(args) {
  // The command in `bin` runs this file in a child, and exits with 0 if a signal ends that.
  const typedoc = join(PREFIX, "node_modules", "typedoc", "dist", "cli.js");
  const code =
    (await withLock("`npm run docs`", installTools)) ||
    (await run(process.execPath, [typedoc, "--options", "scripts/site/typedoc.mjs", ...args]));
  if (code === 0) console.log(`Open ${pathToFileURL("site/index.html").href}`);
  return code;
}
