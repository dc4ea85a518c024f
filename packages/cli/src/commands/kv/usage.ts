import type { Usage } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { EXIT } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import { argumentBytes, shownBytes } from "../../input/byte-text.js";
import { wholeNumber } from "../../input/numbers.js";
import {
  clusterOptions,
  encodingOption,
  flagOption,
  textOption,
  timeoutOption,
} from "../../input/shared-options.js";
import { bytesFields, sayJson, sayTable } from "../../output/output.js";
import { shownCount, shownSize } from "../../top/view.js";

const LISTED = 20;
const HEADS = ["folder", "keys", "live", "old versions", "history"];
const SAMPLED =
  "These figures are estimates, and small folders may be missing. --exact reads the whole history.";
const SLOW = "a large store may need a longer --timeout";
const TOO_MANY = "The total is exact. There are so many folders that their own figures may be too low.";

type Figures = Usage["total"];

function rowOf(name: string, { keys, liveBytes, oldBytes, oldVersions }: Figures): string[] {
  return [name, shownCount(keys), shownSize(liveBytes), shownCount(oldVersions), shownSize(oldBytes)];
}

/** Returns a row for what the listed folders leave of the total, or none if that is nothing. */
function othersRow({ isEstimate, total }: Usage<Uint8Array>, listed: readonly Figures[]): string[][] {
  const rest = (figure: keyof Figures): number => {
    const left = listed.reduce((sum, folder) => sum - folder[figure], total[figure]);
    return Math.max(0, left);
  };
  const others = {
    keys: rest("keys"),
    liveBytes: rest("liveBytes"),
    oldVersions: rest("oldVersions"),
    oldBytes: rest("oldBytes"),
  };
  // The figures of a sample are rounded one by one, and so may leave a little over.
  const roundingError = isEstimate ? listed.length : 0;
  return others.keys + others.oldVersions > roundingError ? [rowOf("(others)", others)] : [];
}

export function usageCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "usage [prefix]",
    "show which folders take the space",
    (command) =>
      clusterOptions(command)
        .positional("prefix", { type: "string", describe: "list the folders below it; omit it for the top" })
        .option("exact", flagOption("read the whole history, not a sample of 64 MiB"))
        .option("limit", textOption("the number of folders to list, up to 1000", String(LISTED)))
        .option("key-encoding", encodingOption("keys"))
        .option("timeout", timeoutOption("1m", "the time limit, including connecting"))
        .example("$0 kv usage", "the largest folders, with their history")
        .example("$0 kv usage orders/ --exact", "the folders below `orders/`, without sampling"),
    chosen.runs(async (context, argv) => {
      const prefix = argumentBytes("PREFIX", argv.prefix ?? "", argv.keyEncoding);
      const limit = argv.limit === undefined ? LISTED : wholeNumber("--limit", argv.limit, 1);
      const usage = await withClient(context, argv, (client, timeoutMs) =>
        client.usage(prefix, { exact: argv.exact, timeoutMs }).catch((error: Error & { code?: string }) => {
          if (error.code === "UNAVAILABLE" || error.code === "TIMEOUT") error.message += `; ${SLOW}`;
          throw error;
        }),
      );
      const folders = usage.folders.slice(0, limit);
      if (argv.json) {
        const named = folders.map(({ prefix: folder, ...rest }) => ({
          ...bytesFields("prefix", folder),
          ...rest,
        }));
        sayJson(context, { ...usage, folders: named });
        return EXIT.done;
      }
      const rows = folders.map((folder) => {
        const isPrefixItself = folder.prefix.length === prefix.length;
        return rowOf(isPrefixItself ? "(no folder)" : shownBytes(folder.prefix, argv.keyEncoding), folder);
      });
      await sayTable(context, HEADS, [...rows, ...othersRow(usage, folders), rowOf("(total)", usage.total)]);
      if (usage.isEstimate) context.err.write(`${argv.exact ? TOO_MANY : SAMPLED}\n`);
      return EXIT.done;
    }),
  );
}
