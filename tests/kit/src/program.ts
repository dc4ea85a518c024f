// The command-line frame of the checks, the benchmarks, the simulators and the drawn mutants.
import { closeEverything } from "./open-things.js";
import { ProgramError, UsageError, flagOf, readOptions } from "./options.js";
import type { Options, Values } from "./options.js";

export const EXIT_SKIPPED = 77;

export interface Program<O extends Options> {
  /** The words after `npm run`, such as "check crash". */
  readonly name: string;
  readonly about: string;
  readonly options: O;
  /** The operands as the usage line shows them. If this is absent, operands are rejected. */
  readonly operands?: string;
  /** The exit codes as the help text lists them, if they are not those of a check. */
  readonly exitCodes?: string;
  /** Resolves with whether the check passed, or with an exit code. */
  run(values: Values<O>, operands: readonly string[]): Promise<boolean | number>;
}

export function log(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Prints why the program cannot run on this machine, and returns the exit code for that case. */
export function skipped(reason: string): number {
  log(`skipped: ${reason}`);
  return EXIT_SKIPPED;
}

/** Parses the arguments, runs the program, closes the clusters it left open, and resolves with the exit code. */
export async function runProgram<O extends Options>(
  program: Program<O>,
  args: readonly string[] = process.argv.slice(2),
): Promise<number> {
  try {
    if (args.slice(0, args.includes("--") ? args.indexOf("--") : args.length).includes("--help")) {
      log(helpOf(program));
      return 0;
    }
    const { operands, values } = readOptions(program.options, args, program.operands !== undefined);
    const given = Object.entries(values).map(([key, value]) => [program.options[key]?.name ?? key, value]);
    if (program.options["seed"]?.placeholder === "SEED")
      log(`again: ${commandOf(program.name, Object.fromEntries(given))}`);
    const result = await program.run(values, operands);
    return typeof result === "number" ? result : Number(!result);
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error;
    const help = error instanceof UsageError ? `\n${helpOf(program)}\n` : "";
    process.stderr.write(`error: ${error.message}\n${help}`);
    return error.exitCode;
  } finally {
    await closeEverything();
  }
}

function helpOf<O extends Options>({ about, exitCodes, name, operands, options }: Program<O>): string {
  const rows = Object.entries(options).map(
    ([key, one]) => `  ${`${flagOf(one.name ?? key)} ${one.placeholder ?? ""}`.padEnd(19)} ${one.about}`,
  );
  const tail = [rows.length > 0 ? "[OPTIONS]" : "", operands ?? ""].join(" ").trim();
  const usage = `usage: npm run ${name}${tail === "" ? "" : ` -- ${tail}`}`;
  const codes = `Exit codes: ${exitCodes ?? `0 passed, 1 failed, 2 wrong usage, ${EXIT_SKIPPED} skipped`}.`;
  return [usage, about, rows.join("\n"), codes].filter((part) => part !== "").join("\n\n");
}

/** Returns the shell command that runs the program `name` with these values. */
export function commandOf(name: string, values: Readonly<Record<string, unknown>>): string {
  const words = Object.entries(values).flatMap(([key, value]) => {
    if (typeof value === "boolean" || value === null) return value === true ? [flagOf(key)] : [];
    const text = [value].flat().map(String).join(",");
    if (text === "") return [];
    return [flagOf(key), /^[\w.,:/-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`];
  });
  return `npm run ${name} -- ${words.join(" ")}`;
}
