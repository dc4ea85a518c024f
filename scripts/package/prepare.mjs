// `prepare` of the root: makes the package `raftkv` of the clone that npm takes for `npm install git+URL`.
// npm also runs it for every `npx raftkv` in the checkout, so where everything is compiled it ends at once.
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { removeLinkToClone } from "./global-link.mjs";

process.chdir(fileURLToPath(new URL("../..", import.meta.url)));
if (!existsSync("packages/cli/dist/index.js")) {
  await import("../node-version.mjs");
  const { prepareClone } = await import("./clone.mjs");
  process.exitCode = await prepareClone();
}
removeLinkToClone(process.cwd(), process.env.npm_config_global_prefix);
