// The root's `prepare` script. It builds the package `raftkv` in the clone that is made for an install from a git URL.
import { rmSync } from "node:fs";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { compilerRecords } from "../build.mjs";
import { withLock } from "../checkout/lock.mjs";
import { makeReady } from "../checkout/ready.mjs";
import { isTemporaryClone, prepareClone } from "./clone.mjs";
import { removeLinkToClone } from "./global-link.mjs";
import { removeDeadLinks } from "./pages.mjs";
import { makeImportsRelative } from "./parts.mjs";

/**
 * For a tarball, `prepack` builds the checkout. For `npx raftkv` the command does, since npx hides this script's
 * output.
 */
const BUILT_ELSEWHERE = ["pack", "publish", "exec"];

const root = fileURLToPath(new URL("../..", import.meta.url));
const { npm_command: command, npm_execpath: manager = "", npm_config_global_prefix: prefix } = process.env;
await import("../node-version.mjs");
process.chdir(root);
if (isTemporaryClone(root)) {
  process.exitCode = await prepareClone();
  removeDeadLinks(".");
  removeLinkToClone(root, prefix);
} else if (!basename(manager).startsWith("pnpm") && !BUILT_ELSEWHERE.includes(command)) {
  // A project that links this checkout, as `npm link` does, imports its build.
  process.exitCode = await withLock("npm's `prepare`", async () => {
    const code = await makeReady({ productOnly: true, types: "declared" });
    // With this option npm copies the folder without running `prepack`. The next build undoes the change.
    if (code === 0 && process.env.npm_config_install_links === "true") {
      for (const file of compilerRecords()) rmSync(file);
      makeImportsRelative(".");
    }
    return code;
  });
}
