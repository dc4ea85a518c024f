// In a checkout, `raftkv` runs this file first if its bundle is outdated, or if another command builds or starts.
import { accessSync, constants } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { waitForOthers, withLock } from "./lock.mjs";
import { makeReady } from "./ready.mjs";
import { isBundled } from "./stamp.cjs";

process.chdir(fileURLToPath(new URL("../..", import.meta.url)));
try {
  accessSync(".", constants.W_OK);
} catch {
  // The checkout is read-only for this user, for example after root has run `npm link`.
  if (!isBundled())
    console.error(`warning: ${process.cwd()} has changed since its owner ran \`npm run build\``);
  process.exit(0);
}
await waitForOthers(["start", "lock", "group"]);
if (!isBundled()) {
  process.exitCode = await withLock("`raftkv`", () => makeReady({ productOnly: true }));
  if (process.exitCode === 0) await waitForOthers(["start"]);
  else
    console.error(
      `error: the build failed; \`node ${resolve("packages/cli/bin/raftkv.cjs")}\` runs the last one`,
    );
}
