import type { Lock } from "@raftkv/client";
import type { Argv } from "yargs";
import { untilSignalled } from "@raftkv/launcher";
import type { Chosen, Context, Heading } from "@raftkv/base/command";
import { CliError, EXIT, usageError } from "@raftkv/base/command";
import { nonEmptyText, textArgument } from "../input/byte-text.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { parseDuration } from "../input/duration.js";
import { Reservation, keepRemovingOverdue, removeOverdue } from "../lock/at-least.js";
import { wholeNumber } from "../input/numbers.js";
import { marginOf, marginOption } from "../lock/margin.js";
import { runHolding } from "../lock/run-holding.js";
import {
  clusterOptions,
  flagOption,
  optionWithDefault,
  requiredOperand,
  textOption,
  timeoutOption,
} from "../input/shared-options.js";

interface LockArguments extends ClusterOptions {
  readonly name: string;
  readonly ttl: string;
  readonly holders: string;
  readonly wait: string | undefined;
  readonly noWait: boolean;
  readonly skipCode: string | undefined;
  readonly atLeast: string | undefined;
  readonly grace: string;
  readonly margin: string;
  readonly commandOnly: boolean;
}

function skipCodeOf({ noWait, skipCode, wait }: LockArguments): number | null {
  if (skipCode === undefined) return null;
  if (!noWait && wait === undefined) throw usageError("--skip-code requires --no-wait or --wait");
  const code = wholeNumber("--skip-code", skipCode);
  if (code > 255) throw usageError(`--skip-code is "${code}", but must be a whole number from 0 to 255`);
  return code;
}

