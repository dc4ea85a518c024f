// Decides what each word of a command line is: a command, an option, an option's value, or an operand. A word is taken
// as typed, or the line is refused with the way to write it. yargs then gets the line in a form that has one reading.
import { shellWord, visible } from "@raftkv/node/visible-text";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { hideWord } from "./arguments.js";
import { ignoredVariables } from "../ignored-variables.js";
import { invisibleStart } from "../key-arguments.js";
import type { Syntax } from "./syntax.js";
import { RUNS_PROGRAM, explainUnknown } from "./usage-errors.js";

/** A wrong range harms nothing in these commands, so only `true` and `false` are doubted as its bounds. */
const ONLY_READS = /^raftkv (?:export|backup changes|kv (?:range|watch|history))$/;
const HELP = /^(?:--?h(?:elp)?|--help-all)(?:=true)?$/;
const VERSION = /^--version(?:=true)?$/;
const NAME_A_CLUSTER = "name a cluster with --endpoints HOST:PORT";

/** The command that a line names. */
interface Named {
  readonly syntax: Syntax;
  /** The positions of the words that name it. */
  readonly path: readonly number[];
}

interface Operand {
  readonly word: string;
  /** The switch without a value that stands directly before the word. */
  readonly afterSwitch: string | null;
  readonly isAfterDashes: boolean;
}

interface Words {
  readonly operands: Operand[];
  readonly options: Map<string, string | boolean>;
  /** The words that ask for the help or the version. */
  readonly questions: string[];
  readonly unknown: string[];
  readonly warnings: string[];
}

/** A lone dash and a negative number are no options. */
function isOption(word: string): boolean {
  return /^-(?!$|\.?\d)/.test(word);
}

