import type { StartReport } from "@raftkv/node";
import {
  NUMERIC_SETTINGS,
  SETTINGS,
  environmentNameOf,
  exitCodeOf,
  flagOf,
  keyOf,
  parseNodeOptions,
} from "@raftkv/node/configuration";
import type { RawNodeOptions } from "@raftkv/node/configuration";
import { shellWord, visible } from "@raftkv/node/visible-text";
import type { Argv, Options } from "yargs";
import { EMBEDDED_VARIABLE, usesTerminal } from "@raftkv/launcher";
import type { Action, Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { withNodeErrors } from "../base/node-errors.js";
import { say, sayTable } from "../output/output.js";
import { flagOption, textOption } from "../input/shared-options.js";

/** The settings that `--help` shows, by heading. `--help-all` adds the others. */
const COMMON_SETTINGS: Readonly<Record<string, readonly (keyof RawNodeOptions)[]>> = {
  "Node and cluster:": [
    "config",
    "name",
    "dataDir",
    "auto",
    "clusterFile",
    "join",
    "initialCluster",
    "witness",
  ],
  "Addresses:": [
    "listenClient",
    "listenPeer",
    "listenMetrics",
    "advertiseClient",
    "advertisePeer",
    "insecure",
  ],
  "TLS for clients:": ["certFile", "keyFile", "clientCertAuth", "trustedCaFile"],
  "TLS between members:": ["peerCertFile", "peerKeyFile", "peerTrustedCaFile"],
  "Clients:": ["etcdApi", "kvApi", "console", "statusAccess", "maxValueBytes"],
  "Timing:": ["heartbeatMs", "electionTimeoutMs"],
  "Storage:": ["fsmSyncMode", "historyKeepMs", "memoryBytes"],
  "Backup:": ["backupTo", "backupKeyFile"],
  "Logging:": ["logLevel", "logStyle"],
};

/** Returns the yargs options. They have no defaults, since those would override the environment and the config file. */
export function nodeOptions(): Record<string, Options> {
  const options: Record<string, Options> = { config: textOption("a YAML file of settings") };
  for (const [name, { default: fallback, description, kind }] of Object.entries(SETTINGS))
    options[name] =
      kind === "switch"
        ? { type: "boolean", describe: description }
        : textOption(description, fallback ?? undefined);
  for (const [name, numeric] of Object.entries(NUMERIC_SETTINGS))
    options[name] = textOption(numeric.description, defaultText(numeric));
  return options;
}

function defaultText(numeric: (typeof NUMERIC_SETTINGS)[keyof typeof NUMERIC_SETTINGS]): string {
  // A default of 0 that the range excludes must be written as its word.
  if (numeric.default < numeric.min && "zero" in numeric) return numeric.zero;
  return numeric.unit === "bytes" ? sizeText(numeric.default) : String(numeric.default);
}

function sizeText(bytes: number): string {
  const power = [3, 2, 1].find((exponent) => bytes % 1024 ** exponent === 0) ?? 0;
  return `${bytes / 1024 ** power}${["B", "KiB", "MiB", "GiB"][power]}`;
}

/** Registers every setting. yargs exposes a flag such as `--tick-ms` as `tickMs` too. */
function withSettings(parser: Argv): Argv {
  const headings = Object.entries(COMMON_SETTINGS);
  for (const [heading, names] of headings) parser.group(names.map(keyOf), heading);
  const commonNames = new Set<string>(headings.flatMap(([, names]) => names));
  for (const [name, option] of Object.entries(nodeOptions()))
    parser.option(
      keyOf(name),
      commonNames.has(name) ? option : { ...option, hidden: true, group: "Advanced:" },
    );
  return parser.showHidden("help-all", "show the advanced settings too");
}

/** Returns the options that were given on the command line, keyed by their `NodeOptions` names. */
export function rawOptions(argv: Readonly<Record<string, unknown>>): RawNodeOptions {
  const raw: Record<string, string | boolean> = {};
  for (const name of Object.keys(nodeOptions())) {
    const value = argv[name];
    if (typeof value === "boolean" || typeof value === "string") raw[name] = value;
  }
  return raw;
}

/** Implements `--check`. A failure exits with `EXIT.notYet` if it may be temporary, and otherwise with `EXIT.usage`. */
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
  const { given, options, remarks } = report;
  await sayTable(
    context,
    ["setting", "value", "from"],
    given.map(({ option, setting, text }) => [keyOf(option), text, setting]),
  );
  for (const remark of remarks) context.err.write(`note: ${visible(remark)}\n`);
  say(context, `${options.name} can start in ${visible(options.dataDir)}, and ${startKindOf(report)}`);
  return EXIT.done;
}

