import { UsageError } from "./options.js";
import type { Option } from "./options.js";

/** A deliberate bug that breaks one rule: a snippet of a package's source, and its replacement. */
export interface Mutant {
  readonly rule: string;
  /** A description of the bug. */
  readonly says: string;
  /** The path relative to the package's `src`. */
  readonly file: string;
  /** This text must occur exactly once in the file. */
  readonly original: string;
  readonly replacement: string;
  /** The test files that must catch the bug, such as `tables/parts`. If this is absent, all of them run. */
  readonly tests?: readonly string[];
}

export type Change = readonly [original: string, replacement: string];

export function mutant(rule: string, says: string, file: string, [original, replacement]: Change): Mutant {
  return { rule, says, file, original, replacement };
}

/** Returns a function that makes mutants of one source file, which `tests` must catch if any are named. */
export function mutantsIn(file: string, ...tests: string[]) {
  return (rule: string, says: string, change: Change): Mutant => ({
    ...mutant(rule, says, file, change),
    ...(tests.length > 0 ? { tests } : {}),
  });
}

/** The value is null, or the text `K/N` that `shareOf` takes. */
export const SHARE_OPTION: Option<string | null> = {
  placeholder: "K/N",
  about: "only the K-th of N shares of the mutants, with K from 1",
  read(texts, flag) {
    const text = texts.at(-1);
    if (text === undefined) return null;
    const [, which, count] = /^([1-9]\d*)\/(\d+)$/.exec(text) ?? [];
    if (Number(which) <= Number(count)) return text;
    throw new UsageError(`${flag} is "${text}", but must be K/N, with K from 1 to N`);
  },
};

/** Neighbours in a list cost about the same, so they are dealt out in turn. */
export function shareOf<T>(all: readonly T[], share: string | null): T[] {
  const [which = 1, count = 1] = share?.split("/").map(Number) ?? [];
  return all.filter((_, at) => at % count === which - 1);
}

/** Returns the same mutants, restricted to one test file. */
export function noticedBy(test: string, ...mutants: readonly Mutant[]): Mutant[] {
  return mutants.map((one) => ({ ...one, tests: [test] }));
}