/** Returns the name under which an option is declared. `--key` would collide with the operand `<key>`. */
function nameOf(flag: string): string {
  if (flag === "--key") return "tls-key";
  return flag.replace(/^--/, "").replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** Returns the position of the next word that may name a command. An option that is not known yet takes a value. */
export function nextCommandAt(typed: readonly string[], from: number, options?: Syntax["options"]): number {
  const takesValue = (word: string): boolean =>
    /^--(?!json$|version$)[^=]+$/.test(word) &&
    !HELP.test(word) &&
    options?.get(nameOf(word))?.type !== "boolean";
  return typed.findIndex((word, at) => at >= from && !isOption(word) && !takesValue(typed[at - 1] ?? ""));
}

function findCommand(typed: readonly string[], syntax: Syntax, path: readonly number[] = []): Named {
  const at = nextCommandAt(typed, (path.at(-1) ?? -1) + 1, syntax.options);
  const inner = syntax.commands.get(typed[at] ?? "");
  return inner === undefined ? { syntax, path } : findCommand(typed, inner(), [...path, at]);
}

function switchValue(flag: string, value = "true"): boolean {
  if (/^(["']?)true\1$/.test(value)) return true;
  if (value === "false") return false;
  throw usageError(`${flag} is "${value}", but takes no value, or true or false`);
}

function misplaced(option: string | undefined): Error {
  return usageError(`${option} must stand after the command's name`);
}

function sortWords(typed: readonly string[], { path, syntax }: Named, command: string): Words {
  const words: Words = { operands: [], options: new Map(), questions: [], unknown: [], warnings: [] };
  const dashesAt = typed.includes("--") ? typed.indexOf("--") : typed.length;
  const end = RUNS_PROGRAM.test(command) ? dashesAt : typed.length;
  const isPlain = (at: number): boolean => at < end && (at > dashesAt || !isOption(typed[at] ?? ""));
  for (let at = 0; at < end; at++) {
    if (at === dashesAt || path.includes(at)) continue;
    const word = typed[at] ?? "";
    const before = typed[at - 1] ?? "";
    const [flag = "", inline] = word.split(/=(.*)/s);
    const name = nameOf(flag);
    const option = syntax.options.get(name);
    if (isPlain(at)) {
      if (at < (path.at(-1) ?? 0) && words.unknown.length === 0) throw misplaced(before);
      const followsSwitch = at < dashesAt && isOption(before) && words.options.get(nameOf(before)) === true;
      words.operands.push({ word, afterSwitch: followsSwitch ? before : null, isAfterDashes: at > dashesAt });
    } else if (HELP.test(word) || VERSION.test(word)) words.questions.push(word);
    else if (option?.type === "boolean") words.options.set(name, switchValue(flag, inline));
    // An operand can also be given by its name, as in `kv incr KEY --by 5`.
    else if (option === undefined && !syntax.operands.includes(name)) {
      // Surplus operands before the first unknown option are its likely cause, as in `lock NAME sh -c true`.
      if (RUNS_PROGRAM.test(command) && words.unknown.length === 0)
        words.unknown.push(...words.operands.slice(syntax.required).map((operand) => operand.word));
      words.unknown.push(word);
    } else {
      if (inline === undefined && at + 1 === dashesAt) at += 1;
      const value = inline ?? (isPlain(at + 1) && !path.includes(at + 1) ? typed[++at] : undefined);
      const earlier = String(words.options.get(name) ?? value);
      // An address or a URL may have a password before an @.
      if (value !== undefined && earlier !== value)
        words.warnings.push(
          `only the last ${flag} counts, so "${shortened(earlier.replace(/.*@/s, "…@"))}" is ignored${name === "endpoints" ? ": join addresses with commas" : ""}`,
        );
      if (value !== undefined) words.options.set(name, value);
      // People add `--prefix` to a PREFIX out of habit, and it changes nothing.
      else if (option !== undefined || name !== "prefix")
        throw usageError(
          `${flag} needs a value${at + 1 < end ? `: write ${flag}=VALUE if it starts with a dash` : ""}; see \`${command} --help\``,
        );
      if (name === "endpoints" && isPlain(at + 1)) refuseSplitEndpoints(value ?? "", typed[at + 1] ?? "");
    }
  }
  return words;
}

/** The shell splits a list at a space, so `kv del --endpoints a:1, b:2 KEY` would delete the range from `b:2` to KEY. */
function refuseSplitEndpoints(list: string, next: string): void {
  if ((list.endsWith(",") || next.startsWith(",")) && /:\d+\/?(?:,|$)/.test(next))
    throw usageError(
      `--endpoints ends at the space in "${list} ${next}": leave the space out, or put the list in quotes`,
    );
}

/** Refuses an operand that looks like part of an option, if the line would select other keys without it. */
function refuseStrayOperands({ operands, options }: Words, syntax: Syntax, command: string): void {
  if (operands.length <= syntax.required) return;
  const last = syntax.operands[operands.length - 1] ?? "surplus";
  const bounds = last === "end" ? operands.slice(-2) : [];
  const isNumericRange = bounds.every(({ word }) => /^\d+$/.test(word));
  const needsKey = options.has("prefix") || options.has("from-key");
  const isOptional = ["end", "prefix", "surplus"].includes(last) || (last === "key" && !needsKey);
  for (const operand of operands) {
    const { afterSwitch, isAfterDashes, word } = operand;
    const isBound = bounds.includes(operand) && !isNumericRange && !isAfterDashes;
    const bare = word.trim();
    const isLooseTruth =
      /^(?:yes|no|on|off|1|0)$/i.test(bare) ||
      (command.startsWith("raftkv kv") && operand === bounds[1] && /^[ynft]$/i.test(bare));
    const isTruth = /^(?:true|false)$/i.test(bare) || (isBound && isLooseTruth && !ONLY_READS.test(command));
    const otherwise = `or put -- before ${bare} if it is an argument`;
    if (isOptional && afterSwitch !== null && isTruth)
      throw usageError(
        `${afterSwitch} takes no value after a space: write ${afterSwitch}=${/^(?:t|y|on|1)/i.test(bare)}, ${otherwise}`,
      );
    // Word processors turn two hyphens into a dash, which sorts after nearly every key.
    const pasted = /^[\u2010-\u2015\u2212]+-?([\w-]+)/.exec(word)?.[1] ?? "";
    if (isBound && syntax.options.has(pasted))
      throw usageError(`${word} starts with a typographic dash: write --${pasted}, ${otherwise}`);
  }
}

/** Refuses a bound that starts with an invisible character. It only warns where no data is at stake, unless an option follows END. */
function refuseInvisibleBound({ operands, warnings }: Words, syntax: Syntax, command: string): void {
  const at = syntax.operands.indexOf("end");
  const key = operands[at - 1];
  const end = operands[at];
  if (key === undefined || end === undefined || end.isAfterDashes) return;
  // A real KEY may begin with such a character, so it is doubted only if no letter or digit follows that.
  const ofKey = /^.[\p{L}\p{N}]/u.test(key.word) ? null : invisibleStart(key.word, end.word);
  const ofEnd = invisibleStart(end.word, key.word);
  if (ofKey === null && ofEnd === null) return;
  const message = `${ofEnd === null ? "KEY" : "END"} ${ofEnd ?? ofKey}, which selects a range: retype the line, or put -- before KEY if you mean that`;
  const writes = !ONLY_READS.test(command);
  // Such a KEY sorts after most keys, and its range is then empty.
  const destroys = writes && /^raftkv kv (?!undelete)/.test(command) && key.word < end.word;
  if (ofEnd === null ? destroys : writes || /^\W+--\w/.test(end.word)) throw usageError(message);
  warnings.push(message);
}

/** A misplaced value may be a whole file, such as a private key, which does not belong in a message. */
function shortened(word: string): string {
  return word.replace(/^([^\n]{60}|[^\n]{0,60}(?=\n)).+/su, "$1…");
}

function dashAdvice(word: string, command: string): string {
  return RUNS_PROGRAM.test(command)
    ? "only COMMAND and its arguments, after --, can start with a dash"
    : `a key or value that starts with a dash, such as ${shellWord(shortened(word))}, goes after --`;
}

/** Refuses `--help` in the place of a key or its value, and `--version` beside any operand, since both would exit with 0. */
function refuseStrayQuestion({ operands, questions, unknown }: Words, syntax: Syntax, command: string): void {
  const [question = ""] = questions;
  const given = operands.length + unknown.length;
  if (given > 0 && !questions.some((word) => HELP.test(word))) {
    const advice = syntax.options.has("revision")
      ? "use --revision for an earlier state"
      : dashAdvice(question, command);
    throw usageError(`--version prints raftkv's own version, and takes no arguments; ${advice}`);
  }
  if (
    syntax.required > 1 &&
    syntax.operands.includes("value") &&
    given + questions.length === syntax.required
  )
    throw usageError(`for the help, type \`${command} --help\` alone; ${dashAdvice(question, command)}`);
}

/**
 * Refuses `-h HOST`, as other clients take it, since the help would exit with 0.
 * @param isComplete whether the line has enough words without these two. If not, as in `kv get -h KEY`, it asks for help.
 */
function refuseHost(typed: readonly string[], path: Named["path"], isComplete: boolean): void {
  const at = typed.slice(0, [...typed, "--"].indexOf("--")).indexOf("-h") + 1;
  const host = typed[at] ?? "help";
  if (at === 0 || isOption(host) || path.includes(at) || host === "help" || typed.includes("--help")) return;
  if (isComplete) throw usageError(`-h prints the help, and takes no value: ${NAME_A_CLUSTER}`);
}

function refuseUnknown({ operands, unknown }: Words, syntax: Syntax, command: string): void {
  const [first] = unknown;
  if (first === undefined) return;
  const secret = /^--(?:new-)?(?:user-)?password(?==|$)/m.exec(unknown.join("\n"))?.[0];
  if (secret !== undefined)
    throw usageError(
      `there is no ${secret}, since other processes can read arguments: use --password-file, --new-password-file or the prompt`,
    );
  const isLong = /^--\w/.test(first);
  const mayBeOperand = operands.length < (isLong ? syntax.required : syntax.operands.length);
  const isAddress = syntax.options.has("endpoints") && /^(?:-p$|--(?:host|port)\b)/.test(first);
  const advice = isAddress ? `; ${NAME_A_CLUSTER}` : mayBeOperand ? `; ${dashAdvice(first, command)}` : "";
  throw usageError(explainUnknown(unknown.map(shortened).join(", "), command, "") + advice);
}

function questionFor(word: string): readonly string[] {
  if (VERSION.test(word)) return ["--version"];
  // yargs honors --help-all only together with --help.
  return word.startsWith("--help-all") ? ["--help", "--help-all"] : HELP.test(word) ? ["--help"] : [];
}

/** Returns the words from which yargs prints a help text, or says that a command is missing or unknown. */
function withoutCommand(typed: readonly string[], { path, syntax }: Named): readonly string[] {
  const from = (path.at(-1) ?? -1) + 1;
  const at = nextCommandAt(typed, from);
  if (from === 0 && typed[at] === "completion") return typed.slice(at);
  refuseHost(typed, path, typed.length > path.length + 2);
  const skipped = typed.slice(from, at < 0 ? undefined : at).findIndex((word) => syntax.commands.has(word));
  if (skipped >= 0) throw misplaced(typed[from + skipped - 1]);
  const stray = typed.slice(at, at + 1).map((word) => (word === "help" ? "--help" : hideWord(word)));
  return [...stray, ...typed.flatMap(questionFor)];
}

/** Returns the line for yargs: the command, its operands, and then each option with its value. @throws {CliError} USAGE. */
export function readWords(typed: readonly string[], root: Syntax, { env, err }: Context): readonly string[] {
  const named = findCommand(typed, root);
  const { path, syntax } = named;
  const names = path.map((at) => typed[at] ?? "");
  const isGroup = syntax.commands.size > 0 && syntax.options.size === 0;
  if (isGroup) return [...names, ...withoutCommand(typed, named)];
  const command = ["raftkv", ...names].join(" ");
  const words = sortWords(typed, named, command);
  const operands = words.operands.map(({ word }) => word);
  // `raftkv export help` asks for help, as `raftkv kv help` does. With more words, `help` is a key or a name.
  if (typed[1] === "help" && operands[0] === "help" && (typed.length === 2 || syntax.operands.length === 0))
    return [...names, "--help"];
  if (words.questions.length > 0) {
    refuseStrayQuestion(words, syntax, command);
    if (syntax.options.has("endpoints")) refuseHost(typed, path, operands.length > syntax.required);
    return [...names, ...words.questions.flatMap(questionFor)];
  }
  refuseUnknown(words, syntax, command);
  refuseStrayOperands(words, syntax, command);
  refuseInvisibleBound(words, syntax, command);
  for (const [at, name] of syntax.operands.slice(0, operands.length).entries())
    if ((words.options.get(name) ?? operands[at]) !== operands[at])
      throw usageError(`${name.toUpperCase()} is given twice: leave out --${name}`);
  if (syntax.options.has("endpoints")) words.warnings.push(...ignoredVariables(env, words.options));
  for (const warning of words.warnings) err.write(`warning: ${visible(warning)}\n`);
  const options = [...words.options].flatMap(([name, value]) =>
    typeof value === "boolean" ? [`--${name}=${value}`] : [`--${name}`, hideWord(value)],
  );
  return [...names, ...operands.map(hideWord), ...options];
}