function startKindOf({ options, resumes }: StartReport): string {
  if (resumes) return "resumes what is there";
  if (options.start === "join") return "joins a cluster";
  if (options.auto === true) return "joins the members' cluster, or forms one if they have none";
  return "begins a new cluster";
}

/** Runs the node and never returns. Startup failures get the node's own exit codes. */
export function run(context: Context, raw: RawNodeOptions): Promise<never> {
  const { INVOCATION_ID, JOURNAL_STREAM, SYSTEMD_EXEC_PID } = context.env;
  // Under `nohup` or a service manager, a node uses no terminal that could hang up. Tools also send SIGHUP to request a
  // reload. Old versions of systemd do not name the service's process.
  const isUnit =
    SYSTEMD_EXEC_PID === String(process.pid) || (INVOCATION_ID !== undefined && process.ppid === 1);
  if (isUnit || !usesTerminal()) process.on("SIGHUP", () => undefined);
  return withNodeErrors(async () => {
    if (JOURNAL_STREAM !== undefined)
      (await import("@raftkv/node/internal/light")).prioritizeStandardError(context.env);
    const options = parseNodeOptions(raw, context.env);
    if (context.env[EMBEDDED_VARIABLE] === "1")
      return (await import("@raftkv/launcher/embed/child")).runEmbedded(options);
    const { runNode } = await import("@raftkv/server");
    return runNode(options, { settingsText: settingsText(raw) });
  });
}

/** Returns the node's flags as a shell takes them. */
export function settingsText(raw: RawNodeOptions): string {
  const flags = Object.entries(raw).map(
    ([name, value]) => flagOf(name) + (value === true ? "" : `=${value}`),
  );
  return flags.map(shellWord).join(" ");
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
    if (name === undefined || name in argv) return null;
    if (options[name]?.type === "boolean") argv[name] = true;
    else {
      at += 1;
      const value = words[at] ?? "";
      if (!PLAIN_VALUE.test(value)) return null;
      argv[name] = value;
    }
  }
  return startAction(context, argv);
}

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser.usage("$0 node <command>\n\nRuns one node in this process.").command(
    "start",
    "run a node until it is stopped",
    (command) =>
      withSettings(command)
        .option("check", flagOption("validate the settings and the data directory, then exit"))
        .epilogue(
          `Every setting is also an environment variable (${environmentNameOf("dataDir")} for --data-dir, but ` +
            "FSM_SYNC_MODE has no prefix) and a key in the --config file (data-dir). A flag overrides the " +
            "variable, and the variable overrides the file. --help-all lists every setting.",
        )
        .example(
          "$0 node start --name n1 --data-dir data/n1 --auto --listen-client 127.0.0.1:7401 " +
            "--listen-peer 127.0.0.1:7501 --initial-cluster n1=127.0.0.1:7501",
          "create a single-node cluster",
        )
        .example(
          "FSM_SYNC_MODE=sync $0 node start --name n1 --data-dir data/n1 " +
            "--listen-client 127.0.0.1:7401 --listen-peer 127.0.0.1:7501",
          "restart that node, syncing every write to the store",
        )
        .example(
          "$0 node start --config /etc/raftkv/n1.yaml --check",
          "check a config file without starting the node",
        ),
    chosen.runs((context, argv) => startAction(context, argv)()),
  );
}
