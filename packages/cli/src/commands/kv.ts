import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { delCommand } from "./kv/del.js";
import { getCommand } from "./kv/get.js";
import { historyCommand } from "./kv/history.js";
import { incrCommand } from "./kv/incr.js";
import { lsCommand } from "./kv/ls.js";
import { putCommand } from "./kv/put.js";
import { rangeCommand } from "./kv/range.js";
import { revertCommand } from "./kv/revert.js";
import { txnCommand } from "./kv/txn.js";
import { undeleteCommand, undoCommand } from "./kv/undo.js";
import { usageCommand } from "./kv/usage.js";
import { watchCommand } from "./kv/watch.js";

export function register(parser: Argv, chosen: Chosen): Argv {
  const commands = [putCommand, getCommand, delCommand, incrCommand, lsCommand, rangeCommand, watchCommand];
  commands.push(txnCommand, historyCommand, undoCommand, undeleteCommand, revertCommand, usageCommand);
  let built = parser.usage("$0 kv <command>\n\nReads, writes and watches keys.");
  for (const command of commands) built = command(built, chosen);
  return built;
}
