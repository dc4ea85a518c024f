// `raftkv import` writes the keys and streams of an export, or of etcdctl's JSON, into the cluster. The imports from a
// running etcd (--from-etcd) and from configuration files (--format) are in migration/ and import-format.ts.
import type { Client } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode, Heading } from "@raftkv/base/command";
import { CliError, EXIT, counted, usageError } from "@raftkv/base/command";
import { withClient } from "../connect/cluster-request.js";
import { findEndpoints } from "../connect/endpoints.js";
import { dataInput } from "../connect/login.js";
import { contentsOf } from "../export/export-format.js";
import { exportOfEtcdJson } from "../export/etcd-json.js";
import { BATCH_KEYS, KeyBatches } from "../export/key-batches.js";
import type { KeyImport, RecordImport } from "../export/key-import.js";
import type { FormatArguments } from "./import-format.js";
import { FORMATS } from "../formats/formats.js";
import { BUMP_REVISION, bumpOf, floorBeyond, fromEtcdOptions, wantsEtcd } from "../migration/options.js";
import type { FromEtcdArguments } from "../migration/options.js";
import { isStandardInput } from "../input/files/standard-input.js";
import { ExportReader } from "../export/export-reader.js";
import { openInput } from "../input/files/named-input.js";
import type { NamedInput } from "../input/files/named-input.js";
import { wholeNumber } from "../input/numbers.js";
import { say, sayJson } from "../output/output.js";
import { ProgressBar, keysBar } from "../output/progress-bar.js";
import { clusterOptions, flagOption, textOption } from "../input/shared-options.js";

interface ImportArguments extends FormatArguments, FromEtcdArguments {
  readonly file: string;
  readonly batch: string | undefined;
}

const PIPELINE_SIZE = 4;

interface Lines {
  readonly lines: AsyncIterable<unknown>;
  /** etcd's revision, if the input is JSON from etcdctl. */
  readonly revision?: number;
}

/** Returns the lines of an export. Text of no known kind is read as one, so that the error names the bad line. */
async function exportLinesOf(input: NamedInput, warn: (text: string) => void): Promise<Lines> {
  const { chunks, kind, name } = input;
  if (kind === null || kind.id === "export") return { lines: chunks };
  if (kind.id === "etcd-json") return exportOfEtcdJson(input, warn);
  throw usageError(`${name} is ${kind.says}`, "BAD_INPUT");
}

/** Imports all entries and returns the number of keys. At a bad line, writes the earlier lines and throws BAD_INPUT. */
async function putAll(
  reader: ExportReader,
  input: AsyncIterable<unknown>,
  keyImport: KeyImport,
  progress: ProgressBar,
) {
  let addedKeys = 0;
  // `leftOutKeys` can exceed `addedKeys`: it includes `job/` keys that the import derives and the export may lack.
  const writtenKeys = (): number => Math.max(0, addedKeys - keyImport.leftOutKeys);
  // The stream to which the next record lines belong. Null before the first stream line.
  let stream: RecordImport | null = null;
  try {
    for await (const line of reader.entries(input)) {
      if (line.kind === "record") await stream?.add(line);
      else if (line.kind === "stream") {
        await stream?.end();
        stream = await keyImport.beginStream(line);
      } else {
        await keyImport.add(line);
        addedKeys += 1;
        progress.at(reader.count, reader.total);
      }
    }
    // `end` writes the remaining records and then sets the stream's fence, a token that writers must present. If the
    // export is truncated, only the records are written, because the fence could block a later, complete import.
    await (reader.isEnded ? stream?.end() : stream?.flush());
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    await stream?.flush();
    await keyImport.flush();
    const keys = writtenKeys();
    const progressText = `${counted(keys, "key")} before it ${keys === 1 ? "was" : "were"} put`;
    throw new CliError(
      error.code,
      error.exitCode,
      keys === 0 ? error.message : `${error.message}; ${progressText}`,
    );
  }
  if (reader.isEnded) {
    await keyImport.end();
    return writtenKeys();
  }
  await keyImport.flush();
  const message = `the export was cut off, or is empty: ${writtenKeys()} of ${reader.total} keys were put`;
  throw usageError(message, "BAD_INPUT");
}

function refuseConflictingOptions(argv: ImportArguments): void {
  if (argv.ifAbsent && argv.fromEtcd !== undefined)
    throw usageError("--if-absent and --from-etcd cannot be used together");
  if (argv.format === undefined && (argv.into !== undefined || argv.dryRun))
    throw usageError(`${argv.dryRun ? "--dry-run" : "--into"} requires --format ${FORMATS.join("|")}`);
  if (argv.format !== undefined && argv.fromEtcd !== undefined)
    throw usageError("--format and --from-etcd cannot be used together");
}