async function run(context: Context, argv: LockArguments, afterDashes: readonly string[]): Promise<number> {
  const name = nonEmptyText("NAME", argv.name);
  if (afterDashes.length === 0) throw usageError("COMMAND is missing: raftkv lock NAME -- COMMAND…");
  const command = afterDashes.map((word, index) => textArgument(`word ${index + 1} of COMMAND`, word));
  const ttlSeconds = parseDuration("--ttl", argv.ttl) / 1000;
  const graceMs = parseDuration("--grace", argv.grace);
  const atLeastMs = argv.atLeast === undefined ? null : parseDuration("--at-least", argv.atLeast);
  const marginPercent = marginOf(argv.margin);
  const wait = argv.wait === undefined ? {} : { timeoutMs: parseDuration("--wait", argv.wait) };
  if (argv.noWait && argv.wait !== undefined)
    throw usageError("--wait and --no-wait cannot be used together");
  const skipCode = skipCodeOf(argv);
  const holders = /^infinity$/i.test(argv.holders) ? Infinity : wholeNumber("--holders", argv.holders, 1);
  // --at-least adds a second entry to the lock's line, which would take the place of another holder.
  if (holders > 1 && atLeastMs !== null) throw usageError("--at-least and --holders cannot be used together");
  return withClient(context, argv, async (client) => {
    const waited = new AbortController();
    // A signal aborts the wait instead of killing the process at once. The client can then leave the lock's queue,
    // where it would otherwise block later waiters.
    const lock = await untilSignalled<Lock | null>(async (signal) => {
      const options = { ttlSeconds, marginPercent, signal, holders };
      if (!argv.noWait) {
        void keepRemovingOverdue(client, name, waited.signal);
        try {
          return await client.lock(name, { ...options, ...wait });
        } catch (error) {
          // An outage ends the wait too, and must not pass for a skip. So one more try asks whether the lock is taken.
          if (skipCode === null || (error as { readonly code?: unknown }).code !== "TIMEOUT") throw error;
        }
      }
      // An overdue reservation that cannot be removed still ends with its lease.
      await removeOverdue(client, name, signal).catch(() => undefined);
      return client.lock(name, { ...options, wait: false });
    }).finally(() => waited.abort());
    if (lock === null) {
      if (skipCode !== null) return skipCode;
      throw new CliError("LOCK_HELD", EXIT.refused, `lock ${JSON.stringify(name)} is held by another client`);
    }
    // A failed release is only a warning, because the lock expires with its lease.
    const warn = (error: unknown): void =>
      void context.err.write(`warning: the lock was not released: ${(error as Error).message}\n`);
    const release = (): Promise<void> => lock.release().catch(warn);
    const giveUp = async (error: unknown): Promise<never> => {
      await release();
      throw error;
    };
    const reservation =
      atLeastMs === null ? null : await Reservation.make(client, lock, atLeastMs).catch(giveUp);
    const { code, wasStalled } = await runHolding(lock, command, context, {
      graceMs,
      marginMs: (ttlSeconds * 1000 * marginPercent) / 100,
      isCommandOnly: argv.commandOnly,
    });
    const lost = (why: string): CliError => {
      const said = `the lock was lost while ${command[0]} was running (it exited with ${code}): ${why}`;
      return new CliError("LOCK_LOST", EXIT.refused, said);
    };
    if (lock.signal.aborted || wasStalled)
      throw lost((lock.signal.reason as Error | undefined)?.message ?? "raftkv stood still for too long");
    // A short job ends before a renewal would find the key deleted, so the release has to tell.
    if (reservation === null) {
      const cause = await lock.releaseAndJudge(warn);
      if (cause !== null) throw lost(cause.message);
      return code;
    }
    // Here the release may come much later, and deleting the keys meanwhile is the way to end the reservation.
    const own = await client.get(lock.key).catch(() => undefined);
    const lease = Number.parseInt(lock.key.slice(name.length + 1), 16);
    const isOwn = own?.createRevision === lock.token && own.lease === lease;
    if (own !== undefined && !isOwn && lock.msUntilExpiry > 0) {
      await lock.releaseAndJudge(warn);
      throw lost("its key was deleted or overwritten");
    }
    await reservation.handOver(() =>
      context.err.write(
        `${command[0]} has ended; others wait for the lock, so raftkv holds it until --at-least has passed\n`,
      ),
    );
    await release();
    return code;
  });
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      clusterOptions(command, "how long to try to connect; see --wait")
        .usage("$0 lock <name> -- COMMAND…\n\nRuns a command while holding a lock.")
        .positional("name", requiredOperand("the name of the lock"))
        .option(
          "holders",
          optionWithDefault(
            "how many may hold the lock at once: a number, or Infinity for a reader; not with --at-least",
            "1",
          ),
        )
        .option("wait", textOption("how long to wait for the lock: 500ms, 5s, 1m", "no limit"))
        .option("no-wait", flagOption("exit immediately with 5 (LOCK_HELD) if the lock is taken"))
        .option("skip-code", textOption("exit silently with this code if the lock stays taken", "none"))
        .option("at-least", textOption("keep the lock taken for this long from the command's start", "none"))
        .option("ttl", timeoutOption("10s", "how long an unresponsive holder keeps the lock"))
        .option("margin", marginOption("the lock"))
        .option(
          "grace",
          timeoutOption("10s", "how long to wait between SIGTERM and SIGKILL, if the lock lasts"),
        )
        .option("command-only", flagOption("do not wait for or signal the command's child processes"))
        .epilogue(
          "The command receives the fencing token in RAFTKV_LOCK_TOKEN, the lock's key in RAFTKV_LOCK_KEY, and " +
            "the lock's name in RAFTKV_LOCK_NAME. The lock is held until all processes of the command's " +
            "session have exited, and signals are forwarded to all of them. If the lock is lost, they get " +
            "SIGTERM, and SIGKILL before the margin is over, and raftkv exits with 5 (LOCK_LOST). Otherwise the exit code is the command's own: 128 plus " +
            "the signal number if it was killed, 127 if it was not found, or 126 if it could not be run.",
        )
        .example("$0 lock locks/backup -- ./backup.sh --full", "run one backup at a time across all machines")
        .example("$0 lock locks/deploy --holders 3 -- ./deploy.sh", "run at most three deployments at a time")
        .example("$0 lock locks/job --wait 5s -- sh -c 'echo $RAFTKV_LOCK_TOKEN'", "print the fencing token")
        .example(
          "$0 lock locks/nightly --no-wait --skip-code 0 --at-least 10m -- ./nightly.sh",
          "run a job on only one of the machines that start it",
        ),
    chosen.runs((context, argv) => run(context, argv, chosen.afterDashes)),
  );
}
