// Parses the command line with yargs, rewords the usage errors of yargs, and runs the chosen command.
import { readFileSync } from "node:fs";
import type { Argv } from "yargs";
import { recoverBytes, escapePositionals, unescapeText } from "./input/arguments.js";
import { COMMANDS, loadNamed } from "./commands.js";
import type { Action, Chosen, Context } from "./base/context.js";
import { reportOf, usageError } from "./base/errors.js";
import { EXIT, EXIT_MEANINGS } from "./base/exit-codes.js";
import { groupCommands } from "./output/command-groups.js";
import { Examples } from "./output/example-text.js";
import { hideKeyOption, showKeyOption } from "./input/key-option.js";
import { sayError } from "./output/output.js";

const ENDPOINTS_FLAG = "--endpoints";
const HAS_PORT = /:\d+\/?(?:,|$)/;

const HELP_COLUMNS_MAX = 110;

/** The `kv` subcommands, which users of other tools may type as top-level commands. */
const KEY_COMMANDS = new Set(["put", "get", "del", "incr", "range", "watch", "txn"]);
/** The options of `kv range` that etcdctl accepts on `get`. */
const RANGE_OPTIONS = new Set("--prefix --from-key --limit --keys-only --count-only --order".split(" "));

/** Arguments stay strings, so `007` is not a number and `--a.b` is not an object. The last repeated option wins. */
const PARSING = {
  "parse-numbers": false,
  "parse-positional-numbers": false,
  "dot-notation": false,
  "boolean-negation": false,
  "duplicate-arguments-array": false,
};

function version(): string {
  const manifest = readFileSync(new URL("../package.json", import.meta.url), "utf8");
  return (JSON.parse(manifest) as { version: string }).version;
}

function exitCodeHelp(): string {
  const lines = Object.entries(EXIT_MEANINGS).map(([code, meaning]) => `  ${code.padStart(2)}  ${meaning}`);
  return ["Exit codes:", ...lines].join("\n");
}

function helpColumns(): number {
  return Math.min(HELP_COLUMNS_MAX, process.stdout.columns ?? HELP_COLUMNS_MAX);
}

function asksForHelp(args: readonly string[]): boolean {
  return args.some((arg) => arg === "help" || arg === "--help" || /^-[a-z]*h/.test(arg));
}

/** Builds the parser. Only the named command's module is loaded, to keep startup fast. */
async function buildParser(
  args: readonly string[],
  context: Context,
  chosen: Chosen,
  examples: Examples,
): Promise<Argv> {
  const { default: yargs } = await import("yargs");
  const namedCommand = await loadNamed(args);
  let parser: Argv = yargs([], context.cwd);
  examples.takeFrom(parser);
  parser = parser
    .parserConfiguration(PARSING)
    .scriptName("raftkv")
    .detectLocale(false)
    .usage("$0 <command>\n\nA key-value cluster replicated with Raft.");
  for (const [name, heading] of Object.entries(COMMANDS)) {
    const build = namedCommand?.name === name ? namedCommand.build : undefined;
    const { describe, isGroup, usage } = heading;
    if (build === undefined) parser = parser.command(usage, describe, (command) => command);
    else if (!isGroup) parser = build(parser, chosen, heading);
    else parser = parser.command(usage, describe, (command) => build(command, chosen, heading));
  }
  return (
    parser
      .completion("completion", "print a completion script for bash or zsh")
      .demandCommand(
        1,
        `missing command: use ${Object.keys(COMMANDS).join(", ")} or completion; see \`raftkv --help\``,
      )
      .strict()
      .help()
      .alias("help", "h")
      .version(version())
      .epilogue(exitCodeHelp())
      // Lines are wrapped only if the user asked for help. yargs also produces a help text after a usage error, and
      // `explain` needs the whole usage on the first line of that text.
      .wrap(asksForHelp(args) ? helpColumns() : null)
      .exitProcess(false)
  );
}

function refusePasswords(args: readonly string[]): void {
  for (const arg of args) {
    const secret = /^--(?:new-)?(?:user-)?password(?==|$)/.exec(arg)?.[0];
    if (secret !== undefined)
      throw usageError(
        `there is no ${secret}, since other processes can read arguments: use --password-file, --new-password-file or the prompt`,
      );
  }
}

/** These flags take only `true` and `false`. Released versions let the others be turned off with `=no` or `=` too. */
const STRICT_FLAGS = new Set(
  "json detach init join insecure witness client-cert-auth prefix from-key keys-only count-only prev put delete once learner force yes all check control mark-compacted hash listen no-wait command-only follow backwards verbatim require-fence skip-trimmed clear new chunks no-password create-root auth-without-peer-tls".split(
    " ",
  ),
);

