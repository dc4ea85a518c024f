import type { Patch } from "@raftkv/kit/harness/patches";

/** A classic bug that is planted on purpose, to show that a harness can fail. */
export interface Control {
  readonly name: string;
  readonly about: string;
  readonly seed: number;
  readonly patches: readonly Patch[];
  readonly trial: Trial;
}

/** A run of the harness that must catch a control. */
export interface Trial {
  readonly harness: "core" | "whole" | "jepsen" | "power-loss" | "bench";
  /** Describes the check that caught the bug, or resolves with null. A failure for any other reason does not count. */
  run(attempt: Attempt): Promise<string | null>;
}

export interface Attempt {
  /** The variables that plant the bug in a process, and in those that it starts. */
  readonly env: NodeJS.ProcessEnv;
  readonly seed: number;
  /** An empty folder. */
  readonly out: string;
}
