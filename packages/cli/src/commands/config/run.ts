import type { Argv } from "yargs";
import type { Chosen, Context } from "../../base/context.js";
import { usageError } from "../../base/errors.js";
import { EXIT } from "../../base/exit-codes.js";
import { environmentsOf } from "../../config/environments.js";
import type { FollowArguments } from "../../config/follow.js";
import { Restarter } from "../../config/restarter.js";
import { textArgument } from "../../input/byte-text.js";
import { parseDuration } from "../../input/duration.js";
import { textOption } from "../../input/shared-options.js";
import { commandArgument, followOptions, prefixArgument } from "./options.js";

const MIN_UPTIME = "10s";

interface RunArguments extends FollowArguments {
  readonly prefix: string;
  readonly lock: string | undefined;
  readonly minUptime: string | undefined;
  readonly grace: string;
}

async function run(context: Context, argv: RunArguments, command: readonly string[]): Promise<number> {
  const prefix = prefixArgument("PREFIX", argv.prefix);
  const lock = argv.lock === undefined ? null : textArgument("--lock", argv.lock);
  if (lock === "") throw usageError("--lock is empty");
  if (lock === null && argv.minUptime !== undefined) throw usageError("--min-uptime requires --lock NAME");
  const graceMs = parseDuration("--grace", argv.grace);
  const minUptimeMs = parseDuration("--min-uptime", argv.minUptime ?? MIN_UPTIME);
  const done = new AbortController();
  let restarter: Restarter | null = null;
  let ended: Promise<number> | null = null;
  for await (const wanted of environmentsOf(context, argv, prefix, done.signal)) {
    restarter ??= new Restarter(context, wanted, { command, graceMs, lock, minUptimeMs });
    restarter.want(wanted);
    ended ??= restarter.ended().finally(() => done.abort());
  }
  return (await ended) ?? EXIT.done;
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
        .epilogue(
          "Variables that are already set win. With --lock, a copy that does not stay up keeps the turn, so the others " +
            "keep their old settings. Signals are forwarded, and the exit code is the program's own.",
        )
        .example("$0 config run shop/ -- ./shop.sh", "shop/DB_HOST becomes $DB_HOST")
        .example("$0 config run shop/ --lock locks/shop -- ./shop.sh", "restart one copy at a time"),
    chosen.runs((context, argv) => run(context, argv, commandArgument("run", chosen))),
  );
}
