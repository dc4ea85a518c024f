// A node process imports this file first (--import), so that all its modules pass through the patch loader.
import modules from "node:module";
import type { LoadFnOutput } from "node:module";
import { patched } from "./patch-loader.js";

type Load = (
  url: string,
  context: object,
  next: (url: string, context: object) => LoadFnOutput,
) => LoadFnOutput;

// The bundle would bypass the loader.
process.env["RAFTKV_TEST_UNBUNDLED"] = "1";
// Node.js 20 lacks `registerHooks`, and Node.js 26 warns of `register`.
const { registerHooks } = modules as { registerHooks?: (hooks: { load: Load }) => void };
if (registerHooks !== undefined)
  registerHooks({ load: (url, context, next) => patched(url, next(url, context)) });
else modules.register("./patch-loader.js", import.meta.url);
