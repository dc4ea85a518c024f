// A node process imports this file first (--import), so that all its modules pass through the patch loader.
import { register } from "node:module";

register("./patch-loader.js", import.meta.url);
