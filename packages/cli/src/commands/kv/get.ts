import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { argumentBytes, encodedBytes } from "../../input/byte-text.js";
import { withClient } from "../../connect/cluster-request.js";
import { keyValueJson } from "../../input/key-value-text.js";
import { readPointOf, revisionOf } from "../../connect/read-point.js";
import { sayBytes, sayJson } from "../../output/output.js";
import { clusterOptions } from "../../input/shared-options.js";
import { folderHint } from "./ls.js";
import { KEY, encodingOptions, readOptions } from "./options.js";

export function keyNotFound(hint: string | null = null): CliError {
  return new CliError("KEY_NOT_FOUND", EXIT.negative, `key not found${hint === null ? "" : `, but ${hint}`}`);
}

export function getCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "get <key>",
    "print the value of a key, byte for byte",
    (command) =>
      readOptions(encodingOptions(clusterOptions(command.positional("key", KEY))))
        .example("$0 kv get greeting", "a newline is added only on a terminal")
        .example("$0 kv get photo > photo.jpg", "save the value to a file")
        .example("$0 kv get greeting --revision 7", "the value at revision 7")
        .example("$0 kv get greeting --at 10m", "the value ten minutes ago")
        .example("$0 kv get greeting --json", "include the revisions and the version"),
    chosen.runs(async (context, argv) => {
      const key = argumentBytes("KEY", argv.key, argv.keyEncoding);
      const point = readPointOf(argv);
      const { consistency } = argv;
      const found = await withClient(context, argv, async (client, timeoutMs) => {
        const options = { consistency, revision: await revisionOf(context, client, point), timeoutMs };
        const kv = await client.get(key, options);
        if (kv === null) throw keyNotFound(await folderHint(context, client, key, argv, options));
        return kv;
      });
      if (argv.json) sayJson(context, keyValueJson(found));
      else sayBytes(context, encodedBytes(found.value, argv.valueEncoding));
      return EXIT.done;
    }),
  );
}
