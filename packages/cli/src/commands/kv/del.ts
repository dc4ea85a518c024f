import type { Argv } from "yargs";
import { withClient } from "../../connect/cluster-request.js";
import type { Chosen, Context } from "../../context.js";
import { EXIT } from "../../exit-codes.js";
import { keysOf } from "../../input/key-arguments.js";
import { keyValueJson, keyValueLine } from "../../output/key-value-text.js";
import { say, sayJson } from "../../output/output.js";
import { flagOption } from "../../input/shared-options.js";
import { keyNotFound } from "./get.js";
import { rangeOptions } from "./options.js";

export function delCommand(parser: Argv, context: Context, chosen: Chosen): Argv {
  return parser.command(
    "del <key> [end]",
    "delete a key, or a range of keys at one revision",
    (command) =>
      rangeOptions(command)
        .option("prev", flagOption("also print the deleted keys and values"))
        .example("$0 kv del greeting", "exits with 1 if the key does not exist")
        .example("$0 kv del user/ --prefix", "all keys that start with `user/`")
        .example("$0 kv del a c", "all keys from `a` up to, but excluding, `c`"),
    (argv) => {
      chosen.action = async () => {
        const keys = keysOf(argv);
        const {
          revision,
          deleted,
          previous = [],
        } = await withClient(context, argv, (client, timeoutMs) =>
          client.delete(keys, { previous: argv.prev, timeoutMs }),
        );
        if (deleted === 0) throw keyNotFound();
        if (argv.json) {
          const facts = { revision, deleted };
          sayJson(context, argv.prev ? { ...facts, previous: previous.map(keyValueJson) } : facts);
          return EXIT.done;
        }
        const what = keys instanceof Uint8Array ? "deleted" : `deleted ${deleted}`;
        say(context, `${what}, revision ${revision}`);
        for (const kv of previous) context.out.write(keyValueLine(kv, argv));
        return EXIT.done;
      };
    },
  );
}
