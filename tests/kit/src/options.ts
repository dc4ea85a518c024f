import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";

/** A program prints the message of this error without a stack, and exits with `exitCode`. */
export class ProgramError extends Error {
  readonly exitCode: number;

  constructor(message: string, exitCode: number) {
    super(message);
    this.exitCode = exitCode;
  }
}

export class UsageError extends ProgramError {
  override readonly name = "UsageError";

  constructor(message: string) {
    super(message, 2);
  }
}

export interface Option<T> {
  /** The value's name in the help text, or null for a flag that takes no value. */
  readonly placeholder: string | null;
  readonly about: string;
  /** The name on the command line, if it differs from the option's key. */
  readonly name?: string;
  /** `texts` has one entry for each time the option was given. */
  read(texts: readonly string[], flag: string): T;
}

/** The key `delayMs` declares the option `--delay-ms`. */
export type Options = Readonly<Record<string, Option<unknown>>>;
export type Values<O extends Options> = { readonly [K in keyof O]: ReturnType<O[K]["read"]> };

export const flagOf = (key: string): string => `--${key.replace(/[A-Z]/g, "-$&").toLowerCase()}`;

function single<T, F extends T | null>(
  placeholder: string,
  about: string,
  fallback: F,
  parse: (text: string, flag: string) => T,
): Option<T | F> {
  return {
    placeholder,
    about: fallback === null || fallback === "" ? about : `${about} (default ${String(fallback)})`,
    read(texts, flag) {
      const text = texts.at(-1);
      return text === undefined ? fallback : parse(text, flag);
    },
  };
}

/** Returns a parser of the numbers in [min, max]. Unless they must be `whole`, it also takes fractions. */
export function numberIn(min: number, max: number, { whole } = { whole: true }) {
  return (text: string, flag: string): number => {
    const isNumber = whole ? /^\d+$/.test(text) : text.trim() !== "";
    if (isNumber && Number(text) >= min && Number(text) <= max) return Number(text);
    const range = max === Number.MAX_SAFE_INTEGER ? `from ${min}` : `from ${min} to ${max}`;
    throw new UsageError(`${flag} is "${text}", but must be a ${whole ? "whole " : ""}number ${range}`);
  };
}

export function among<T extends string>(names: readonly T[], text: string, flag: string): T {
  const name = names.find((one) => one === text);
  if (name !== undefined) return name;
  throw new UsageError(`${flag} is "${text}", but must be one of ${names.join(", ")}`);
}

/** The kinds of option. With a `fallback` of null, an option that is not given has the value null. */
export const option = {
  integer: <F extends number | null>(about: string, fallback: F, min = 1, max = Number.MAX_SAFE_INTEGER) =>
    single<number, F>("N", about, fallback, numberIn(min, max)),

  number: <F extends number | null>(about: string, fallback: F, min: number, max: number) =>
    single<number, F>("X", about, fallback, numberIn(min, max, { whole: false })),

  /** An option with a syntax of its own, in which the `fallback` is written too. */
  parsed: <T>(about: string, fallback: string, parse: (text: string, flag: string) => T): Option<T> => ({
    placeholder: "A,B",
    about: `${about} (default ${fallback})`,
    read: (texts, flag) => parse(texts.at(-1) ?? fallback, flag),
  }),

  named: <T>(name: string, one: Option<T>): Option<T> => ({ ...one, name }),

  /** A program with this option prints the command that repeats its run. */
  seed: (): Option<number> => ({
    ...single<number, number>("SEED", "", randomInt(1, 1_000_000), numberIn(0, 2 ** 32)),
    about: "the seed of all random choices (default: a new one)",
  }),

  text: <F extends string | null>(about: string, fallback: F) =>
    single<string, F>("TEXT", about, fallback, (text) => text),

  oneOf: <T extends string>(about: string, names: readonly T[]) =>
    single<T, null>("NAME", `${about}: ${names.join(", ")}`, null, (text, flag) => among(names, text, flag)),

  /** A list is separated by commas, or the option is repeated. With `names`, only those are allowed. */
  list: <T extends string = string>(
    about: string,
    fallback: readonly NoInfer<T>[],
    names?: readonly T[],
  ): Option<readonly T[]> => ({
    placeholder: "A,B",
    about: names === undefined ? about : `${about}: ${names.join(", ")}`,
    read(texts, flag) {
      if (texts.length === 0) return fallback;
      const items = texts.flatMap((text) => text.split(",")).filter((item) => item !== "");
      if (items.length === 0 && fallback.length > 0) throw new UsageError(`${flag} names nothing`);
      return items.map((item) => (names === undefined ? (item as T) : among(names, item, flag)));
    },
  }),

  flag: (about: string): Option<boolean> => ({ placeholder: null, about, read: (texts) => texts.length > 0 }),
};

/** @throws {UsageError} an option is unknown or has a wrong value, or there are operands that are not allowed. */
export function readOptions<O extends Options>(
  options: O,
  args: readonly string[],
  allowPositionals = false,
): { readonly values: Values<O>; readonly operands: readonly string[] } {
  const entries = Object.entries(options).map(([key, one]) => ({ key, flag: flagOf(one.name ?? key), one }));
  const config = Object.fromEntries(
    entries.map(({ flag, one }) => [
      flag.slice(2),
      { type: one.placeholder === null ? "boolean" : "string", multiple: true } as const,
    ]),
  );
  let parsed;
  try {
    parsed = parseArgs({ args: [...args], options: config, allowPositionals });
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
  const { positionals, values: given } = parsed;
  const values = entries.map(({ key, flag, one }) => [
    key,
    one.read((given[flag.slice(2)] ?? []).map(String), flag),
  ]);
  return { values: Object.fromEntries(values) as Values<O>, operands: positionals };
}