async function run(context: Context, argv: ImportArguments): Promise<ExitCode> {
  refuseConflictingOptions(argv);
  if (wantsEtcd(argv)) return (await import("./migration/import.js")).importFromEtcd(context, argv);
  const keysMax = argv.batch === undefined ? BATCH_KEYS : wholeNumber("--batch", argv.batch, 1);
  // This call fails early if there is no cluster, before the command waits for its input.
  if (isStandardInput(argv.file) && !argv.dryRun) findEndpoints(argv.endpoints, context.env, context.cwd);
  const input = await openInput(context, argv.file, () => dataInput(argv, context));
  try {
    if (bumpOf(argv) !== null && input.kind?.id !== "etcd-json")
      throw usageError("--bump-revision requires --from-etcd, or the output of `etcdctl get -w json`");
    if (argv.format !== undefined) {
      await (await import("./import-format.js")).importFormat(context, argv, input, keysMax);
      return EXIT.done;
    }
    const lines = await exportLinesOf(input, (text) => context.err.write(`warning: ${text}\n`));
    return await importLines(context, argv, lines, keysMax);
  } catch (error) {
    const isBadInput = error instanceof CliError && error.code === "BAD_INPUT";
    if (isBadInput && argv.format === undefined && input.kind === null)
      error.message += `; any other file than an export needs --format ${FORMATS.join("|")}`;
    throw error;
  } finally {
    input.close();
  }
}

/** Raises the cluster's revision beyond etcd's if --bump-revision asks for that, and otherwise warns of the change. */
async function handleEtcdRevision(
  client: Client,
  argv: ImportArguments,
  etcdRevision: number | undefined,
  warn: (text: string) => void,
): Promise<void> {
  const bump = bumpOf(argv);
  if (bump !== null) {
    if (!etcdRevision)
      throw usageError("--bump-revision needs a file with keys and etcd's revision", "BAD_INPUT");
    await client.raiseRevision(floorBeyond(etcdRevision, bump));
  } else if (etcdRevision) {
    warn(
      `the keys get new revisions, so a watch that resumes from etcd's revision ${etcdRevision} may miss changes: restart etcd's clients, ` +
        `or import with --bump-revision ${BUMP_REVISION}, which makes such a watch fail and compacts the cluster's history`,
    );
  }
}

async function importLines(
  context: Context,
  argv: ImportArguments,
  { lines, revision }: Lines,
  keysMax: number,
): Promise<ExitCode> {
  const progress = new ProgressBar(context.err, keysBar("importing"));
  // Warnings are held until the progress bar has finished, because the bar would overwrite them.
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const reader = new ExportReader(warn);
  const { keys, spared } = await withClient(context, argv, async (client) => {
    const { KeyImport } = await import("../export/key-import.js");
    await handleEtcdRevision(client, argv, revision, warn);
    // etcd's keys keep their order of creation only if each has a revision of its own.
    const keepsCreationOrder = revision !== undefined && argv.batch === undefined;
    const batches = new KeyBatches(
      client,
      keepsCreationOrder ? { pipelineSize: 16, keysMax: 1 } : { pipelineSize: PIPELINE_SIZE, keysMax },
    );
    const keyImport = new KeyImport(client, batches, warn, argv.ifAbsent);
    try {
      const written = await putAll(reader, lines, keyImport, progress);
      if (argv.ifAbsent || (await keyImport.isWhole()))
        return { keys: written, spared: keyImport.sparedKeys };
      const message = `${counted(written, "key")} arrived, but parts of queues were left out, so keep the original; --if-absent accepts that`;
      throw new CliError("SIDES_DIFFER", EXIT.refused, message);
    } finally {
      progress.end();
      for (const text of warnings) context.err.write(`warning: ${text}\n`);
    }
  });
  if (reader.withLease > 0) context.err.write(`left out ${counted(reader.withLease, "key")} with a lease\n`);
  if (spared > 0) context.err.write(`left ${counted(spared, "existing key")} alone\n`);
  const { records, streams } = reader;
  if (reader.count + streams === 0) context.err.write("warning: the input holds no keys\n");
  if (argv.json) sayJson(context, streams === 0 ? { keys } : { keys, streams, records });
  else say(context, `imported ${contentsOf({ keys, streams, records })}`);
  return EXIT.done;
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      fromEtcdOptions(clusterOptions(command, "how long to try to connect"))
        .positional("file", {
          type: "string",
          default: "-",
          describe: "the output of `export` or `etcdctl get -w json`, or see --format; - for standard input",
        })
        .option("format", { ...textOption("read FILE as configuration in this format"), choices: FORMATS })
        .option("into", textOption("with --format, put the keys under this prefix"))
        .option("dry-run", flagOption("with --format, print the keys and values, and write nothing"))
        .option("batch", textOption("the maximum number of keys per transaction", String(BATCH_KEYS)))
        .option("if-absent", flagOption("leave existing keys as they are"))
        .epilogue(
          "Without --if-absent, existing keys with the same names are overwritten, and other keys are left alone. Keys with a lease " +
            "are skipped. Jobs and items that collide with others are left out, which fails the import. A failed import may have written some of the keys, and it is safe to run it again.",
        )
        .example("$0 import all.jsonl", "import the output of `raftkv export`")
        .example("$0 import .env --format env --into shop/", "DB_HOST becomes shop/DB_HOST")
        .example("$0 import users.jsonl.gz --json", '{"keys":1042}')
        .example(
          "$0 import --from-etcd 10.0.0.1:2379 --follow --state move.json",
          "copy an etcd cluster and follow its changes until Ctrl-C",
        )
        .example("$0 import --from-etcd 10.0.0.1:2379 --from-prefix /service/", "copy one prefix only"),
    chosen.runs(run),
  );
}
