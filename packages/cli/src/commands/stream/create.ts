import type { MemberInfo, StreamCreateOptions } from "@raftkv/client";
import type { Argv } from "yargs";
import { probeMetrics } from "@raftkv/launcher";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { EXIT } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import { nonEmptyText } from "../../input/byte-text.js";
import { parseLongDuration } from "../../input/duration.js";
import { wholeNumber } from "../../input/numbers.js";
import { say, sayJson } from "../../output/output.js";
import { MetricsText } from "../../top/metrics-text.js";
import { flagOption, textOption } from "../../input/shared-options.js";
import { streamOptions } from "./options.js";
import type { StreamArguments } from "./options.js";
import { nodeAccess } from "../../connect/node-access.js";

interface CreateArguments extends StreamArguments {
  readonly keep: string | undefined;
  readonly keepBytes: string | undefined;
  readonly keepRecords: string | undefined;
  readonly deleteEmpty: string | undefined;
  readonly requireFence: boolean | undefined;
  readonly new: boolean;
}

const NEVER_COMPACTED =
  "warning: this cluster keeps its history forever, so trimmed records still use disk space: " +
  "run `raftkv admin history 1h`, or start the nodes with --history-keep-ms\n";

function durationOrNone(option: string, text: string): number {
  return text.trim() === "0" ? 0 : parseLongDuration(option, text);
}

function settingsOf(argv: CreateArguments): StreamCreateOptions {
  const { deleteEmpty, keep, keepBytes, keepRecords, requireFence } = argv;
  return {
    ...(keep === undefined ? {} : { keepMs: durationOrNone("--keep", keep) }),
    ...(keepBytes === undefined ? {} : { keepBytes }),
    ...(keepRecords === undefined ? {} : { keepRecords: wholeNumber("--keep-records", keepRecords) }),
    ...(deleteEmpty === undefined ? {} : { deleteEmptyMs: durationOrNone("--delete-empty", deleteEmpty) }),
    ...(requireFence === undefined ? {} : { requireFence }),
    ifExists: argv.new ? "refuse" : "update",
  };
}

/** Checks whether the leader keeps history forever. Returns false if its setting cannot be read. */
async function isNeverCompacted(
  context: Context,
  argv: CreateArguments,
  leader: MemberInfo | undefined,
): Promise<boolean> {
  if (leader === undefined || leader.client === null) return false;
  const { access, endpoints } = await nodeAccess(context, argv);

  const [firstEndpoint] = endpoints;
  // The leader is asked through an endpoint that relays the request, and failing that at its own address.
  const relayed = firstEndpoint && (await probeMetrics({ ...firstEndpoint, member: leader.name }, access));
  const metrics = relayed?.ok ? relayed : await probeMetrics({ address: leader.client }, access);
  return metrics.ok && new MetricsText(metrics.value).value("raftkv_history_keep_seconds") === 0;
}

async function create(context: Context, argv: CreateArguments): Promise<ExitCode> {
  const name = nonEmptyText("NAME", argv.name);
  const settings = settingsOf(argv);
  const { info, members } = await withClient(context, argv, async (client, timeoutMs) => ({
    info: await client.stream(name).create({ ...settings, timeoutMs }),
    members: await client.members.list({ timeoutMs }).catch(() => []),
  }));
  if (argv.json) sayJson(context, info);
  else say(context, info.created ? "created" : "updated: the stream already existed");
  const isTrimmed = info.keepMs + info.keepBytes + info.keepRecords > 0;
  const leader = members.find((member) => member.leader);
  if (isTrimmed && (await isNeverCompacted(context, argv, leader))) context.err.write(NEVER_COMPACTED);
  return EXIT.done;
}

export function createCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "create <name>",
    "create a stream, or change its settings",
    (command) =>
      streamOptions(command)
        .option("keep", textOption("trim records older than this: 12h, 7d"))
        .option("keep-bytes", textOption("trim the oldest records above this total size: 500MB, 1GiB"))
        .option("keep-records", textOption("trim the oldest records above this count"))
        .option(
          "delete-empty",
          textOption(
            "delete the stream, including its settings and fence, after it has been empty this long",
          ),
        )
        .option("require-fence", {
          type: "boolean",
          describe: "while a fence is set, reject appends that have no token",
        })
        .option("new", flagOption("fail if the stream exists"))
        .epilogue(
          "Omitted settings stay unchanged. 0 removes a limit, and --require-fence=false turns that option off.",
        )
        .example(
          "$0 stream create logs --keep 7d --keep-bytes 1GiB",
          "trim at whichever limit is reached first",
        )
        .example("$0 stream create logs --keep 0", "remove the age limit"),
    chosen.runs(create),
  );
}
