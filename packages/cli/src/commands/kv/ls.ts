import type { Client, GetOptions } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context } from "@raftkv/base/command";
import { EXIT } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { readPointOf, revisionOf } from "../../connect/read-point.js";
import { suggested } from "../../connect/suggestion.js";
import { argumentBytes, encodedBytes, shownBytes } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { lineOf } from "../../input/key-value-text.js";
import { wholeNumber } from "../../input/numbers.js";
import { clusterOptions, encodingOption, textOption } from "../../input/shared-options.js";
import { bytesFields, sayChunk } from "../../output/output.js";
import { readOptions } from "./options.js";

/** The entries are printed in parts of this many, because a folder may have millions. */
const PART_ENTRIES = 10_000;

export function lsCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "ls [prefix]",
    "list the keys and folders directly below a prefix",
    (command) =>
      readOptions(clusterOptions(command, "the time limit for each page"))
        .positional("prefix", { type: "string", describe: "a folder such as shop/; omit it for the top" })
        .option("limit", textOption("the maximum number of entries", "all"))
        .option("key-encoding", encodingOption("keys"))
        .example("$0 kv ls shop/", "a folder ends with a slash"),
    chosen.runs(async (context, argv) => {
      const { consistency, json, keyEncoding } = argv;
      const prefix = argumentBytes("PREFIX", argv.prefix ?? "", keyEncoding);
      const point = readPointOf(argv);
      let left = argv.limit === undefined ? Infinity : wholeNumber("--limit", argv.limit, 1);
      const shown = (key: Uint8Array) =>
        context.out.isTTY === true ? shownBytes(key, keyEncoding) : encodedBytes(key, keyEncoding);
      await withClient(context, argv, async (client, timeoutMs) => {
        let revision = await revisionOf(context, client, point);
        for (let after: Uint8Array | undefined, more = true; more;) {
          const part = await client.list(prefix, {
            after,
            consistency,
            limit: Math.min(left, PART_ENTRIES),
            revision,
            timeoutMs,
          });
          ({ revision } = part);
          left -= part.entries.length;
          more = part.more && left > 0;
          const tail = argv.limit === undefined ? "]}\n" : `],"more":${part.more}}\n`;
          const head = after === undefined ? `{"revision":${revision},"entries":[` : ",";
          const objects = () =>
            part.entries.map(({ isFolder, key }) => JSON.stringify({ ...bytesFields("key", key), isFolder }));
          if (json) await sayChunk(context, `${head}${objects().join()}${more ? "" : tail}`);
          else await sayChunk(context, Buffer.concat(part.entries.map(({ key }) => lineOf(shown(key)))));
          after = part.entries.at(-1)?.key;
        }
      });
      return EXIT.done;
    }),
  );
}

/** Tells a person at a terminal that a key which was not found is a folder. Returns null if it is none. */
export async function folderHint(
  context: Context,
  client: Client,
  key: Buffer,
  argv: ClusterOptions & { readonly keyEncoding: Encoding },
  options: GetOptions,
): Promise<string | null> {
  if (context.out.isTTY !== true || argv.json || argv.keyEncoding !== "raw") return null;
  const folder = key.toString().replace(/(?<=[^/])$/, "/");
  // The hint is optional, so a user who may not read the folder just gets none.
  const found = await client.list(folder, { ...options, limit: 1 }).catch(() => null);
  if (found === null || found.entries.length === 0) return null;
  return `keys lie below it: ${suggested(context, argv, ["kv", "ls"], [folder])}`;
}
