import { readFile, stat } from "node:fs/promises";
import type { Argv } from "yargs";
import type { Chosen, Context } from "@raftkv/base/command";
import { Child, untilSignalled } from "@raftkv/launcher";
import { EXIT, formatDuration, usageError } from "@raftkv/base/command";
import { RETRY_MS, pause, statesOf, warningOnce } from "../../config/follow.js";
import type { State } from "../../config/follow.js";
import { replaceFile } from "../../config/replace-file.js";
import { unlessSet, variablesOf } from "../../config/variables.js";
import { formatOfName } from "../../formats/formats.js";
import { upstreamsText } from "../../formats/upstreams.js";
import { WRITTEN_FORMATS, cannotHold, fileText } from "../../formats/write.js";
import { fileArgument } from "../../input/directory-argument.js";
import { parseDuration } from "../../input/duration.js";
import { textOption } from "../../input/shared-options.js";
import { commandArgument, followOptions, followingOf, prefixArgument } from "./options.js";
import type { FollowArguments } from "./options.js";

const FORMATS = [...WRITTEN_FORMATS, "nginx"] as const;
/** These exit codes mean that the command cannot be run or was not found. */
const NOT_RUN = new Set([126, 127]);
/** A command that has run for this long causes a warning. */
const HUNG_MS = 30_000;
const RETRY_MS_MAX = 30_000;

interface WatchArguments extends FollowArguments {
  readonly prefix: string;
  readonly to: string | undefined;
  readonly format: (typeof FORMATS)[number] | undefined;
  readonly grace: string;
}

function targetOf(context: Context, argv: WatchArguments) {
  if (argv.to === undefined) {
    if (argv.format !== undefined) throw usageError("--format requires --to FILE");
    return null;
  }
  const path = fileArgument(context, "--to", argv.to);
  const format = argv.format ?? WRITTEN_FORMATS.find((known) => known === formatOfName(path));
  if (format === undefined)
    throw usageError(`the format of ${path} is unknown: give --format ${FORMATS.join("|")}`);
  return { path, format };
}

/** Returns whether a file has other contents than it would have without keys. */
async function hasMore(path: string, empty: string): Promise<boolean> {
  const read = async (): Promise<string> => ((await stat(path)).isFile() ? readFile(path, "utf8") : "");
  return !["", empty.trim()].includes((await read().catch(() => "")).trim());
}

async function watch(context: Context, argv: WatchArguments, command: readonly string[]): Promise<number> {
  const prefix = prefixArgument("PREFIX", argv.prefix);
  const graceMs = parseDuration("--grace", argv.grace);
  const target = targetOf(context, argv);
  const warn = warningOnce(context);
  const textOf = ({ types, values }: State, format: (typeof FORMATS)[number]): string =>
    format === "nginx"
      ? upstreamsText(values, (name) =>
          warn(`${JSON.stringify(prefix + name)} is left out: its value is not HOST:PORT`),
        )
      : fileText([...values], format, prefix, types);
  const runCommand = ({ revision, values }: State): Promise<number> => {
    const env = target === null ? unlessSet(variablesOf(values, warn), context.env) : {};
    // A command may start a server in the background, which must not hold up the next release.
    const child = new Child(command, context, { graceMs, env, isLeavingLeftovers: true });
    const hung = `${command[0]} has run for ${formatDuration(HUNG_MS)} at revision ${revision}, and later changes wait until it ends`;
    const timer = setTimeout(warn, HUNG_MS, hung);
    return child.run().finally(() => clearTimeout(timer));
  };
  // The cluster may be new, and not yet have the settings that the file still has. Upstreams come and go.
  let earlierFile = target?.format === "nginx" ? null : target;
  let hasRun = false;
  return untilSignalled(async (signal) => {
    for await (const state of statesOf(followingOf(context, argv, prefix, signal))) {
      if (state.spoilt !== null)
        throw cannotHold(target?.format ?? "env", JSON.stringify(prefix + state.spoilt), "it is not UTF-8");
      if (state.values.size === 0) {
        const isKept =
          earlierFile !== null && (await hasMore(earlierFile.path, textOf(state, earlierFile.format)));
        warn(
          `there are no keys under ${JSON.stringify(prefix)}${isKept ? `, so ${target?.path} stays as it is` : ""}`,
        );
        if (isKept) continue;
      }
      earlierFile = null;
      if (target !== null) await replaceFile(target.path, textOf(state, target.format));
      for (let pauseMs = RETRY_MS; !signal.aborted; pauseMs = Math.min(2 * pauseMs, RETRY_MS_MAX)) {
        const code = await runCommand(state);
        hasRun ||= !NOT_RUN.has(code);
        if (code === 0) break;
        // A command that has run before may be missing only during a deployment.
        if (NOT_RUN.has(code) && !hasRun) return code;
        context.err.write(`warning: ${command[0]} has exited with ${code} at revision ${state.revision}\n`);
        await pause(pauseMs, state.outdated);
        if (state.outdated.aborted) break;
      }
    }
    return EXIT.done;
  });
}

export function watchCommand(parser: Argv, chosen: Chosen): Argv {
  return parser.command(
    "watch <prefix>",
    "keep a file current, and run a command after each change",
    (command) =>
      followOptions(command)
        .usage(
          "$0 config watch <prefix> [--to FILE] -- COMMAND…\n\nRuns a command at the start and after each change.",
        )
        .option("to", textOption("replace this file atomically before the command runs"))
        .option("format", { ...textOption("the format of the file", "by its name"), choices: FORMATS })
        .epilogue(
          "Without --to, the command gets the settings as its environment. It never runs twice at a time, and is repeated if it fails. The format " +
            "nginx has a `server` line for each value. Outages are waited out.",
        )
        .example("$0 config watch shop/ --to shop.json -- systemctl reload shop", "reload a service")
        .example(
          "$0 config watch web/ --to web.conf --format nginx -- nginx -s reload",
          "follow registrations",
        ),
    chosen.runs((context, argv) => watch(context, argv, commandArgument("watch", chosen))),
  );
}
