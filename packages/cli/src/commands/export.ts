import type { Argv } from "yargs";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { readPointOf, readPointOptions, revisionOf } from "../connect/read-point.js";
import type { ReadPointArguments } from "../connect/read-point.js";
import type { Chosen, Context, Heading } from "../base/context.js";
import { usageError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import type { ExitCode } from "../base/exit-codes.js";
import { contentsOf } from "../export/export-format.js";
import { whatWasMissed } from "../export/missed-keys.js";
import { argumentBytes } from "../input/byte-text.js";
import { keyRangeOf, keyRangeOptions } from "../input/key-arguments.js";
import type { KeyArguments } from "../input/key-arguments.js";
import { counted } from "../input/numbers.js";
import { demandReader } from "../output/reader-gone.js";
import { sayChunk } from "../output/output.js";
import { ProgressBar } from "../output/progress-bar.js";
import { spanOf } from "../export/chunks.js";
import { clusterOptions, encodingOption } from "../input/shared-options.js";

interface ExportArguments extends ClusterOptions, Omit<KeyArguments, "key">, ReadPointArguments {
  readonly key: string | undefined;
}

const SHOWN_FROM_KEYS = 10_000;

async function run(context: Context, argv: ExportArguments): Promise<ExitCode> {
  const { key } = argv;
  if (key === undefined && (argv.prefix || argv.fromKey))
    throw usageError("KEY is missing: --prefix and --from-key require it");
  const keys = key === undefined ? { prefix: Buffer.alloc(0) } : keyRangeOf({ ...argv, key });
  const point = readPointOf(argv);
  // The progress bar is disabled when the export itself goes to the terminal.
  const progress = new ProgressBar(context.out.isTTY === true ? null : context.err, {
    shownFrom: SHOWN_FROM_KEYS,
    format: (total) => `exporting {bar} {percentage}% of ${total} keys`,
  });
  demandReader(context);
  const done = await withClient(context, argv, async (client, timeoutMs) => {
    const { ExportLines } = await import("../export/export-lines.js");
    const asked = await revisionOf(context, client, point);
    const lines = new ExportLines(client, timeoutMs);
    try {
      for await (const text of lines.pages(spanOf(keys), asked)) {
        await sayChunk(context, text);
        progress.at(lines.counts.keys + lines.counts.records, lines.total);
      }
    } finally {
      progress.end();
    }
    const missed = await whatWasMissed(client, {
      span: spanOf(keys),
      key: key === undefined ? null : argumentBytes("KEY", key, argv.keyEncoding),
      isSingleKey: !argv.prefix && !argv.fromKey && argv.end === undefined,
      isEmpty: lines.counts.keys + lines.counts.streams === 0,
      asked,
    });
    if (missed !== null) lines.warnings.push(missed);
    return lines;
  });
  if (done.withLease > 0 && done.withLease === done.counts.keys)
    done.warnings.push("every exported key has a lease, and an import skips such keys");
  for (const text of done.warnings) context.err.write(`warning: ${text}\n`);
  const { leftOut } = done.counts;
  if (leftOut > 0)
    context.err.write(`warning: left out ${counted(leftOut, "chunk")} whose stream has been deleted\n`);
  context.err.write(`exported ${contentsOf(done.counts)} at revision ${done.revision}\n`);
  return EXIT.done;
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      readPointOptions(keyRangeOptions(clusterOptions(command, "the time limit for each page")))
        .positional("key", {
          type: "string",
          describe: "a key, or the start of a range; omit it for all keys",
        })
        .positional("end", { type: "string", describe: "the end of the range (exclusive)" })
        .option("key-encoding", encodingOption("KEY and END"))
        .epilogue(
          "Streams whose names are in the range are included. An import assigns new revisions and versions, and " +
            "skips keys that have a lease.",
        )
        .example("$0 export > all.jsonl", "export all keys, without blocking writes")
        .example("$0 export user/ --prefix | gzip > users.jsonl.gz", "export one prefix"),
    chosen.runs(run),
  );
}
