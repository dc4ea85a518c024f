import { once } from "node:events";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { NOT_TEXT } from "@raftkv/base";
import type { Client } from "@raftkv/client";
import type { Argv } from "yargs";
import { untilSignalled } from "@raftkv/launcher";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT, counted, usageError } from "@raftkv/base/command";
import { dataInput } from "../../connect/login.js";
import { withClient } from "../../connect/cluster-request.js";
import type { Encoding } from "../../input/byte-text.js";
import { nonEmptyText } from "../../input/byte-text.js";
import { kindOf } from "../../input/files/file-kinds.js";
import { parseDuration } from "../../input/duration.js";
import { wholeNumber } from "../../input/numbers.js";
import { say, sayJson } from "../../output/output.js";
import {
  encodingOption,
  endpointOptions,
  flagOption,
  jsonOption,
  textOption,
} from "../../input/shared-options.js";
import { LineAppender } from "./append-lines.js";
import { NAME } from "./options.js";
import type { StreamArguments } from "./options.js";
import { readAhead } from "./read-ahead.js";
import type { Ahead } from "./read-ahead.js";

interface AppendArguments extends Omit<StreamArguments, "timeout"> {
  readonly timeout: string | undefined;
  readonly matchSeq: string | undefined;
  readonly fence: string | undefined;
  readonly verbatim: boolean;
  readonly valueEncoding: Encoding;
}

const DEFAULT_TIMEOUT = "5s";
/** Stands for "no timeout": 24 days is about the longest delay that a timer supports (J). */
const NO_TIMEOUT_MS = 24 * 86_400_000;
/** The session lasts an hour, so that the cluster can still deduplicate a resent batch after a long outage (F3). */
const LONG_SESSION = { sessionTtlMs: 3_600_000 };
/** After a signal, the time allowed for flushing the pending lines, and again for closing the session. */
const ENDING_MS = 1_000;

/** Runs the appender until its input ends or the process receives a termination signal. */
function runToEnd(context: Context, client: Client, appender: LineAppender, ahead: Ahead): Promise<void> {
  return untilSignalled(async (stopSignal) => {
    const appending = appender.run(ahead);
    await Promise.race([appending, once(stopSignal, "abort")]);
    if (!stopSignal.aborted) return;
    context.input.destroy();
    await Promise.race([appending.catch(() => null), sleep(ENDING_MS)]);
    const { records, waiting } = appender;
    if (waiting > 0)
      context.err.write(
        `warning: stopped with ${counted(waiting, "line")} unacknowledged, after line ${records}\n`,
      );
    await Promise.race([client.close(), sleep(ENDING_MS)]);
  });
}

/** Like `runToEnd`, but waits out cluster outages for as long as the input pipe stays open. */
async function runThroughOutages(
  context: Context,
  client: Client,
  appender: LineAppender,
  ahead: Ahead,
): Promise<void> {
  let hasGivenUp = false;
  const giveUp = (): void => {
    hasGivenUp = true;
    void client.close();
  };
  const timers = [
    appender.reportOutages(),
    appender.timeOutAfterInputEnds(ahead, parseDuration("--timeout", DEFAULT_TIMEOUT), giveUp),
  ];
  try {
    await runToEnd(context, client, appender, ahead);
  } catch (error) {
    const { code } = error as { readonly code?: unknown };
    if (!hasGivenUp || (code !== "CLOSED" && code !== "OUTCOME_UNKNOWN")) throw error;
    const { RaftKvError } = await import("@raftkv/client");
    const what = `the input has ended, and the cluster has accepted no line for ${DEFAULT_TIMEOUT}${appender.progress}`;
    if (code === "CLOSED") throw new RaftKvError("UNAVAILABLE", what);
    throw new RaftKvError(
      code,
      `${what}; lines that were sent but not acknowledged may also have been appended`,
    );
  } finally {
    for (const timer of timers) clearInterval(timer);
  }
}

