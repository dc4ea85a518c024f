import type { Build } from "../build.js";
import { Facts } from "./facts.js";

/** Matches an option in the help text: its names, and a description that may span several lines. */
const OPTION = /^ {2}(?:(-\w), | {4})(--[\w-]+)(.*(?:\n {8,}.*)*)/gm;

/** The subcommands that work although their command's help does not list them. */
const UNLISTED: Readonly<Record<string, readonly string[]>> = { "raftkv queue": ["show"] };

/** Records every command with its arguments, flags and choices, as shown by `--help`. */
export async function commandFacts(build: Build): Promise<Facts> {
  const facts = new Facts();
  const waiting = ["raftkv"];
  for (const command of waiting) {
    let help = await helpOf(build, command, "--help");
    if (help.includes("--help-all")) help = await helpOf(build, command, "--help-all");
    facts.add(command, flagsIn(help));
    let list = help.split(/^(?:Options|Examples):$/m)[0] ?? "";
    // A subcommand's own help begins with the line that the list would have.
    for (const name of UNLISTED[command] ?? [])
      list += `\n  ${(await helpOf(build, `${command} ${name}`, "--help")).split("\n")[0]}`;
    for (const [, name = "", usage = ""] of list.matchAll(
      new RegExp(`^ {2}${command} ([\\w-]+)((?: [<[][\\w.-]+[>\\]])*)`, "gm"),
    )) {
      facts.add(command, [name]);
      facts.add(`${command} ${name}`, argumentCounts(usage));
      // `completion --help` prints the completion script instead of a help text.
      if (name !== "completion") waiting.push(`${command} ${name}`);
    }
  }
  return facts;
}

async function helpOf(build: Build, command: string, flag: string): Promise<string> {
  const { exitCode, stdout, stderr } = await build.command([...command.split(" ").slice(1), flag]);
  if (exitCode !== 0) throw new Error(`${command} ${flag} ended with ${exitCode}: ${stderr}`);
  return stdout;
}

/**
 * Encodes the flags: `--json` is a switch, `--timeout=` takes a value, `--order=ascending` is a choice, and `--json?`
 * is optional.
 */
function flagsIn(help: string): string[] {
  return [...help.matchAll(OPTION)].flatMap(([, short, long = "", rest = ""]) => {
    const choices = /\[choices:([^\]]*)\]/.exec(rest)?.[1]?.match(/[\w-]+/g) ?? [];
    return [
      ...(short === undefined ? [] : [short]),
      rest.includes("[boolean]") ? long : `${long}=`,
      ...(rest.includes("[required]") ? [] : [`${long}?`]),
      ...choices.map((choice) => `${long}=${choice}`),
    ];
  });
}

/** Returns the allowed numbers of arguments. For example, `<name> [value]` allows 1 or 2. */
function argumentCounts(usage: string): string[] {
  const required = usage.split("<").length - 1;
  return Array.from({ length: usage.split("[").length }, (_, more) => String(required + more));
}
