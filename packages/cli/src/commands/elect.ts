import { once } from "node:events";
import type { Argv } from "yargs";
import { untilSignalled } from "@raftkv/launcher";
import type { Chosen, Context, ExitCode, Heading } from "@raftkv/base/command";
import { EXIT, usageError } from "@raftkv/base/command";
import { nonEmptyText, textArgument } from "../input/byte-text.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { parseDuration } from "../input/duration.js";
import { lineOf } from "../input/key-value-text.js";
import { marginOf, marginOption } from "../lock/margin.js";
import { bytesFields, sayChunk } from "../output/output.js";
import { endWithReader } from "../output/reader-gone.js";
import { clusterOptions, flagOption, requiredOperand, timeoutOption } from "../input/shared-options.js";

interface ElectArguments extends ClusterOptions {
  readonly name: string;
  readonly value: string | undefined;
  readonly listen: boolean;
  readonly ttl: string;
  readonly margin: string;
}

/**
 * The timeout for resigning. It is short because Ctrl-C cannot interrupt the wait. If resigning fails, the leadership
 * still ends when its lease expires.
 */
const RESIGN_MS = 1_000;

async function sayLeader(context: Context, json: boolean, token: number, value: Uint8Array): Promise<void> {
  const text = `${JSON.stringify({ token, ...bytesFields("value", value) })}\n`;
  await sayChunk(context, json ? text : lineOf(String(token), value));
}

/** Resolves when the process receives a termination signal, and rejects when leadership is lost. */
async function ended(ending: AbortSignal, lost: AbortSignal): Promise<void> {
  const either = AbortSignal.any([ending, lost]);
  if (!either.aborted) await once(either, "abort");
  if (!ending.aborted) lost.throwIfAborted();
}

async function run(
  context: Context,
  argv: ElectArguments,
  afterDashes: readonly string[],
): Promise<ExitCode> {
  const name = nonEmptyText("NAME", argv.name);
  const ttlSeconds = parseDuration("--ttl", argv.ttl) / 1000;
  const marginPercent = marginOf(argv.margin);
  if (argv.listen === (argv.value !== undefined))
    throw usageError("give either a VALUE to campaign with, or --listen to observe the leader");
  const value = textArgument("VALUE", argv.value ?? "");
  // A value that begins with a dash has to follow `--`.
  if (afterDashes.length === 1 && /^[^-]/.test(value))
    throw usageError(
      `elect runs no program, so give the VALUE ${JSON.stringify(value)} without --; ` +
        "to run a program on one machine at a time, use `raftkv lock NAME -- COMMAND…`",
    );
  if (argv.listen) endWithReader(context);
  await withClient(context, argv, async (client) => {
    const election = client.election(name, { ttlSeconds, marginPercent });
    if (argv.listen) {
      for await (const leader of election.observe())
        await sayLeader(context, argv.json, leader.createRevision, leader.value);
      return;
    }
    await untilSignalled(async (ending) => {
      const { signal, token } = await election.campaign(value, { signal: ending });
      try {
        await sayLeader(context, argv.json, token, Buffer.from(value));
        await ended(ending, signal);
      } finally {
        await election.resign({ timeoutMs: RESIGN_MS }).catch((error: unknown) => {
          const why = (error as Error).message;
          context.err.write(`warning: the leadership may last until --ttl has passed: ${why}\n`);
        });
      }
    });
  });
  return EXIT.done;
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      clusterOptions(command, "how long to try to connect; the election itself has no time limit")
        .positional("name", requiredOperand("the name of the election"))
        .positional("value", { type: "string", describe: "the value to publish while leading" })
        .option("listen", flagOption("print the current leader and every change, until Ctrl-C"))
        .option("ttl", timeoutOption("10s", "how long an unresponsive leader keeps the leadership"))
        .option("margin", marginOption("the leadership"))
        .epilogue(
          "Once elected, the command prints the fencing token and the value, separated by a tab, and leads " +
            "until Ctrl-C. If it loses the leadership, it exits with 5 (LEASE_NOT_FOUND).",
        )
        .example("$0 elect locks/scheduler 10.0.0.7:9000", "wait to be elected, then lead until Ctrl-C")
        .example("$0 elect locks/scheduler --listen", "follow the current leader"),
    chosen.runs((context, argv) => run(context, argv, chosen.afterDashes)),
  );
}
