import { isSingleKey } from "@raftkv/base";
import type { Client, RangeOptions, RangeResult } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode, Output } from "@raftkv/base/command";
import { EXIT, counted } from "@raftkv/base/command";
import { encodedBytes, shownBytes } from "../../input/byte-text.js";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { readPointOf, revisionOf } from "../../connect/read-point.js";
import type { ReadPointArguments } from "../../connect/read-point.js";
import { KEY_OR_ALL, rangeOrAll } from "../../input/key-arguments.js";
import type { OptionalKeyArguments } from "../../input/key-arguments.js";
import { keyValueJson, keyValueLine, lineOf } from "../../input/key-value-text.js";
import type { Encodings, FoundKey } from "../../input/key-value-text.js";
import { wholeNumber } from "../../input/numbers.js";
import { say, sayChunk, sayJson, sayTable } from "../../output/output.js";
import { flagOption, textOption } from "../../input/shared-options.js";
import { countOrdinary, ordinaryPages, spanOf, streamsIn } from "../../export/chunks.js";
import { folderHint } from "./ls.js";
import { CHUNKS, rangeOptions, readOptions } from "./options.js";

interface RangeArguments extends ClusterOptions, OptionalKeyArguments, Encodings, ReadPointArguments {
  readonly limit: string | undefined;
  readonly order: "ascending" | "descending";
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  readonly chunks: boolean;
  readonly consistency: "linearizable" | "serializable";
}

/** The most rows in one table on a terminal. A table is buffered in memory, so a longer range gets several tables. */
const TABLE_ROWS = 1000;
const PAGE_KEYS = 1000;

async function sayRows(context: Context, rows: readonly FoundKey[], argv: RangeArguments): Promise<void> {
  const { keysOnly } = argv;
  const heads = ["key", ...(keysOnly ? [] : ["value"]), "created", "changed", "version", "lease"];
  const cells = rows.map((kv) => [
    shownBytes(kv.key, argv.keyEncoding),
    ...(keysOnly ? [] : [shownBytes(kv.value, argv.valueEncoding)]),
    kv.createRevision,
    kv.modRevision,
    kv.version,
    kv.lease === 0 ? null : kv.lease,
  ]);
  if (rows.length > 0) await sayTable(context, heads, cells);
}

/** Returns whether there was any key. */
async function sayAll(
  context: Context,
  keyValues: AsyncIterable<FoundKey>,
  argv: RangeArguments,
): Promise<boolean> {
  let rows: FoundKey[] = [];
  let isFound = false;
  for await (const kv of keyValues) {
    isFound = true;
    if (context.out.isTTY !== true) {
      await sayChunk(
        context,
        argv.keysOnly ? lineOf(encodedBytes(kv.key, argv.keyEncoding)) : keyValueLine(kv, argv),
      );
    } else if (rows.push(kv) === TABLE_ROWS) {
      await sayRows(context, rows, argv);
      rows = [];
    }
  }
  await sayRows(context, rows, argv);
  return isFound;
}

/** Prints the keys or their count. "Ordinary" keys are all but the chunks, which hold the records of streams. */
async function printRange(context: Context, client: Client, options: RangeOptions, argv: RangeArguments) {
  const keys = spanOf(rangeOrAll(argv));
  const { consistency = "linearizable", revision = 0, timeoutMs = 0 } = options;
  const streams = argv.chunks ? [] : await streamsIn(client, keys, { consistency, timeoutMs });
  if (streams.length > 0 && context.err.isTTY === true)
    context.err.write(
      `leaving out ${counted(streams.length, "stream")}: see \`raftkv stream list\`, or give --chunks\n`,
    );
  if (argv.countOnly) {
    const count = await countOrdinary(client, keys, streams, { consistency, revision, timeoutMs });
    if (argv.json) sayJson(context, { count });
    else say(context, String(count));
    return;
  }
  const pages = ordinaryPages(client, keys, streams, { ...options, pageSize: PAGE_KEYS });
  if (argv.json) return sayRangePages(context, pages);
  const isFound = await sayAll(context, entriesOf(pages), argv);
  if (isFound || !isSingleKey(keys)) return;
  const hint = await folderHint(context, client, Buffer.from(keys.start), argv, {
    consistency,
    revision,
    timeoutMs,
  });
  if (hint !== null) context.err.write(`there is no such key, so add --prefix; ${hint}\n`);
}

async function* entriesOf(
  pages: AsyncIterable<RangeResult<Uint8Array>>,
): AsyncGenerator<FoundKey, void, undefined> {
  for await (const { entries } of pages) yield* entries;
}

async function rangeAction(context: Context, argv: RangeArguments): Promise<ExitCode> {
  // This call reports bad key arguments before the command connects.
  rangeOrAll(argv);
  const options = {
    order: argv.order,
    keysOnly: argv.keysOnly,
    consistency: argv.consistency,
    limit: argv.limit === undefined ? 0 : wholeNumber("--limit", argv.limit, 1),
  };
  const point = readPointOf(argv);
  await withClient(context, argv, async (client, timeoutMs) =>
    printRange(
      context,
      client,
      { ...options, revision: await revisionOf(context, client, point), timeoutMs },
      argv,
    ),
  );
  return EXIT.done;
}

export function rangeCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "range [key] [end]",
    "list keys in byte order, at one revision",
    (command) =>
      readOptions(rangeOptions(command, "the time limit for each page"))
        .positional("key", KEY_OR_ALL)
        .option("limit", textOption("the maximum number of keys", "all"))
        .option("order", {
          choices: ["ascending", "descending"],
          requiresArg: true,
          default: "ascending",
          describe: "the sort order of the keys",
        } as const)
        .option("keys-only", flagOption("print keys without values"))
        .option("count-only", flagOption("print only the number of keys"))
        .option("chunks", CHUNKS)
        .epilogue(
          "In a pipe, each line is the raw key, a tab and the raw value. If they may contain tabs or newlines, " +
            "use --json or an encoding.",
        )
        .example("$0 kv range user/ --prefix", "keys that start with `user/`, and their values")
        .example(
          "$0 kv range a c --limit 10 --order descending",
          "the last ten keys from `a` up to, but excluding, `c`",
        )
        .example("$0 kv range --count-only", "count all keys")
        .example("$0 kv range --keys-only --revision 7", "all keys that existed at revision 7"),
    chosen.runs(rangeAction),
  );
}

/**
 * Prints a range as one JSON object, `{"revision":7,"entries":[…],"more":false}`. It writes one page at a time with
 * backpressure, because the range may not fit in memory. Nothing is printed if the first page fails.
 */
export async function sayRangePages(
  output: Output,
  pages: AsyncIterable<RangeResult<Uint8Array>>,
): Promise<void> {
  let isHeadWritten = false;
  let separator = "";
  let hasMore = false;
  for await (const { entries, more, revision } of pages) {
    let text = isHeadWritten ? "" : `{"revision":${revision},"entries":[`;
    for (const kv of entries) {
      text += `${separator}${JSON.stringify(keyValueJson(kv))}`;
      separator = ",";
    }
    await sayChunk(output, text);
    isHeadWritten = true;
    hasMore = more;
  }
  await sayChunk(output, `],"more":${hasMore}}\n`);
}
