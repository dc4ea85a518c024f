import type { RaftKvError } from "@raftkv/client";
import type { Argv } from "yargs";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import type { Chosen, Context } from "../../context.js";
import { usageError } from "../../errors.js";
import { EXIT } from "../../exit-codes.js";
import type { ExitCode } from "../../exit-codes.js";
import { unescapeText } from "../../input/arguments.js";
import { argumentBytes } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { signedNumberOf } from "../../input/numbers.js";
import { say, sayJson } from "../../output/output.js";
import { clusterOptions, encodingOption, textOption } from "../options.js";
import { KEY, ttlOf } from "./options.js";

interface IncrArguments extends ClusterOptions {
  readonly key: string;
  readonly by: string | undefined;
  readonly ttl: string | undefined;
  readonly keyEncoding: Encoding;
}

async function incr(context: Context, argv: IncrArguments): Promise<ExitCode> {
  const key = argumentBytes("KEY", argv.key, argv.keyEncoding);
  const typed = unescapeText(argv.by ?? "1");
  const by = signedNumberOf(typed);
  if (by === null) throw usageError(`BY is "${typed}", but must be a whole number, as in 5 or -5`);
  const ttl = ttlOf(argv.ttl);
  const { revision, value } = await withClient(context, argv, (client, timeoutMs) =>
    client.increment(key, { by, ...ttl, timeoutMs }).catch((error: RaftKvError) => {
      // A common cause is the newline from `echo 5 | raftkv kv put n -`, which is invisible in `kv get`.
      if (error.code === "NOT_A_NUMBER") error.message += "; it may have no newline, blank or leading zero";
      throw error;
    }),
  );
  if (argv.json) sayJson(context, { value, revision });
  else say(context, String(value));
  return EXIT.done;
}

export function incrCommand(parser: Argv, context: Context, chosen: Chosen): Argv {
  return parser.command(
    "incr <key> [by]",
    "add to the number in a key, and print the sum",
    (command) =>
      clusterOptions(command.positional("key", KEY))
        .positional("by", { type: "string", describe: "a whole number; 1 without it" })
        .option("ttl", textOption("how long the key lives, if this creates it: 30s, 7d", "for ever"))
        .option("key-encoding", encodingOption("keys"))
        .example("$0 kv incr visits", "a key that is not there counts as 0")
        .example("$0 kv incr stock/12 -3", "takes 3 away")
        .example("$0 kv incr calls/alice --ttl 1m", "the calls of this minute, for a rate limit"),
    (argv) => {
      chosen.action = () => incr(context, argv);
    },
  );
}
