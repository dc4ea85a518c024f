// Parses the command line with yargs, refuses what yargs would misread, and runs the chosen command.
//
// `parseAction`, near the end, has the steps. Before yargs sees the arguments, two things are hidden from it:
// - Invalid UTF-8 and words that yargs would interpret, such as `-` and `true`, are escaped (input/arguments.ts).
// - `--key` becomes `--tls-key`, because it would collide with the positional `<key>` (input/key-option.ts).
//
// A command's handler does not run inside yargs. It only records its action in `Chosen`, which runs after the parsing.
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
import { explain } from "./input/usage-errors.js";
import { sayError } from "./output/output.js";

const ENDPOINTS_FLAG = "--endpoints";
const HAS_PORT = /:\d+\/?(?:,|$)/;

const HELP_COLUMNS_MAX = 110;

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
    // The other commands are only listed. A single command registers itself, and a group only its subcommands.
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

/**
 * Rejects an endpoint list that the shell split at a space next to a comma. The rest of the list would be parsed as a
 * key, so `kv del --endpoints a:1, b:2 KEY` would delete the range from `b:2` to KEY.
 */
function refuseSplitEndpoints(args: readonly string[]): void {
  for (const [index, arg] of args.entries()) {
    if (arg === "--") return;
    const inlineList = arg.startsWith(`${ENDPOINTS_FLAG}=`) ? arg.slice(ENDPOINTS_FLAG.length + 1) : null;
    const list = args[index - 1] === ENDPOINTS_FLAG ? arg : inlineList;
    const next = args[index + 1];
    if (list === null || next === undefined || next.startsWith("-")) continue;
    if ((list.endsWith(",") || next.startsWith(",")) && HAS_PORT.test(next))
      throw usageError(
        `${ENDPOINTS_FLAG} ends at the space in "${list} ${next}": leave the space out, or put the list in quotes`,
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
    const isMisread = parsed[name] === false && value !== "true" && !meansFalse;
    if (isMisread)
      throw usageError(`${flag} is "${unescapeText(value)}", but takes no value, or true or false`);
  }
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
  // For these commands, the words after `--` are another program's command line.
  const ownWords = ["lock", "register", "config"].includes(command ?? "")
    ? typed.slice(0, doubleDashAt)
    : typed;
  return escapePositionals(hideKeyOption(ownWords));
}

/** Returns the message of a usage error, or null, and the text that yargs would have printed, such as a help text. */
async function runParser(
  parser: Argv,
  args: readonly string[],
  chosen: CommandParsed,
): Promise<{ failure: string | null; parserOutput: string }> {
  let failure: string | null = null;
  let parserOutput = "";
  try {
    await parser.parseAsync(args, {}, (error: Error | undefined, _argv: unknown, output: string) => {
      failure = error?.message ?? null;
      parserOutput = output;
    });
  } catch (error) {
    if (error !== chosen) throw error;
  }
  return { failure, parserOutput };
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
    // A node starts faster without yargs. `plainStart` returns null if the arguments need it after all.
    const { plainStart } = await import("./commands/node.js");
    const action = plainStart(context, args.slice(2));
    if (action !== null) return action;
  }
  const exactArgs = recoverBytes(args);
  const doubleDashAt = exactArgs.includes("--") ? exactArgs.indexOf("--") : exactArgs.length;
  const chosen = new CommandParsed(exactArgs.slice(doubleDashAt + 1));
  const parserArgs = argumentsForParser(exactArgs, doubleDashAt);
  refusePasswords(parserArgs);
  const examples = new Examples();
  const parser = await buildParser(parserArgs, context, chosen, examples);
  const { failure, parserOutput } = await runParser(parser, parserArgs, chosen);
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
