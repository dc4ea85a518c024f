import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

/** The path of the `raftkv` command. */
export const RAFTKV = join(
  dirname(fileURLToPath(import.meta.resolve("@raftkv/cli"))),
  "..",
  "bin",
  "raftkv.cjs",
);
