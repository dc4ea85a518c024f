import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client, Registration } from "@raftkv/client";
import { willPass } from "@raftkv/client/internal";
import type { Argv } from "yargs";
import type { Chosen, Context, Heading } from "@raftkv/base/command";
import { Child, outerTags, untilSignalled } from "@raftkv/launcher";
import { EXIT, usageError } from "@raftkv/base/command";
import { RETRY_MS, pause, warningOnce } from "../config/follow.js";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { nonEmptyText, textArgument } from "../input/byte-text.js";
import { parseDuration } from "../input/duration.js";
import { clusterOptions, requiredOperand, textOption, timeoutOption } from "../input/shared-options.js";
import { wholeNumber } from "../input/numbers.js";
import { findEndpoints, namedCluster } from "../connect/endpoints.js";
import { checkOf, tolerating } from "../connect/url-check.js";

interface RegisterArguments extends ClusterOptions {
  readonly key: string;
  readonly value: string;
  readonly check: string | undefined;
  readonly failures: string | undefined;
  readonly drain: string | undefined;
  readonly ttl: string;
  readonly grace: string;
}

/** The timeout for withdrawing. It is short because Ctrl-C cannot interrupt the wait, and the key expires anyway. */
const WITHDRAWING = { timeoutMs: 2_000 };
/** Under `config run`, the program waits only this long for its key, since the wait counts as its uptime. */
const PATIENT_START_MS = 1_000;
const REPLACED_POLL_MS = 1_000;
/** The client gives a check a third of the TTL, and at most an hour. A counted failure must come before that. */
const CHECK_LIMIT = { ofTtl: 0.3, mostMs: 3_000_000 };

function healthOf(context: Context, argv: RegisterArguments, ttlMs: number) {
  if (argv.check === undefined) {
    if (argv.failures !== undefined) throw usageError("--failures requires --check URL");
    return undefined;
  }
  const url = textArgument("--check", argv.check);
  const failures = wholeNumber("--failures", argv.failures ?? "1", 1);
  if (failures === 1) return checkOf(url, context);
  const check = checkOf(url, context, `, and ${failures} failures in a row withdraw the key`);
  return tolerating(check, failures, Math.min(ttlMs * CHECK_LIMIT.ofTtl, CHECK_LIMIT.mostMs));
}

/** Resolves with the client's error once the cluster has been replaced, or with null once `over` aborts. */
async function replacement(client: Client, registration: Registration, key: string, over: AbortSignal) {
  while (!over.aborted) {
    try {
      await sleep(REPLACED_POLL_MS, null, { signal: over });
      if (!registration.registered) await client.get(key, { signal: over });
    } catch (error) {
      // The registration waits out every other error, and reports it.
      if ((error as { readonly code?: unknown }).code === "WRONG_CLUSTER") return error as Error;
    }
  }
  return null;
}

