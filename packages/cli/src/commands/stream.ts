import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { appendCommand } from "./stream/append.js";
import { deleteCommand, fenceCommand, trimCommand } from "./stream/change.js";
import { createCommand } from "./stream/create.js";
import { readCommand } from "./stream/read.js";
import { serveCommand } from "./stream/serve.js";
import { infoCommand, listCommand } from "./stream/show.js";

const COMMANDS = [
  appendCommand,
  readCommand,
  listCommand,
  infoCommand,
  createCommand,
  trimCommand,
  fenceCommand,
  deleteCommand,
  serveCommand,
];

export function register(parser: Argv, chosen: Chosen): Argv {
  let built = parser.usage("$0 stream <command>\n\nA stream is an ordered list of records, numbered from 0.");
  for (const command of COMMANDS) built = command(built, chosen);
  return built;
}
