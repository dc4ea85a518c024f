import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import type { Argv } from "yargs";
import type { Chosen, Context } from "@raftkv/base/command";
import { Child, HEEDED_SIGNALS, outerTags } from "@raftkv/launcher";
import { usageError } from "@raftkv/base/command";
import { environmentsOf } from "../../config/environments.js";
import { Restarter } from "../../config/fleet/restarter.js";
import type { Fleet, Program } from "../../config/fleet/restarter.js";
import { findEndpoints } from "../../connect/endpoints.js";
import { checkOf } from "../../connect/url-check.js";
import { nonEmptyText, textArgument } from "../../input/byte-text.js";
import { parseDuration } from "../../input/duration.js";
import { flagOption, textOption } from "../../input/shared-options.js";
import { commandArgument, followOptions, followingOf, prefixArgument } from "./options.js";
import type { FollowArguments } from "./options.js";

const MIN_UPTIME = "10s";

interface RunArguments extends FollowArguments {
  readonly prefix: string;
  readonly lock: string | undefined;
  readonly minUptime: string | undefined;
  readonly check: string | undefined;
  readonly grace: string;
  readonly optional: boolean;
}

function fleetOf(context: Context, { check, lock, minUptime }: RunArguments, prefix: string): Fleet | null {
  if (lock === undefined) {
    if (minUptime !== undefined) throw usageError("--min-uptime requires --lock NAME");
    if (check !== undefined) throw usageError("--check requires --lock NAME");
    return null;
  }
  return {
    prefix,
    lock: nonEmptyText("--lock", lock),
    // Containers may share both their host name and their process id.
    name: `${hostname()}:${process.pid}:${randomBytes(2).toString("hex")}`,
    minUptimeMs: parseDuration("--min-uptime", minUptime ?? MIN_UPTIME),
    check:
      check === undefined
        ? null
        : checkOf(textArgument("--check", check), context, ", so this copy is not up"),
  };
}

function programOf(context: Context, command: readonly string[], graceMs: number, tags: string[]): Program {
  const [name = ""] = command;
  const onFailure = (error: unknown): number => {
    context.err.write(`error: ${name} cannot be run: ${(error as Error).message}\n`);
    return 126;
  };
  return {
    name,
    start(env) {
      const child = new Child(command, context, {
        graceMs,
        env,
        tags,
        endsWithCommand: true,
        isService: true,
      });
      return { ended: child.run().catch(onFailure), stop: () => child.terminate() };
    },
  };
}

/** `Child` forwards the signals. Between two runs, one that is meant for the program must not end this process. */
async function withSignals(restarter: Restarter): Promise<number> {
  const onSignal = (signal: NodeJS.Signals): void => restarter.signalled(signal);
  for (const signal of HEEDED_SIGNALS) process.on(signal, onSignal);
  try {
    return await restarter.ended();
  } finally {
    for (const signal of HEEDED_SIGNALS) process.off(signal, onSignal);
  }
}

async function run(context: Context, argv: RunArguments, command: readonly string[]): Promise<number> {
  const prefix = prefixArgument("PREFIX", argv.prefix);
  const fleet = fleetOf(context, argv, prefix);
  const graceMs = parseDuration("--grace", argv.grace);
  const addresses = findEndpoints(argv.endpoints, context.env, context.cwd).map(({ address }) => address);
  const program = programOf(context, command, graceMs, addresses);
  const say = (line: string): void => void context.err.write(`${line}\n`);
  if (outerTags(context).includes("register"))
    say(
      "warning: inside `register`, a release restarts the program without a drain; put `config run` outside",
    );
  const done = new AbortController();
  let restarter: Restarter | null = null;
  let ended: Promise<number> | null = null;
  const following = followingOf(context, argv, prefix, done.signal);
  for await (const wanted of environmentsOf(following, context.env, argv.optional)) {
    restarter ??= new Restarter(wanted, { program, graceMs, fleet, say });
    restarter.want(wanted);
    ended ??= withSignals(restarter).finally(() => done.abort());
  }
  return (await ended) ?? 0;
}

export function runCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "run <prefix>",
    "run a program with the settings as its environment",
    (command) =>
      followOptions(command)
        .usage(
          "$0 config run <prefix> [--lock NAME] -- COMMAND…\n\nRuns a program, and restarts it after each change.",
        )
        .option("lock", textOption("restart in turn with the other copies that name this lock"))
        .option(
          "min-uptime",
          textOption("how long a copy must stay up before the next one restarts", MIN_UPTIME),
        )
        .option("check", textOption("a URL that must answer too before the next copy restarts"))
        .option("optional", flagOption("run the program also if the prefix has no settings"))
        .epilogue(
          "Variables that are already set win. With --lock, a copy that does not stay up keeps the turn, so the others " +
            "keep their old settings. Signals are forwarded, and the exit code is the program's own.",
        )
        .example("$0 config run shop/ -- ./shop.sh", "shop/DB_HOST becomes $DB_HOST")
        .example("$0 config run shop/ --lock locks/shop -- ./shop.sh", "restart one copy at a time"),
    chosen.runs((context, argv) => run(context, argv, commandArgument("run", chosen))),
  );
}
