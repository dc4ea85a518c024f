import type { RaftKvError } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { argumentBytes } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { signedNumberOf } from "../../input/numbers.js";
import { sayDone } from "../../output/output.js";
import { clusterOptions, encodingOption, textOption } from "../../input/shared-options.js";
import { KEY, ttlOf } from "./options.js";

interface IncrArguments extends ClusterOptions {
  readonly key: string;
  readonly by: string | undefined;
  readonly ttl: string | undefined;
  readonly keyEncoding: Encoding;
}

async function incr(context: Context, argv: IncrArguments): Promise<ExitCode> {
  const key = argumentBytes("KEY", argv.key, argv.keyEncoding);
  const typed = argv.by ?? "1";
  const by = signedNumberOf(typed);
  if (by === null) throw usageError(`BY is "${typed}", but must be a whole number, as in 5 or -5`);
  const ttl = ttlOf(argv.ttl);
  const { revision, value } = await withClient(context, argv, (client, timeoutMs) =>
    client.increment(key, { by, ...ttl, timeoutMs }).catch((error: RaftKvError) => {
      // The hint is added because `echo 5 | raftkv kv put n -` stores a newline, which is invisible in `kv get`.
      if (error.code === "NOT_A_NUMBER")
        error.message += "; it must not contain a newline, a space or a leading zero";
      throw error;
    }),
  );
  return sayDone(context, argv.json, String(value), { value, revision });
}

export function incrCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "incr <key> [by]",
    "increment the number in a key and print the result",
    (command) =>
      clusterOptions(command.positional("key", KEY))
        .positional("by", { type: "string", describe: "the integer to add (default 1)" })
        .option("ttl", textOption("the time to live if the key is created: 30s, 7d", "none"))
        .option("key-encoding", encodingOption("keys"))
        .example("$0 kv incr visits", "a missing key counts as 0")
        .example("$0 kv incr stock/12 -3", "subtract 3")
        .example("$0 kv incr calls/alice --ttl 1m", "count calls for one minute, as a rate limit"),
    chosen.runs(incr),
  );
}
