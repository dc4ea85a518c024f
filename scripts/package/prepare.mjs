// The root's `prepare` script. It builds the package `raftkv` in the clone that npm makes for `npm install git+URL`.
import { fileURLToPath } from "node:url";
import { isCloneOfNpm, removeLinkToClone } from "./global-link.mjs";

/**
 * For a tarball, `prepack` builds the checkout. For `npx raftkv` the command does, since npx hides this script's
 * output.
 */
const BUILT_ELSEWHERE = ["pack", "publish", "exec"];

process.chdir(fileURLToPath(new URL("../..", import.meta.url)));
if (isCloneOfNpm(process.cwd()) || !BUILT_ELSEWHERE.includes(process.env.npm_command)) {
  await import("../node-version.mjs");
  const { prepareClone } = await import("./clone.mjs");
  process.exitCode = await prepareClone();
  removeLinkToClone(process.cwd(), process.env.npm_config_global_prefix);
}
