// `prepare` of the root: makes the package `raftkv` of the clone that npm takes for `npm install git+URL`.
import { fileURLToPath } from "node:url";
import { isCloneOfNpm, removeLinkToClone } from "./global-link.mjs";

/** In a checkout, `prepack` has built for a tarball. For `npx raftkv` the command builds, since npx hides what is printed here. */
const BUILT_ELSEWHERE = ["pack", "publish", "exec"];

process.chdir(fileURLToPath(new URL("../..", import.meta.url)));
if (isCloneOfNpm(process.cwd()) || !BUILT_ELSEWHERE.includes(process.env.npm_command)) {
  await import("../node-version.mjs");
  const { prepareClone } = await import("./clone.mjs");
  process.exitCode = await prepareClone();
  removeLinkToClone(process.cwd(), process.env.npm_config_global_prefix);
}
