// In a checkout, `raftkv` runs this file first. Changed sources are not recompiled, since that would slow every call.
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
  // The checkout is read-only for this user, for example after root has run `npm link`.
  process.exit(0);
}
await waitForOthers(["start", "lock", "group"]);
if (!isInstallWhole() || !isProductBuilt()) {
  process.exitCode = await withLock("`raftkv`", () => makeReady({ productOnly: true }));
  if (process.exitCode === 0) await waitForOthers(["start"]);
}
