/** One way to break a rule: a snippet of the node's source, and what to put in its place. */
export interface Mutant {
  readonly rule: string;
  /** What is wrong then. */
  readonly says: string;
  /** Within `src`. */
  readonly file: string;
  /** Must stand in the file exactly once. */
  readonly original: string;
  readonly replacement: string;
  /** The test files that are to notice it, as `group/pending`. All of the node's would take minutes for each mutant. */
  readonly tests: readonly string[];
}

type Change = readonly [original: string, replacement: string];

/** Makes the mutants of one source file, which `tests` are to notice. */
export function mutantsIn(file: string, ...tests: string[]) {
  return (rule: string, says: string, [original, replacement]: Change): Mutant => ({
    rule,
    says,
    file,
    original,
    replacement,
    tests,
  });
}
