import type { KeyRange } from "@raftkv/base";
import { isSingleKey } from "@raftkv/base";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode, Heading } from "@raftkv/base/command";
import { CliError, EXIT, counted, usageError } from "@raftkv/base/command";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { readPointOf, readPointOptions, revisionOf } from "../connect/read-point.js";
import type { ReadPointArguments } from "../connect/read-point.js";
import { contentsOf } from "../export/export-format.js";
import type { ExportSource } from "../export/export-source.js";
import { backupOptions, withStoreOf } from "../input/files/backup-source.js";
import type { BackupArguments } from "../input/files/backup-source.js";
import { END, KEY_OR_ALL, keyRangeOptions, rangeOrAll } from "../input/key-arguments.js";
import type { OptionalKeyArguments } from "../input/key-arguments.js";
import { toEtcdOptions } from "../migration/options.js";
import type { ToEtcdArguments } from "../migration/options.js";
import { requireReader } from "../output/reader-gone.js";
import { sayChunk } from "../output/output.js";
import { ProgressBar, keysBar } from "../output/progress-bar.js";
import { spanOf } from "../export/chunks.js";
import { clusterOptions, encodingOption, textOption } from "../input/shared-options.js";

interface ExportArguments
  extends ClusterOptions, OptionalKeyArguments, ReadPointArguments, BackupArguments, ToEtcdArguments {
  readonly snapshot: string | undefined;
}

const ONE_KEY = "KEY is one key unless you add --prefix, and a file needs > FILE";

async function run(context: Context, argv: ExportArguments): Promise<ExitCode> {
  const { key, snapshot } = argv;

  if (snapshot === undefined && (argv.backupKeyFile ?? argv.config ?? argv.cluster) !== undefined)
    throw usageError("--config, --backup-key-file and --cluster need --snapshot with the backup's location");
  const span = spanOf(rangeOrAll(argv));
  if (isSingleKey(span) && key?.endsWith("/") === true)
    throw usageError(`KEY ends in a slash, but ${ONE_KEY}`);
  // The revision or time of --revision or --at. 0 means the latest state.
  const point = readPointOf(argv);
  if (argv.toEtcd !== undefined) {
    if (snapshot !== undefined || point !== 0)
      throw usageError("--to-etcd copies the present, so it takes no --snapshot, --revision or --at");
    // An unset variable would make --replace delete all other keys.
    if (key === "") throw usageError("KEY is empty: leave it out to copy all keys");
    await (await import("./migration/export.js")).exportToEtcd(context, argv, span);
    return EXIT.done;
  }
  if (argv.replace || (argv.toCacert ?? argv.toCert ?? argv.toKey ?? argv.toUser) !== undefined)
    throw usageError("--replace and the options that begin with --to- require --to-etcd");
  requireReader(context);
  const { clusterSource, snapshotSource } = await import("../export/export-source.js");
  if (snapshot !== undefined)
    return withStoreOf(context, { ...argv, location: snapshot }, point || null, async (replay) =>
      write(context, await snapshotSource(replay, span), span, [], true),
    );
  return withClient(context, argv, async (client, timeoutMs) => {
    const asked = await revisionOf(context, client, point);
    const warnings: string[] = [];
    const source = await clusterSource(client, span, {
      asked,
      timeoutMs,
      warn: (text) => warnings.push(text),
    });
    return write(context, source, span, warnings, asked === 0 || argv.partial);
  });
}

/** @param skipsDeleted allows to leave out the records of deleted streams. In the past, those streams may have existed. */
async function write(
  context: Context,
  source: ExportSource,
  span: KeyRange,
  warnings: string[],
  skipsDeleted: boolean,
): Promise<ExitCode> {
  if (isSingleKey(span) && source.keys + source.streams.length === 0)
    throw new CliError("KEY_NOT_FOUND", EXIT.negative, `there is no such key: ${ONE_KEY}`);
  // The progress bar is disabled when the export itself goes to the terminal.
  const progress = new ProgressBar(context.out.isTTY === true ? null : context.err, keysBar("exporting"));
  const { ExportLines } = await import("../export/export-lines.js");
  const lines = new ExportLines(source);
  const { counts } = lines;
  try {
    for await (const text of lines.pages(span)) {
      if (counts.leftOut > 0 && !skipsDeleted)
        throw usageError(
          "the range had a stream that is deleted by now; --partial leaves it out",
          "NOT_CONFIRMED",
        );
      await sayChunk(context, text);
      progress.at(counts.keys + counts.records, lines.total);
    }
  } finally {
    progress.end();
  }
  if (counts.keys + counts.streams === 0) warnings.push("the export is empty");
  if (lines.withLease > 0 && lines.withLease === counts.keys)
    warnings.push("every exported key has a lease, and an import skips such keys");
  if (counts.leftOut > 0)
    warnings.push(`left out ${counted(counts.leftOut, "chunk")} whose stream has been deleted`);
  for (const text of warnings) context.err.write(`warning: ${text}\n`);
  context.err.write(`exported ${contentsOf(counts)} at revision ${source.revision}\n`);
  return EXIT.done;
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      backupOptions(
        toEtcdOptions(
          readPointOptions(keyRangeOptions(clusterOptions(command, "the time limit for each page"))),
        ),
      )
        .option("snapshot", textOption("read this snapshot file or backup location, not the cluster"))
        .positional("key", KEY_OR_ALL)
        .positional("end", END)
        .option("key-encoding", encodingOption("KEY and END"))
        .epilogue(
          "Streams whose names are in the range are included. An import assigns new revisions and versions, and " +
            "skips keys that have a lease.",
        )
        .example("$0 export > all.jsonl", "export all keys, without blocking writes")
        .example("$0 export user/ --prefix | gzip > users.jsonl.gz", "export one prefix")
        .example("$0 export --to-etcd 10.0.0.1:2379 --replace", "make that etcd equal to the cluster")
        .example(
          "$0 export --snapshot shop.snap orders/17 | $0 import --if-absent",
          "bring one key back from a backup",
        ),
    chosen.runs(run),
  );
}
