import type { StartReport } from "@raftkv/node";
import {
  KNOBS,
  SETTINGS,
  environmentNameOf,
  exitCodeOf,
  flagOf,
  keyOf,
  parseNodeOptions,
} from "@raftkv/node/configuration";
import type { KnobName, RawNodeOptions, Setting } from "@raftkv/node/configuration";
import { visible } from "@raftkv/node/visible-text";
import type { Argv, Options } from "yargs";
import { unescapeText } from "../input/arguments.js";
import type { Action, Chosen, Context } from "../context.js";
import { CliError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import type { ExitCode } from "../exit-codes.js";
import { withNodeErrors } from "../node-errors.js";
import { say, sayTable } from "../output/output.js";
import { flagOption } from "./options.js";

const text = (describe: string, group?: string): Options => ({
  type: "string",
  requiresArg: true,
  describe,
  ...(group === undefined ? {} : { group }),
});

/** Returns the options without yargs defaults, which would override environment variables and the config file. */
function nodeOptions(): Record<string, Options> {
  const options: Record<string, Options> = {
    config: text("a YAML file with settings: the options without their dashes, as in tick-ms: 10"),
  };
  for (const [name, setting] of Object.entries(SETTINGS) as [string, Setting][]) {
    const { default: fallback, description, isAddress, kind } = setting;
    options[name] = {
      ...(kind === "switch" ? { type: "boolean", describe: description } : text(description)),
      ...(isAddress ? { group: "Addresses:" } : {}),
      ...(fallback === null || kind === "switch" ? {} : { defaultDescription: fallback }),
    };
  }
  for (const name of Object.keys(KNOBS) as KnobName[]) {
    const knob = KNOBS[name];
    options[name] = {
      ...text(`${knob.description} (${knob.unit})`, "Knobs:"),
      defaultDescription: String(knob.default),
    };
  }
  return options;
}

/** Returns the options that were given on the command line, keyed by their `NodeOptions` names. */
function rawOptions(argv: Readonly<Record<string, unknown>>): RawNodeOptions {
  const raw: Record<string, string | boolean> = {};
  for (const name of Object.keys(nodeOptions())) {
    const value = argv[name];
    if (typeof value === "boolean") raw[name] = value;
    else if (typeof value === "string") raw[name] = unescapeText(value);
  }
  return raw;
}

/** Implements `--check`. Every failure exits as a configuration error, unless it may be temporary. */
async function check(context: Context, raw: RawNodeOptions): Promise<ExitCode> {
  const { checkStart } = await import("@raftkv/node");
  let report: StartReport;
  try {
    report = await checkStart(raw, context.env);
  } catch (error) {
    const { code } = error as { readonly code?: unknown };
    if (!(error instanceof Error) || typeof code !== "string") throw error;
    throw new CliError(code, exitCodeOf(error) === EXIT.notYet ? EXIT.notYet : EXIT.usage, error.message);
  }
  const { given, options, remarks, resumes } = report;
  const what = resumes
    ? "resumes what is there"
    : options.start === "join"
      ? "joins a cluster"
      : "begins a new cluster";
  await sayTable(
    context,
    ["setting", "value", "from"],
    given.map(({ option, setting, text }) => [keyOf(option), text, setting]),
  );
  for (const remark of remarks) context.err.write(`note: ${visible(remark)}\n`);
  say(context, `${options.name} can start in ${visible(options.dataDir)}, and ${what}`);
  return EXIT.done;
}

/** Runs the node and never returns. Startup failures get the node's own exit codes. */
function run(context: Context, raw: RawNodeOptions): Promise<never> {
  return withNodeErrors(async () => {
    const options = parseNodeOptions(raw, context.env);
    const { runNode } = await import("@raftkv/etcd/node");
    return runNode(options);
  });
}

function startAction(context: Context, argv: Readonly<Record<string, unknown>>): Action {
  return async () => (argv["check"] ? check(context, rawOptions(argv)) : run(context, rawOptions(argv)));
}

/** Matches a value that needs no special parsing: it has no leading dash and no invalid UTF-8. */
const PLAIN_VALUE = /^(?!-)[^\ufffd]+$/;

/**
 * Parses the arguments of `node start` without yargs, whose loading takes an eighth of a node's startup time. It
 * handles only `--option VALUE` and `--switch`, and returns null for anything else, including errors.
 */
export function plainStart(context: Context, words: readonly string[]): Action | null {
  const options: Record<string, Options> = { ...nodeOptions(), check: { type: "boolean" } };
  const names = new Map(Object.keys(options).map((name) => [flagOf(name), name]));
  const argv: Record<string, string | boolean> = {};
  for (let at = 0; at < words.length; at += 1) {
    const name = names.get(words[at] ?? "");
    if (name === undefined) return null;
    if (options[name]?.type === "boolean") argv[name] = true;
    else {
      const value = words[(at += 1)] ?? "";
      if (!PLAIN_VALUE.test(value)) return null;
      argv[name] = value;
    }
  }
  return startAction(context, argv);
}

export function nodeCommands(parser: Argv, context: Context, chosen: Chosen): Argv {
  return parser
    .usage("$0 node <command>\n\nRuns one node in this process.")
    .command(
      "start",
      "run a node until it is stopped",
      (command) => {
        let built: Argv = command;
        // yargs also exposes `--tick-ms` as `tickMs`.
        for (const [name, option] of Object.entries(nodeOptions()))
          built = built.option(flagOf(name).slice(2), option);
        return built
          .option("check", flagOption("look at everything that a start needs, tell it, and start nothing"))
          .epilogue(
            `Each option is also a variable, ${environmentNameOf("tickMs")} for --tick-ms (and FSM_SYNC_MODE, without RAFTKV), ` +
              "and a key of the file of --config, tick-ms. The flag goes before the variable, and that before the file.",
          )
          .example(
            "$0 node start --name n1 --data-dir data/n1 --init --listen-client 127.0.0.1:7401 " +
              "--listen-peer 127.0.0.1:7501 --initial-cluster n1=127.0.0.1:7501",
            "a cluster of one node",
          )
          .example(
            "FSM_SYNC_MODE=sync $0 node start --name n1 --data-dir data/n1 " +
              "--listen-client 127.0.0.1:7401 --listen-peer 127.0.0.1:7501",
            "resume that node, with a synced store",
          )
          .example(
            "$0 node start --config /etc/raftkv/n1.yaml --check",
            "whether a node could start with this file",
          );
      },
      (argv) => {
        chosen.action = startAction(context, argv);
      },
    )
    .demandCommand(1, "node needs a command: start");
}
