// Rewords the usage errors of yargs, which can be told apart only by their messages.
import { nearestName } from "@raftkv/client/internal/names";
import { unescapeText } from "./arguments.js";

/** The `kv` subcommands, which users of other tools may type as top-level commands. */
const KEY_COMMANDS = new Set(["put", "get", "del", "incr", "ls", "range", "watch", "txn"]);
/** The options of `kv range` that etcdctl accepts on `get`. */
const RANGE_OPTIONS = new Set("--prefix --from-key --limit --keys-only --count-only --order".split(" "));
/** After `--`, these commands take another program's command line. All others take operands. */
export const RUNS_PROGRAM = /^raftkv (?:chaos|lock|register|config (?:run|watch))$/;
const SETS_PASSWORD = /^raftkv (?:user (?:add|passwd)|auth reset-root)$/;

/** Rewrites a yargs error in terms of what the user typed. `help` is the help text that yargs printed with it. */
export function explain(message: string, help: string): string {
  const firstLine = help.split("\n", 1)[0] ?? "";
  // For `completion`, yargs prints the shell script instead of a usage line, so the usage is supplied here.
  const usage = firstLine.startsWith("raftkv") ? firstLine : "raftkv completion";
  const command = usage.replace(/ [<[].*$/, "");
  const seeHelp = `; see \`${command} --help\``;
  const unknown = /^Unknown (?:argument|command)s?: (.*)$/s.exec(message)?.[1];
  if (unknown !== undefined) return explainUnknown(unescapeText(unknown), command, help);
  const missing = /^Missing required arguments?: (.*)$/s.exec(message)?.[1];
  if (missing !== undefined) return `--${missing.replaceAll(", ", " and --")} is missing${seeHelp}`;
  const invalid = /Argument: (\S+), Given: (.*), Choices: (.*)$/m.exec(message);
  if (invalid !== null) {
    const [, option = "", given = "", choices = ""] = invalid;
    const allowed = choices.replaceAll('"', "");
    return `--${option} is ${unescapeText(given)}, but must be one of ${allowed}${seeHelp}`;
  }
  if (!message.startsWith("Not enough non-option arguments")) return message;
  return `${missingNames(message, usage)} missing: ${usage}`;
}

/** `unknown` lists the arguments that `command` does not take, separated by commas. */
export function explainUnknown(unknown: string, command: string, help: string): string {
  const positional = unknown.split(", ").find((argument) => !argument.startsWith("-"));
  const subcommands = listedCommands(command, help);
  // After an unknown command the other arguments are meaningless, so only the command is reported.
  if (positional !== undefined && subcommands.length > 0) {
    const nearest = nearestName(positional, subcommands);
    const others = command === "raftkv" ? "see `raftkv --help`" : `use ${oneOf(subcommands)}`;
    const advice = nearest === null ? others : `did you mean \`${command} ${nearest}\`?`;
    return `unknown command: ${positional}${hintFor(command, positional) ?? `; ${advice}`}`;
  }
  if (positional !== undefined && SETS_PASSWORD.test(command))
    return "too many arguments: enter the password at the prompt, or use --new-password-file";
  const advice = hintFor(command, unknown) ?? `; see \`${command} --help\``;
  return `unknown argument: ${unknown}${advice}`;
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
  const isForRange = !first.startsWith("-") || RANGE_OPTIONS.has(first.replace(/=.*$/s, ""));
  if (command === "raftkv kv get" && isForRange) return "; use `raftkv kv range` for that";
  const hasPositional = unknown.split(", ").some((argument) => !argument.startsWith("-"));
  return hasPositional && RUNS_PROGRAM.test(command)
    ? `; COMMAND goes after --, see \`${command} --help\``
    : null;
}

function listedCommands(command: string, help: string): readonly string[] {
  return [...help.matchAll(new RegExp(`^ +${command} ([\\w-]+)`, "gm"))].map((match) => match[1] ?? "");
}

/** Lists alternatives, as in `a, b or c`. */
export function oneOf(words: readonly string[]): string {
  return words.join(", ").replace(/, ([^,]*)$/, " or $1");
}
