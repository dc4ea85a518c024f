// Runs a command line. input/parsing/reading.ts decides what each word is, and yargs adds defaults, checks and help texts.
//
// A command's handler does not run inside yargs. It only records its action, which runs after the parsing.
import { readFileSync } from "node:fs";
import type { Argv } from "yargs";
import type { Action, Chosen, Context } from "@raftkv/base/command";
import { EXIT, EXIT_MEANINGS, reportOf, usageError } from "@raftkv/base/command";
import { recoverBytes, revealed } from "./input/parsing/arguments.js";
import { COMMANDS, loadCommands } from "./commands.js";
import { groupCommands } from "./output/command-groups.js";
import { Examples } from "./output/example-text.js";
import { showKeyOption } from "./input/parsing/key-option.js";
import { nextCommandAt, readWords } from "./input/parsing/reading.js";
import { syntaxOf } from "./input/parsing/syntax.js";
import { explain } from "./input/parsing/usage-errors.js";
import { sayError } from "./output/output.js";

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

async function buildParser(
  args: readonly string[],
  context: Context,
  define: (parser: Argv) => Argv,
  examples: Examples,
): Promise<Argv> {
  const { default: yargs } = await import("yargs");
  let parser: Argv = yargs([], context.cwd);
  examples.takeFrom(parser);
  parser = parser
    .parserConfiguration(PARSING)
    .scriptName("raftkv")
    .detectLocale(false)
    .usage("$0 <command>\n\nA key-value cluster replicated with Raft.");
  return (
    define(parser)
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
      .wrap(args.includes("--help") ? helpColumns() : null)
      .exitProcess(false)
  );
}

/**
 * A handler throws this to leave yargs early. If it returned normally, yargs would format a help text only to discard
 * it, which costs a sixth of a node's startup time.
 */
const LEAVE_YARGS = new Error("the command line is understood");

/** Records the action and the arguments of the command whose handler yargs calls. */
class ChosenCommand implements Chosen {
  afterDashes: readonly string[] = [];
  action: ((context: Context) => Promise<number>) | null = null;
  parsed: Readonly<Record<string, unknown>> = {};
  runs<Arguments>(run: (context: Context, argv: Arguments) => Promise<number>): (argv: Arguments) => void {
    return (argv) => {
      this.action = (context) => run(context, argv);
      const parsed = argv as Record<string, unknown>;
      for (const name of Object.keys(parsed)) parsed[name] = revealed(parsed[name]);
      this.parsed = parsed;
      throw LEAVE_YARGS;
    };
  }
}

/** Returns the message of a usage error, or null, and the text that yargs would have printed, such as a help text. */
async function runParser(
  parser: Argv,
  args: readonly string[],
): Promise<{ failure: string | null; parserOutput: string }> {
  let failure: string | null = null;
  let parserOutput = "";
  try {
    await parser.parseAsync(args, {}, (error: Error | undefined, _argv: unknown, output: string) => {
      failure = error?.message ?? null;
      parserOutput = output;
    });
  } catch (error) {
    if (error !== LEAVE_YARGS) throw error;
  }
  return { failure, parserOutput };
}

/** Reads the words without running anything. The result has no action if a help text or the version was printed. */
export async function parseWords(args: readonly string[], context: Context): Promise<ChosenCommand> {
  // Like git and kubectl, raftkv accepts `raftkv help kv put`.
  const isHelp = args[0] === "help";
  // Shell completion passes an unfinished command line, which only yargs reads.
  const isCompletion = args[0] === "--get-yargs-completions";
  const typed = recoverBytes(isHelp ? args.slice(1) : args);
  const chosen = new ChosenCommand();
  if (typed.includes("--")) chosen.afterDashes = typed.slice(typed.indexOf("--") + 1);
  const name = isCompletion
    ? typed.find((word) => Object.hasOwn(COMMANDS, word))
    : typed[nextCommandAt(typed, 0)];
  const define = await loadCommands(name ?? "", chosen);
  let words: readonly string[] = isHelp ? [...typed.filter((word) => word !== "--"), "--help"] : typed;
  if (!isHelp && !isCompletion) words = readWords(typed, syntaxOf(define), context);
  const examples = new Examples();
  const parser = await buildParser(words, context, define, examples);
  const { failure, parserOutput } = await runParser(parser, words);
  if (failure !== null) throw usageError(showKeyOption(explain(failure, parserOutput)));
  if (parserOutput !== "")
    context.out.write(`${showKeyOption(examples.putInto(groupCommands(parserOutput), helpColumns()))}\n`);
  return chosen;
}

/** Parses the command line and returns its action. Returns null after printing a help text or the version. */
async function parseAction(args: readonly string[], context: Context): Promise<Action | null> {
  // `--version` skips yargs, whose loading dominates the startup time.
  if (args.length === 1 && args[0] === "--version") {
    context.out.write(`${version()}\n`);
    return null;
  }
  if (args[0] === "node" && args[1] === "start") {
    // A node starts faster without yargs. `plainStart` returns null if the arguments need it after all.
    const { plainStart } = await import("./commands/node.js");
    const action = plainStart(context, args.slice(2));
    if (action !== null) return action;
  }
  return (await parseWords(args, context)).action?.bind(null, context) ?? null;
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
