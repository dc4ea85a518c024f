import type { ConsumerLag, StreamInfo } from "@raftkv/client";
import { formatLongDuration } from "@raftkv/node/duration";
import type { Argv } from "yargs";
import type { Chosen } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import { nonEmptyText, shownBytes, textArgument } from "../../input/byte-text.js";
import { wholeNumber } from "../../input/numbers.js";
import { say, sayJson, sayTable } from "../../output/output.js";
import { clusterOptions, textOption } from "../../input/shared-options.js";
import { streamOptions } from "./options.js";

/** A missing stream has the same exit code as a missing key in `kv get`. */
export function streamNotFound(name: string): CliError {
  return new CliError("STREAM_NOT_FOUND", EXIT.negative, `there is no stream ${JSON.stringify(name)}`);
}

function shownText(text: string): string {
  return shownBytes(Buffer.from(text), "raw");
}

function shownTime(timestampMs: number): string | null {
  return timestampMs === 0 ? null : new Date(timestampMs).toISOString();
}

function infoLines(info: StreamInfo<string>, lag: ConsumerLag | null): string[] {
  const duration = (ms: number): string | null => (ms === 0 ? null : formatLongDuration(ms));
  const fields = {
    name: shownText(info.name),
    records: info.next - info.first,
    first: info.first,
    next: info.next,
    bytes: info.bytes,
    oldest: shownTime(info.firstTimestampMs),
    newest: shownTime(info.lastTimestampMs),
    fence: info.fence === null ? null : shownText(info.fence),
    "require-fence": info.requireFence ? "yes" : "no",
    keep: duration(info.keepMs),
    "keep-bytes": info.keepBytes || null,
    "keep-records": info.keepRecords || null,
    "delete-empty": duration(info.deleteEmptyMs),
    ...(lag !== null && {
      "consumer-next": lag.next,
      "lag-records": lag.records,
      "lag-time": duration(lag.behindMs),
    }),
  };
  const width = Math.max(...Object.keys(fields).map((name) => name.length));
  return Object.entries(fields).map(([name, value]) => `${name.padEnd(width)}  ${value ?? "-"}`);
}

export function infoCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "info <name>",
    "show a stream's sequence numbers, size, fence and settings",
    (command) =>
      streamOptions(command)
        .option("consumer", textOption("also show the lag of the consumer with this position key"))
        .example("$0 stream info orders --json", "exits with 1 if the stream does not exist")
        .example(
          "$0 stream info orders --consumer totals/position",
          "how many records the consumer has yet to handle",
        ),
    chosen.runs(async (context, argv) => {
      const name = nonEmptyText("NAME", argv.name);
      const key = argv.consumer === undefined ? null : nonEmptyText("--consumer", argv.consumer);
      const [lag, info] = await withClient(context, argv, async (client, timeoutMs) => {
        const stream = client.stream(name);
        return [
          key === null ? null : await stream.lag(key, { timeoutMs }),
          await stream.info({ timeoutMs }),
        ] as const;
      });
      if (info === null) throw streamNotFound(name);
      if (key !== null && lag === null)
        throw new CliError(
          "KEY_NOT_FOUND",
          EXIT.negative,
          `no consumer has stored a position in ${JSON.stringify(key)}`,
        );
      if (argv.json) sayJson(context, lag === null ? info : { ...info, consumer: lag });
      else say(context, infoLines(info, lag).join("\n"));
      return EXIT.done;
    }),
  );
}

export function listCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "list [prefix]",
    "list streams by name",
    (command) =>
      clusterOptions(command, "the time limit for each page")
        .positional("prefix", { type: "string", describe: "list only names with this prefix" })
        .option("limit", textOption("the maximum number of streams", "all"))
        .example("$0 stream list shop/", "one row per stream"),
    chosen.runs(async (context, argv) => {
      const prefix = textArgument("PREFIX", argv.prefix ?? "");
      const limit = argv.limit === undefined ? 0 : wholeNumber("--limit", argv.limit, 1);
      const streams: StreamInfo<string>[] = [];
      await withClient(context, argv, async (client, timeoutMs) => {
        for await (const info of client.streams({ prefix }, { limit, timeoutMs })) streams.push(info);
      });
      if (argv.json) sayJson(context, streams);
      else {
        const rows = streams.map(({ bytes, first, lastTimestampMs, name, next }) => {
          return [name, next - first, first, next, bytes, shownTime(lastTimestampMs)];
        });
        await sayTable(context, ["name", "records", "first", "next", "bytes", "newest"], rows);
      }
      return EXIT.done;
    }),
  );
}