async function run(
  context: Context,
  argv: RegisterArguments,
  afterDashes: readonly string[],
): Promise<number> {
  const key = nonEmptyText("KEY", argv.key);
  const value = textArgument("VALUE", argv.value);
  const command = afterDashes.map((word, index) => textArgument(`word ${index + 1} of COMMAND`, word));
  const ttlSeconds = parseDuration("--ttl", argv.ttl) / 1000;
  const graceMs = parseDuration("--grace", argv.grace);
  const drainMs = argv.drain === undefined ? 0 : parseDuration("--drain", argv.drain);
  if (drainMs > 0 && command.length === 0) throw usageError("--drain requires a COMMAND after --");
  const health = healthOf(context, argv, ttlSeconds * 1000);
  // With --cluster-id, the key cannot follow a restore, which somebody has to learn.
  const isPinned = namedCluster(argv, context.env) !== null;
  // A `config run` that has reached the same cluster would take an outage for a bad release.
  const isPatient =
    command.length > 0 &&
    findEndpoints(argv.endpoints, context.env, context.cwd).some(({ address }) =>
      outerTags(context).includes(address),
    );
  const leaving = new AbortController();
  let withdraw = async (): Promise<void> => {};
  // The program keeps its port open until the callers have heard that it is leaving.
  const beforeStop = async (skipped: AbortSignal): Promise<void> => {
    leaving.abort();
    await withdraw();
    await pause(drainMs, skipped);
  };
  const child = new Child(command, context, { graceMs, beforeStop, isService: true, tags: ["register"] });
  let running: Promise<number> | null = null;
  const runOnce = (): Promise<number> => (running ??= child.run().finally(() => leaving.abort()));
  const keepRegistered = async (client: Client): Promise<number> => {
    const begin = async (signal: AbortSignal) => {
      const registration = await client.register(key, value, { ttlSeconds, health, signal });
      const until = command.length === 0 ? "Ctrl-C" : `${command[0]} ends`;
      context.err.write(
        `keeping the key ${JSON.stringify(key)} with the value ${JSON.stringify(value)} until ${until}\n`,
      );
      return registration;
    };
    if (command.length === 0) {
      await untilSignalled(async (ending) => {
        const registration = await begin(ending);
        const error = isPinned ? await replacement(client, registration, key, ending) : null;
        if (error !== null) throw error;
        if (!ending.aborted) await once(ending, "abort");
        await registration.close(WITHDRAWING);
      });
      return EXIT.done;
    }
    const registration = await (isPatient ? begin(leaving.signal) : untilSignalled(begin));
    let withdrawal: Promise<void> | null = null;
    withdraw = () => (withdrawal ??= registration.close(WITHDRAWING));
    const replaced = isPinned ? replacement(client, registration, key, leaving.signal) : null;
    const lost = "warning: the key cannot return until register is started with the new --cluster-id";
    void replaced?.then((error) => error && context.err.write(`${lost}: ${error.message}\n`));
    try {
      return await runOnce();
    } finally {
      await withdraw();
    }
  };
  const warn = warningOnce(context);
  const runWithoutKey = (why: string): void => {
    if (leaving.signal.aborted) return;
    warn(`${command[0]} runs without its key, and raftkv keeps trying: ${why}`);
    void runOnce();
  };
  if (isPatient)
    setTimeout(() => running === null && runWithoutKey("there is no answer yet"), PATIENT_START_MS).unref();
  for (let tries = 0; !leaving.signal.aborted; tries += 1, await pause(RETRY_MS, leaving.signal)) {
    try {
      return await withClient(context, argv, keepRegistered, {
        followsRestore: true,
        signal: leaving.signal,
      });
    } catch (error) {
      const { cause, message } = error as Error;
      // A refusal of the first try ends the command, however slowly it comes.
      if (tries === 0 && !leaving.signal.aborted && !(isPatient && willPass(cause))) {
        leaving.abort();
        child.terminate();
        await Promise.resolve(running);
        throw error;
      }
      runWithoutKey(message);
    }
  }
  return runOnce();
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      clusterOptions(command, "how long to try to connect; later outages are waited out")
        .usage("$0 register <key> <value> [-- COMMAND…]\n\nKeeps a key present while a program is alive.")
        .positional("key", requiredOperand("this instance's own key"))
        .positional("value", requiredOperand("its value, such as an address"))
        .option(
          "check",
          textOption("withdraw the key while this http://, https:// or tcp:// URL fails", "none"),
        )
        .option("failures", textOption("how many checks in a row must fail before the key goes", "1"))
        .option("drain", textOption("at SIGTERM, how long the command runs on without the key", "none"))
        .option("ttl", timeoutOption("10s", "how long the key outlasts a dead or frozen raftkv"))
        .option("grace", timeoutOption("10s", "how long to wait between SIGTERM and SIGKILL"))
        .epilogue(
          "The key stays while the command runs, or the server that it leaves behind when it exits with 0. Signals go " +
            "to the command's main process, SIGTERM only after the key is withdrawn, and the exit code is the " +
            "command's own. Without a command, the key stays until Ctrl-C.",
        )
        .example("$0 register services/api/a 10.0.0.7:8080 -- ./api", "run a program, and announce it")
        .example(
          "$0 register services/web/a 10.0.0.7:80 --check http://10.0.0.7/health",
          "announce a running server while it is healthy",
        ),
    chosen.runs((context, argv) => run(context, argv, chosen.afterDashes)),
  );
}
