import type { Readable } from "node:stream";
import type { AppendResult, RaftKvError, StreamWriter } from "@raftkv/client";
import type { Argv } from "yargs";
import { dataInput } from "../../connect/login.js";
import { withClient } from "../../connect/cluster-request.js";
import type { Chosen, Context } from "../../context.js";
import { usageError } from "../../errors.js";
import { EXIT } from "../../exit-codes.js";
import type { ExitCode } from "../../exit-codes.js";
import { decodeBytes } from "../../input/byte-text.js";
import type { Encoding } from "../../input/byte-text.js";
import { parseDuration } from "../../input/duration.js";
import { counted, wholeNumber } from "../../input/numbers.js";
import { say, sayJson } from "../../output/output.js";
import { encodingOption, flagOption, textOption } from "../options.js";
import { filledText, streamOptions } from "./options.js";
import type { StreamArguments } from "./options.js";
import { recordLines } from "./record-lines.js";

interface AppendArguments extends StreamArguments {
  readonly matchSeq: string | undefined;
  readonly fence: string | undefined;
  readonly verbatim: boolean;
  readonly valueEncoding: Encoding;
}

/** Counts what the cluster has acknowledged, and keeps the first failure. */
class Progress {
  records = 0;
  first: number | null = null;
  next: number | null = null;
  failure: RaftKvError | null = null;
  readonly #input: Readable;

  constructor(input: Readable) {
    this.#input = input;
  }

  readonly told = (result: AppendResult | null, error: RaftKvError | null): void => {
    if (result === null) {
      this.failure ??= error;
      // The next line of a slow pipe may never come, and the command must end all the same.
      this.#input.destroy();
      return;
    }
    this.records += result.next - result.first;
    this.first ??= result.first;
    this.next = result.next;
  };
}

function bodyOf(line: Buffer, number: number, encoding: Encoding): Buffer {
  if (encoding === "raw") return line;
  try {
    return decodeBytes(`line ${number}`, line.toString("latin1").trim(), encoding);
  } catch (error) {
    throw usageError((error as Error).message, "BAD_INPUT");
  }
}

/** @throws the first failure, with the number of lines that were appended in its message. */
async function appendLines(context: Context, writer: StreamWriter, argv: AppendArguments): Promise<Progress> {
  const progress = new Progress(context.input);
  let stopped: unknown = null;
  let number = 0;
  try {
    for await (const lines of recordLines(context.input, argv.verbatim)) {
      for (const line of lines) {
        number += 1;
        await writer.append([{ body: bodyOf(line, number, argv.valueEncoding) }], progress.told);
      }
    }
  } catch (error) {
    stopped = error;
  }
  await writer.close();
  const failure = progress.failure ?? stopped;
  if (failure === null) return progress;
  if (!(failure instanceof Error) || progress.records === 0) throw failure;
  const { records } = progress;
  failure.message += `; the first ${records === 1 ? "line was" : `${records} lines were`} appended`;
  throw failure;
}

async function append(context: Context, argv: AppendArguments): Promise<ExitCode> {
  const name = filledText("NAME", argv.name);
  const options = {
    batchTimeoutMs: parseDuration("--timeout", argv.timeout),
    ...(argv.matchSeq === undefined ? {} : { matchSeq: wholeNumber("--match-seq", argv.matchSeq) }),
    ...(argv.fence === undefined ? {} : { fence: filledText("--fence", argv.fence) }),
  };
  const input = dataInput(argv, context);
  const { first, next, records } = await withClient(context, argv, (client) => {
    if ((input as { isTTY?: boolean }).isTTY === true)
      context.err.write("each line is a record; Ctrl-D ends it\n");
    return appendLines(context, client.stream(name).writer(options), argv);
  });
  if (argv.json) sayJson(context, { records, first, next });
  else
    say(context, `appended ${counted(records, "record")}${next === null ? "" : `, ${first} to ${next - 1}`}`);
  return EXIT.done;
}

export function appendCommand(parser: Argv, context: Context, chosen: Chosen): Argv {
  return parser.command(
    "append <name>",
    "append each line of standard input as a record",
    (command) =>
      streamOptions(command, "how long to try, for each batch of lines")
        .option(
          "match-seq",
          textOption("only if the first record gets this number, and nobody appends between"),
        )
        .option("fence", textOption("the token that the stream's fence must have"))
        .option("verbatim", flagOption("keep a CR at the end of a line, and a byte-order mark"))
        .option("value-encoding", encodingOption("records"))
        .epilogue(
          "Lines are appended as they come, in order and each once. The stream is created if it is not there.",
        )
        .example("echo paid | $0 stream append orders", "one record")
        .example("tail -F app.log | $0 stream append logs", "until Ctrl-C")
        .example("$0 stream append orders --match-seq 0 < orders.jsonl", "only into a new stream"),
    (argv) => {
      chosen.action = () => append(context, argv);
    },
  );
}
