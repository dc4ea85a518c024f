/** One way to break the client: a snippet of its source, and what to put in its place. */
export interface Mutant {
  readonly rule: string;
  /** What is wrong then. */
  readonly says: string;
  /** Within `src`. */
  readonly file: string;
  /** Must stand in the file exactly once. */
  readonly original: string;
  readonly replacement: string;
  /** The test files that are to notice it, without `.test.ts` and marks such as `.nodes`. */
  readonly tests: readonly string[];
}