/** A binary file, or text in UTF-16, would be cut at its newline bytes, and lose the carriage returns before them. */
function refuseBinaryFile(firstLine: Buffer = Buffer.alloc(0)): void {
  const kind = kindOf(firstLine);
  const hasUtf16Mark = /^(?:fffe|feff)/.test(firstLine.toString("hex", 0, 2));
  if (kind?.id !== "snapshot" && kind?.id !== "gzip" && !firstLine.includes(0) && !hasUtf16Mark) return;
  const what = kind === null ? NOT_TEXT : `is ${kind.says}`;
  throw usageError(`standard input ${what}; --verbatim appends it line by line`, "BAD_INPUT");
}

async function beginReading(
  context: Context,
  input: Readable,
  { verbatim }: AppendArguments,
): Promise<Ahead> {
  if ((input as { isTTY?: boolean }).isTTY === true)
    context.err.write("each line is a record; finish with Ctrl-D\n");
  const ahead = await readAhead(input, verbatim);
  if (!verbatim) refuseBinaryFile(ahead.first[0]);
  return ahead;
}

/** A cluster with a low --max-ttl-ms rejects `LONG_SESSION`. */
async function isSessionTooLong(error: unknown): Promise<boolean> {
  const { WORDING } = await import("@raftkv/client/internal");
  return (
    error instanceof CliError && error.code === "INVALID_ARGUMENT" && error.message.includes(WORDING.ttlLimit)
  );
}

async function append(context: Context, argv: AppendArguments): Promise<ExitCode> {
  const name = nonEmptyText("NAME", argv.name);
  const connectArguments = { ...argv, timeout: argv.timeout ?? DEFAULT_TIMEOUT };
  const timeoutMs = parseDuration("--timeout", connectArguments.timeout);
  const conditions = {
    ...(argv.matchSeq === undefined ? {} : { matchSeq: wholeNumber("--match-seq", argv.matchSeq) }),
    ...(argv.fence === undefined ? {} : { fence: nonEmptyText("--fence", argv.fence) }),
  };
  const input = dataInput(argv, context);
  // The input, with its first lines already read. It outlives `appendAll`, so that the retry below loses no line.
  let ahead: Ahead | null = null;
  const appendAll = async (client: Client): Promise<LineAppender> => {
    ahead ??= await beginReading(context, input, argv);
    const waitsOutOutages = ahead.isLive() && argv.timeout === undefined;
    const batchTimeoutMs = waitsOutOutages ? NO_TIMEOUT_MS : timeoutMs;
    const writer = client.stream(name).writer({ ...conditions, batchTimeoutMs });
    const appender = new LineAppender(context, writer, argv.valueEncoding);
    if (waitsOutOutages) await runThroughOutages(context, client, appender, ahead);
    else await runToEnd(context, client, appender, ahead);
    return appender;
  };
  const { first, next, records } = await withClient(context, connectArguments, appendAll, LONG_SESSION)
    .catch(async (error: unknown) => {
      if (!(await isSessionTooLong(error))) throw error;
      // The rejection comes before any line is appended, so a retry with the default session is safe.
      return withClient(context, connectArguments, appendAll);
    })
    .finally(() => input.destroy());
  if (argv.json) sayJson(context, { records, first, next });
  else
    say(context, `appended ${counted(records, "record")}${next === null ? "" : `, ${first} to ${next - 1}`}`);
  return EXIT.done;
}

export function appendCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "append <name>",
    "append each line of standard input as a record",
    (command) =>
      endpointOptions(command.positional("name", NAME))
        .option(
          "timeout",
          textOption(
            "the time limit for each batch of lines: 500ms, 5s, 1m",
            `${DEFAULT_TIMEOUT}; no limit while a pipe stays open`,
          ),
        )
        .option("json", jsonOption)
        .option(
          "match-seq",
          textOption("append only from this sequence number, and fail if another writer appends"),
        )
        .option("fence", textOption("append only if the stream's fence has this token"))
        .option("verbatim", flagOption("keep a trailing CR and a byte-order mark"))
        .option("value-encoding", encodingOption("records"))
        .epilogue(
          "Each line is appended exactly once, in order, as it arrives. The stream is created if necessary.",
        )
        .example("echo paid | $0 stream append orders", "one record")
        .example("tail -F app.log | $0 stream append logs", "until Ctrl-C")
        .example("$0 stream append orders --match-seq 0 < orders.jsonl", "fails unless the stream is new"),
    chosen.runs(append),
  );
}
