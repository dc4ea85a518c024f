import type { Lock } from "@raftkv/client";
import type { Argv } from "yargs";
import { textArgument } from "../input/byte-text.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import type { Heading } from "../commands.js";
import type { Chosen, Context } from "../context.js";
import { parseDuration } from "../input/duration.js";
import { untilToldToEnd } from "../ending-signals.js";
import { CliError, usageError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { marginOf, marginOption } from "../lock/margin.js";
import { runHolding } from "../lock/run-holding.js";
import { clusterOptions, flagOption, textOption, timeoutOption } from "./options.js";

interface LockArguments extends ClusterOptions {
  readonly name: string;
  readonly ttl: string;
  readonly wait: string | undefined;
  readonly noWait: boolean;
  readonly grace: string;
  readonly margin: string;
  readonly commandOnly: boolean;
}

async function run(context: Context, argv: LockArguments, behind: readonly string[]): Promise<number> {
  const name = textArgument("NAME", argv.name);
  if (name === "") throw usageError("NAME is empty");
  if (behind.length === 0) throw usageError("COMMAND is missing: raftkv lock NAME -- COMMAND…");
  const command = behind.map((word, index) => textArgument(`word ${index + 1} of COMMAND`, word));
  const ttlSeconds = parseDuration("--ttl", argv.ttl) / 1000;
  const graceMs = parseDuration("--grace", argv.grace);
  const marginPercent = marginOf(argv.margin);
  const wait = argv.wait === undefined ? {} : { timeoutMs: parseDuration("--wait", argv.wait) };
  if (argv.noWait && argv.wait !== undefined) throw usageError("--wait and --no-wait exclude each other");
  return withClient(context, argv, async (client) => {
    // On a signal the waiter removes its key from the queue, so that later waiters are not blocked by it.
    const lock = await untilToldToEnd<Lock | null>((signal) =>
      argv.noWait
        ? client.lock(name, { ttlSeconds, marginPercent, signal, wait: false })
        : client.lock(name, { ttlSeconds, marginPercent, ...wait, signal }),
    );
    if (lock === null) {
      throw new CliError("LOCK_HELD", EXIT.refused, `somebody has lock ${JSON.stringify(name)}`);
    }
    const code = await runHolding(lock, command, context, {
      graceMs,
      marginPercent,
      isCommandOnly: argv.commandOnly,
    });
    if (lock.signal.aborted) {
      const { message } = lock.signal.reason as Error;
      const said = `the lock was lost while ${command[0]} ran, which ended with ${code}: ${message}`;
      throw new CliError("LOCK_LOST", EXIT.refused, said);
    }
    // A failed release is only a warning: the command has finished, and the lock expires with its lease.
    await lock.release().catch((error: unknown) => {
      context.err.write(`warning: the lock was not released: ${(error as Error).message}\n`);
    });
    return code;
  });
}

export function lockCommand(parser: Argv, context: Context, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      clusterOptions(command, "how long to try to connect; see --wait")
        .usage("$0 lock <name> -- COMMAND…\n\nRuns a command while a lock is held.")
        .positional("name", { type: "string", demandOption: true, describe: "of the lock" })
        .option(
          "wait",
          textOption("how long to wait until the lock is free: 500ms, 5s, 1m", "as long as it takes"),
        )
        .option("no-wait", flagOption("end at once, with 5 (LOCK_HELD), when somebody has the lock"))
        .option("ttl", timeoutOption("10s", "how long the lock outlives its holder when that falls silent"))
        .option("margin", marginOption("the lock"))
        .option(
          "grace",
          timeoutOption("10s", "how long the command may go on after SIGTERM, before it is killed"),
        )
        .option(
          "command-only",
          flagOption("neither wait for nor signal the processes that the command starts"),
        )
        .epilogue(
          "The command has the fencing token in RAFTKV_LOCK_TOKEN, the key that stands for the lock in RAFTKV_LOCK_KEY, and its " +
            "name in RAFTKV_LOCK_NAME. The exit code is the command's own, 128 and the signal's number when one ended it, 127 when " +
            "there is no such command, 126 when it cannot be run. " +
            "The lock is held until the command and all that it started have ended; signals are handed on to all of them. " +
            "When the lock is lost they get SIGTERM, and this one ends with 5 (LOCK_LOST).",
        )
        .example("$0 lock backup -- ./backup.sh --full", "one at a time, over all machines")
        .example("$0 lock job --wait 5s -- sh -c 'echo $RAFTKV_LOCK_TOKEN'", "the fencing token")
        .example("$0 lock nightly --no-wait -- ./nightly.sh", "on one machine, of all that try"),
    (argv) => {
      chosen.action = () => run(context, argv, chosen.behind);
    },
  );
}
