// The root's `prepare` script. It builds the package `raftkv` in the clone that is made for an install from a git URL.
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { withLock } from "../checkout/lock.mjs";
import { makeReady } from "../checkout/ready.mjs";
import { prepareClone } from "./clone.mjs";
import { isCloneOfNpm, removeLinkToClone } from "./global-link.mjs";

/** pnpm 12, pnpm 10 and yarn 1 give their clones these names. Nothing else tells such a clone from a checkout. */
const OTHER_CLONES = /^\.tmp\w{6}$|^_tmp_\d+_\w+$|\.prepare$/;
/**
 * For a tarball, `prepack` builds the checkout. For `npx raftkv` the command does, since npx hides this script's
 * output.
 */
const BUILT_ELSEWHERE = ["pack", "publish", "exec"];

const root = fileURLToPath(new URL("../..", import.meta.url));
const { npm_command: command, npm_execpath: manager = "", npm_config_global_prefix: prefix } = process.env;
await import("../node-version.mjs");
process.chdir(root);
if (isCloneOfNpm(root) || OTHER_CLONES.test(basename(root))) {
  process.exitCode = await prepareClone();
  removeLinkToClone(root, prefix);
} else if (!basename(manager).startsWith("pnpm") && !BUILT_ELSEWHERE.includes(command)) {
  // A project that links this checkout, as `npm link` does, imports its build.
  process.exitCode = await withLock("npm's `prepare`", () => makeReady({ productOnly: true }));
}
