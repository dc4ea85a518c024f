// A node process imports this file first (--import), so that all its modules pass through the patch loader.
import { register } from "node:module";

// The bundle would bypass the loader.
process.env["RAFTKV_TEST_UNBUNDLED"] = "1";
register("./patch-loader.js", import.meta.url);
