// The command `raftkv` of a checkout runs this before it loads. It compiles no changed sources, which would slow every call.
import { accessSync, constants } from "node:fs";
import { fileURLToPath } from "node:url";
import { isProductBuilt } from "../build.mjs";
import { isInstallWhole } from "../install.mjs";
import { waitForOthers, withLock } from "./lock.mjs";
import { makeReady } from "./ready.mjs";

process.chdir(fileURLToPath(new URL("../..", import.meta.url)));
try {
  accessSync(".", constants.W_OK);
} catch {
  // This user can neither install nor build here, as after root has run `npm link`.
  process.exit(0);
}
await waitForOthers(["start", "lock", "group"]);
if (!isInstallWhole() || !isProductBuilt()) {
  process.exitCode = await withLock("`raftkv`", () => makeReady({ productOnly: true }));
  if (process.exitCode === 0) await waitForOthers(["start"]);
}
