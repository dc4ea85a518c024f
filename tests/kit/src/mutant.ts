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

/** Returns the same mutants, restricted to one test file. */
export function noticedBy(test: string, ...mutants: readonly Mutant[]): Mutant[] {
  return mutants.map((one) => ({ ...one, tests: [test] }));
}
