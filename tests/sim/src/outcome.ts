// The types that the runner shares with the code inside the simulation.

export interface Overrides {
  /** The workloads to run instead of those that the seed draws. Empty leaves the choice to the seed. */
  readonly workloads: readonly string[];
  /** Likewise for the faults. "none" runs without any. */
  readonly faults: readonly string[];
  /**
   * Makes the run short and busy, so that it makes many kinds of calls quickly. It has time for only one change of
   * members, so the faults begin early, and the operator takes every optional step instead of drawing some.
   */
  readonly isBrief?: boolean;
}

export interface Outcome {
  readonly seed: number;
  readonly trace: string;
  readonly virtualMs: number;
  readonly callbacks: number;
  readonly operations: number;
  /** A one-line description of what the seed has drawn. */
  readonly plan: string;
  readonly marks: readonly string[];
  /** For each workload, whether its checker reached a verdict. A short history may hold nothing to judge. */
  readonly judged: Readonly<Record<string, boolean>>;
  /** Why the run has failed, or null if it has passed. */
  readonly failure: string | null;
}