/** yargs reads every value of a flag but `true` as false, so `--dry-run=yes` would write. */
function refuseMisreadFlags(args: readonly string[], parsed: Readonly<Record<string, unknown>>): void {
  for (const arg of args) {
    const [, flag = "", name = "", value = ""] = /^(--?([\w-]+))=(.*)$/s.exec(arg) ?? [];
    const meansFalse = STRICT_FLAGS.has(name) ? value === "false" : /^(?:false|no?|off|0|)$/i.test(value);
    if (parsed[name] === false && value !== "true" && !meansFalse)
      throw usageError(`${flag} is "${unescapeText(value)}", but takes no value, or true or false`);
  }
}

/** Maps the unknown names that yargs reports without dashes back to the arguments as they were typed. */
function typedAs(names: string, args: readonly string[]): string {
  const unknown = new Set(names.split(", "));
  const typed = args.filter((arg) => unknown.has(arg.replace(/^--?/, "").replace(/=.*$/s, "")));
  return unescapeText(typed.length > 0 ? [...new Set(typed)].join(", ") : names);
}

/** Names the missing positional arguments for an error message, as in `KEY and VALUE are`. */
function missingNames(message: string, usage: string): string {
  const givenCount = Number(/got (\d+)/.exec(message)?.[1] ?? 0);
  const names = [...usage.matchAll(/<([\w-]+)>/g)]
    .map((match) => (match[1] ?? "").toUpperCase())
    .slice(givenCount);
  if (names.length === 0) return "an argument is";
  return names.length === 1 ? `${names[0]} is` : `${names.join(" and ")} are`;
}

/** Returns a hint for mistakes that users of other tools are likely to make, or null. */
function hintFor(command: string, unknown: string): string | null {
  const [first = ""] = unknown.split(", ");
  if (command === "raftkv" && KEY_COMMANDS.has(first)) return `; use \`raftkv kv ${first}\``;
  if (
    command === "raftkv kv get" &&
    (!first.startsWith("-") || RANGE_OPTIONS.has(first.replace(/=.*$/s, "")))
  )
    return "; use `raftkv kv range` for that";
  const hasPositional = unknown.split(", ").some((argument) => !argument.startsWith("-"));
  return command === "raftkv lock" && hasPositional
    ? "; COMMAND goes after --: raftkv lock NAME -- COMMAND…"
    : null;
}

function listedCommands(command: string, help: string): readonly string[] {
  return [...help.matchAll(new RegExp(`^ +${command} ([\\w-]+)`, "gm"))].map((match) => match[1] ?? "");
}

