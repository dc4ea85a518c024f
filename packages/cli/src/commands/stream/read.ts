import type { StreamReadOptions, StreamRecord } from "@raftkv/client";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import { encodedBytes, nonEmptyText } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { wholeNumber } from "../../input/numbers.js";
import { sayChunk } from "../../output/output.js";
import { endWithReader } from "../../output/reader-gone.js";
import { encodingOption, flagOption, textOption } from "../../input/shared-options.js";
import { parseTimestamp } from "../../input/timestamp.js";
import { streamOptions } from "./options.js";
import type { StreamArguments } from "./options.js";

interface ReadArguments extends StreamArguments {
  readonly from: string | undefined;
  readonly since: string | undefined;
  readonly last: string | undefined;
  readonly limit: string | undefined;
  readonly follow: boolean;
  readonly backwards: boolean;
  readonly skipTrimmed: boolean;
  readonly valueEncoding: Encoding;
}

const NEWLINE = Buffer.from("\n");

function startOf({ backwards, from, last, since }: ReadArguments): StreamReadOptions {
  if ([from, since, last].filter((one) => one !== undefined).length > 1)
    throw usageError("--from, --since and --last cannot be used together");
  if (from !== undefined) return { from: { seq: wholeNumber("--from", from) } };
  if (last !== undefined) return { from: { last: wholeNumber("--last", last) } };
  if (since === undefined) return {};
  const timestampMs = parseTimestamp("--since", since, Date.now());
  if (!backwards) return { from: { timestampMs } };
  // A backward read starts at the newest record, so the time in --since is where the read ends.
  return timestampMs === 0 ? {} : { end: { timestampMs: timestampMs - 1 } };
}

function textOf(records: readonly StreamRecord[], argv: ReadArguments): string | Buffer {
  if (argv.json) return records.map((record) => `${JSON.stringify(record)}\n`).join("");
  const parts: Uint8Array[] = [];
  for (const { body } of records) parts.push(encodedBytes(body, argv.valueEncoding), NEWLINE);
  return Buffer.concat(parts);
}

async function read(context: Context, argv: ReadArguments): Promise<ExitCode> {
  const name = nonEmptyText("NAME", argv.name);
  const { backwards, follow, skipTrimmed } = argv;
  if (backwards && follow) throw usageError("--backwards and --follow cannot be used together");
  const options: StreamReadOptions = {
    ...startOf(argv),
    limit: argv.limit === undefined ? 0 : wholeNumber("--limit", argv.limit, 1),
    order: backwards ? "descending" : "ascending",
    follow,
    skipTrimmed,
  };
  if (follow) endWithReader(context);
  await withClient(context, argv, async (client, timeoutMs) => {
    if (follow && context.err.isTTY === true) context.err.write(`following ${name}; press Ctrl-C to stop\n`);
    const reading = client.stream(name).read({ ...options, timeoutMs });
    for await (const records of reading.batches()) await sayChunk(context, textOf(records, argv));
  });
  return EXIT.done;
}

export function readCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "read <name>",
    "print a stream's records, one per line",
    (command) =>
      streamOptions(command, "the time limit for each page; --follow waits out outages")
        .option("from", textOption("start at this sequence number", "the oldest record"))
        .option("since", textOption("start at this time: 10m, 2d, 2026-01-31T12:00:00Z"))
        .option("last", textOption("start this many records before the end"))
        .option("limit", textOption("the maximum number of records", "all"))
        .option("follow", flagOption("wait for new records until Ctrl-C"))
        .option("backwards", flagOption("print the newest records first"))
        .option("skip-trimmed", flagOption("skip records that are trimmed before they can be read"))
        .option("value-encoding", encodingOption("records"))
        .epilogue("If records may contain newlines, use --json or an encoding.")
        .example("$0 stream read orders", "the whole stream")
        .example("$0 stream read logs --last 10 --follow", "like tail -f")
        .example(
          "$0 stream read orders --since 1h --json",
          "include sequence numbers, timestamps and headers",
        ),
    chosen.runs(read),
  );
}
