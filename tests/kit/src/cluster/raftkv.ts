import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

/** The command as a user has it. */
export const RAFTKV = join(
  dirname(fileURLToPath(import.meta.resolve("@raftkv/cli"))),
  "..",
  "bin",
  "raftkv.cjs",
);
