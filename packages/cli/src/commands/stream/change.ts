import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { EXIT, counted, usageError } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import { nonEmptyText } from "../../input/byte-text.js";
import { wholeNumber } from "../../input/numbers.js";
import { say, sayDone, sayJson } from "../../output/output.js";
import { flagOption, requiredOperand } from "../../input/shared-options.js";
import { streamOptions } from "./options.js";
import { streamNotFound } from "./show.js";

export function trimCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "trim <name> <seq>",
    "delete the records before a sequence number",
    (command) =>
      streamOptions(command)
        .positional("seq", requiredOperand("the first record to keep"))
        .example("$0 stream trim orders 1000", "delete records 0 to 999"),
    chosen.runs(async (context, argv) => {
      const name = nonEmptyText("NAME", argv.name);
      const seq = wholeNumber("SEQ", argv.seq);
      const info = await withClient(context, argv, (client, timeoutMs) =>
        client.stream(name).trim(seq, { timeoutMs }),
      );
      if (argv.json) sayJson(context, info);
      else say(context, `trimmed below ${info.first}, ${counted(info.next - info.first, "record")} left`);
      return EXIT.done;
    }),
  );
}

export function fenceCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "fence <name> [token]",
    "set a token, and reject appends that have a different one",
    (command) =>
      streamOptions(command)
        .positional("token", { type: "string", describe: "any text, such as a lock's fencing token" })
        .option("clear", flagOption("remove the fence"))
        .example("$0 stream fence orders writer-2", "`append --fence writer-1` now fails")
        .example("$0 stream fence orders --clear", "accept any token again"),
    chosen.runs(async (context, argv) => {
      const name = nonEmptyText("NAME", argv.name);
      if (argv.clear === (argv.token !== undefined)) throw usageError("give one of TOKEN and --clear");
      const token = argv.token === undefined ? null : nonEmptyText("TOKEN", argv.token);
      const info = await withClient(context, argv, (client, timeoutMs) =>
        client.stream(name).fence(token, { timeoutMs }),
      );
      if (argv.json) sayJson(context, info);
      else say(context, `${token === null ? "fence cleared" : "fenced"}, next record ${info.next}`);
      return EXIT.done;
    }),
  );
}

export function deleteCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "delete <name>",
    "delete a stream and its records",
    (command) =>
      streamOptions(command).example("$0 stream delete orders", "exits with 1 if the stream does not exist"),
    chosen.runs(async (context, argv) => {
      const name = nonEmptyText("NAME", argv.name);
      const result = await withClient(context, argv, (client, timeoutMs) =>
        client.stream(name).delete({ timeoutMs }),
      );
      if (!result.deleted) throw streamNotFound(name);
      return sayDone(context, argv.json, "deleted", result);
    }),
  );
}
