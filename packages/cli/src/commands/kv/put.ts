import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import { bytesOf } from "../../input/parsing/arguments.js";
import { argumentBytes, encodedBytes, inputBytes } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { dataInput } from "../../connect/login.js";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { findEndpoints } from "../../connect/endpoints.js";
import { keyValueJson } from "../../input/key-value-text.js";
import { leaseId } from "../../input/numbers.js";
import { say, sayBytes, sayJson } from "../../output/output.js";
import { readValue } from "../../input/files/standard-input.js";
import { clusterOptions, flagOption, requiredOperand, textOption } from "../../input/shared-options.js";
import { KEY, encodingOptions, ttlOf } from "./options.js";

interface PutArguments extends ClusterOptions {
  readonly key: string;
  readonly value: string;
  readonly lease: string | undefined;
  readonly ttl: string | undefined;
  readonly prev: boolean;
  readonly keyEncoding: Encoding;
  readonly valueEncoding: Encoding;
}

const VALUE = requiredOperand("the value (any bytes), or - to read standard input");

async function valueOf(context: Context, argv: PutArguments): Promise<Buffer> {
  const { endpoints, value, valueEncoding } = argv;
  if (!bytesOf(value).equals(Buffer.from("-"))) return argumentBytes("VALUE", value, valueEncoding);
  // This call fails early if there is no cluster, before the user types the value.
  findEndpoints(endpoints, context.env, context.cwd);
  return inputBytes(await readValue(dataInput(argv, context)), valueEncoding);
}

async function put(context: Context, argv: PutArguments): Promise<ExitCode> {
  const key = argumentBytes("KEY", argv.key, argv.keyEncoding);
  const lease = argv.lease === undefined ? 0 : leaseId("--lease", argv.lease);
  const ttl = ttlOf(argv.ttl);
  if (lease !== 0 && argv.ttl !== undefined) throw usageError("--lease and --ttl cannot be used together");
  const value = await valueOf(context, argv);
  const { revision, previous = null } = await withClient(context, argv, (client, timeoutMs) =>
    client.put(key, value, { lease, ...ttl, previous: argv.prev, timeoutMs }),
  );
  if (argv.json) {
    const before = previous === null ? null : keyValueJson(previous);
    sayJson(context, argv.prev ? { revision, previous: before } : { revision });
    return EXIT.done;
  }
  say(context, `OK, revision ${revision}`);
  if (argv.prev && previous !== null) sayBytes(context, encodedBytes(previous.value, argv.valueEncoding));
  return EXIT.done;
}

export function putCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "put <key> <value>",
    "set a key",
    (command) =>
      encodingOptions(clusterOptions(command.positional("key", KEY).positional("value", VALUE)))
        .option("lease", textOption("attach the key to this lease", "none"))
        .option("ttl", textOption("the time to live: 30s, 7d", "none"))
        .option("prev", flagOption("also print the previous value"))
        .example("$0 kv put greeting hello", "set `greeting` to `hello`")
        .example("$0 kv put photo - < photo.jpg", "store a file")
        .example("$0 kv put n -5", "numbers are stored as typed")
        .example("$0 kv put n -- --force", "put -- before a value that starts with a dash")
        .example("printf - | $0 kv put n -", "store a lone dash (- means standard input even after --)")
        .example(
          "$0 kv put members/me 10.0.0.7 --lease 42",
          "deleted when lease 42 expires; see `lease grant`",
        )
        .example("$0 kv put session/7 alice --ttl 30m", "deleted after 30 minutes unless it is put again")
        .example("$0 kv put flags 00ff --value-encoding hex", "store two bytes given in hex"),
    chosen.runs(put),
  );
}