/** Rewrites a yargs error in terms of what the user typed. `help` is the help text that yargs printed with it. */
function explain(message: string, help: string, args: readonly string[]): string {
  const firstLine = help.split("\n", 1)[0] ?? "";
  // For `completion`, yargs prints the shell script instead of a usage line, so the usage is supplied here.
  const usage = firstLine.startsWith("raftkv") ? firstLine : "raftkv completion";
  const command = usage.replace(/ [<[].*$/, "");
  const seeHelp = `; see \`${command} --help\``;
  const unknown = /^Unknown (?:argument|command)s?: (.*)$/s.exec(message)?.[1];
  if (unknown !== undefined) {
    const unknownAsTyped = typedAs(unknown, args);
    const positional = unknownAsTyped.split(", ").find((argument) => !argument.startsWith("-"));
    const subcommands = listedCommands(command, help);
    // After an unknown command the other arguments are meaningless, so only the command is reported.
    if (positional !== undefined && subcommands.length > 0) {
      const allowed = subcommands.join(", ").replace(/, ([^,]*)$/, " or $1");
      return `unknown command: ${positional}${hintFor(command, positional) ?? `; use ${allowed}`}`;
    }
    if (positional !== undefined && /^raftkv (?:user (?:add|passwd)|auth reset-root)$/.test(command))
      return "too many arguments: enter the password at the prompt, or use --new-password-file";
    return `unknown argument: ${unknownAsTyped}${hintFor(command, unknownAsTyped) ?? seeHelp}`;
  }
  const valueless = /^Not enough arguments following: (.*)$/s.exec(message)?.[1];
  if (valueless !== undefined) return `--${valueless} needs a value${seeHelp}`;
  const missing = /^Missing required arguments?: (.*)$/s.exec(message)?.[1];
  if (missing !== undefined) return `--${missing.replaceAll(", ", " and --")} is missing${seeHelp}`;
  const invalid = /Argument: (\S+), Given: (.*), Choices: (.*)$/m.exec(message);
  if (invalid !== null) {
    const [, option = "", given = "", choices = ""] = invalid;
    const allowed = choices.replaceAll('"', "");
    return `--${option} is ${unescapeText(given)}, but must be one of ${allowed}${seeHelp}`;
  }
  if (!message.startsWith("Not enough non-option arguments")) return message;
  const dashed = args.find((arg) => /^-[^-]/.test(arg));
  const hint =
    dashed === undefined ? "" : ` (a key or value that starts with a dash, such as ${dashed}, goes after --)`;
  return `${missingNames(message, usage)} missing: ${usage}${hint}`;
}

/**
 * Records the action that a command's handler chose, and is then thrown to leave yargs early. If the handler returned
 * normally, yargs would format a help text only to discard it, which costs a sixth of a node's startup time.
 */
class CommandParsed extends Error implements Chosen {
  override readonly name = "CommandParsed";
  readonly afterDashes: readonly string[];
  action: ((context: Context) => Promise<number>) | null = null;
  parsed: Readonly<Record<string, unknown>> = {};
  constructor(afterDashes: readonly string[]) {
    super("the command line is understood");
    this.afterDashes = afterDashes;
  }
  runs<Arguments>(run: (context: Context, argv: Arguments) => Promise<number>): (argv: Arguments) => void {
    return (argv) => {
      this.action = (context) => run(context, argv);
      this.parsed = argv as Record<string, unknown>;
      throw this;
    };
  }
}

function argumentsForParser(typed: readonly string[], doubleDashAt: number): readonly string[] {
  // Shell completion passes an unfinished command line, which may end with `--`, so it is left unchanged.
  if (typed[0] === "--get-yargs-completions") return typed;
  refuseSplitEndpoints(typed);
  const command = typed.find((word) => Object.hasOwn(COMMANDS, word));
  return escapePositionals(hideKeyOption(command === "lock" ? typed.slice(0, doubleDashAt) : typed));
}

/** Parses the command line and returns its action. Returns null after printing a help text or the version. */
async function parseAction(rawArgs: readonly string[], context: Context): Promise<Action | null> {
  // Like git and kubectl, accept `raftkv help kv put`.
  let args = rawArgs[0] === "help" ? [...rawArgs.slice(1), "--help"] : rawArgs;
  // `--version` skips yargs, whose loading dominates the startup time.
  if (args.length === 1 && args[0] === "--version") {
    context.out.write(`${version()}\n`);
    return null;
  }
  if (args[0] === "node" && args[1] === "start") {
    // yargs honors --help-all only together with --help.
    if (args.some((arg) => /^--help-all(?:=|$)/.test(arg))) args = ["node", "start", "--help", "--help-all"];
    const { plainStart } = await import("./commands/node.js");
    const action = plainStart(context, args.slice(2));
    if (action !== null) return action;
  }
  const exactArgs = recoverBytes(args);
  const doubleDashAt = exactArgs.includes("--") ? exactArgs.indexOf("--") : exactArgs.length;
  const chosen = new CommandParsed(exactArgs.slice(doubleDashAt + 1));
  const parserArgs = argumentsForParser(exactArgs, doubleDashAt);
  refusePasswords(parserArgs);
  let failure: string | null = null;
  let parserOutput = "";
  const examples = new Examples();
  const parser = await buildParser(parserArgs, context, chosen, examples);
  try {
    await parser.parseAsync(parserArgs, {}, (error: Error | undefined, _argv: unknown, output: string) => {
      failure = error?.message ?? null;
      parserOutput = output;
    });
  } catch (error) {
    if (error !== chosen) throw error;
  }
  if (failure !== null) throw usageError(showKeyOption(explain(failure, parserOutput, parserArgs)));
  refuseMisreadFlags(parserArgs, chosen.parsed);
  if (parserOutput !== "")
    context.out.write(`${showKeyOption(examples.putInto(groupCommands(parserOutput), helpColumns()))}\n`);
  return chosen.action?.bind(null, context) ?? null;
}

/** Runs a command line and returns the exit code. Errors are printed, never thrown. */
export async function runCommandLine(args: readonly string[], context: Context): Promise<number> {
  try {
    const action = await parseAction(args, context);
    return action === null ? EXIT.done : await action();
  } catch (error) {
    const report = reportOf(error);
    const options = args.includes("--") ? args.slice(0, args.indexOf("--")) : args;
    sayError(context, report, options.includes("--json") || options.includes("--json=true"));
    return report.exitCode;
  }
}

/**
 * Rejects an endpoint list that the shell split at a space next to a comma. The rest of the list would be parsed as a
 * key, so `kv del --endpoints a:1, b:2 KEY` would delete the range from `b:2` to KEY.
 */
function refuseSplitEndpoints(args: readonly string[]): void {
  for (const [index, arg] of args.entries()) {
    if (arg === "--") return;
    const list =
      args[index - 1] === ENDPOINTS_FLAG
        ? arg
        : arg.startsWith(`${ENDPOINTS_FLAG}=`)
          ? arg.slice(ENDPOINTS_FLAG.length + 1)
          : null;
    const next = args[index + 1];
    if (list === null || next === undefined || next.startsWith("-")) continue;
    if ((list.endsWith(",") || next.startsWith(",")) && HAS_PORT.test(next))
      throw usageError(
        `${ENDPOINTS_FLAG} ends at the space in "${list} ${next}": leave the space out, or put the list in quotes`,
      );
  }
}
