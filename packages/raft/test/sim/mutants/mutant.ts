import type { Change, Mutant as SourceMutant } from "@raftkv/kit";

/** The sources that a mutant changes. Its `file` is relative to raft's `src/core` or `src/wal`, or to the node's `src`. */
export type Target = "core" | "log" | "node";

export interface Mutant extends SourceMutant {
  readonly target: Target;
  /** A short, unique name that begins with the rule. */
  readonly name: string;
  /** The reason why the mutant behaves like the original, or null if it must be killed. */
  readonly equivalent: string | null;
  /** The test files in `dist-test` that must catch the bug. If there are none, the simulator must. */
  readonly tests: readonly string[];
}

/** Defines a mutant of the core that the simulator must catch. */
export function mutant(rule: string, name: string, file: string, change: Change, says: string): Mutant {
  const [original, replacement] = change;
  return {
    target: "core",
    name: `${rule} ${name}`,
    rule,
    file,
    original,
    replacement,
    says,
    equivalent: null,
    tests: [],
  };
}

/** Defines a mutant of the log. The simulator must catch it on the real log, unless `tests` are given. */
export function logMutant(
  rule: string,
  name: string,
  file: string,
  change: Change,
  says: string,
  tests: readonly string[] = [],
): Mutant {
  return { ...mutant(rule, name, file, change, says), target: "log", tests };
}

/** Defines a mutant of the core that the simulator rarely triggers, so the given tests must catch it. */
export function testedMutant(
  rule: string,
  name: string,
  file: string,
  change: Change,
  says: string,
  tests: readonly string[],
): Mutant {
  // The "log" target copies the whole package, including its tests.
  return logMutant(rule, name, `../core/${file}`, change, says, tests);
}

export function nodeMutant(
  rule: string,
  name: string,
  file: string,
  change: Change,
  says: string,
  tests: readonly string[],
): Mutant {
  return { ...mutant(rule, name, file, change, says), target: "node", tests };
}

export function equivalentMutant(
  rule: string,
  name: string,
  file: string,
  change: Change,
  says: { readonly what: string; readonly why: string },
): Mutant {
  return { ...mutant(rule, name, file, change, says.what), equivalent: says.why };
}
