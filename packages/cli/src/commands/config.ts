import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { applyCommand } from "./config/apply.js";
import { runCommand } from "./config/run.js";
import { showCommand } from "./config/show.js";
import { statusCommand } from "./config/status.js";
import { watchCommand } from "./config/watch.js";

export function register(parser: Argv, chosen: Chosen): Argv {
  let built = parser.usage(
    "$0 config <command>\n\nReleases settings from a file, and passes them to programs.",
  );
  for (const command of [applyCommand, showCommand, watchCommand, runCommand, statusCommand])
    built = command(built, chosen);
  return built;
}
