import { FAULTS } from "../faults/faults.js";
import type { Nemesis } from "../faults/nemesis.js";
import type { ProgramTarget } from "../faults/program-faults.js";

export interface Plan {
  /** The path of the `raftkv` command, which each node runs. */
  readonly raftkv: string;
  readonly seed: number;
  readonly nodes: number;
  readonly faults: readonly Nemesis<ProgramTarget>[];
  /** With a program, this limits each of its runs, or else each run of a check, and may be null. */
  readonly timeMs: number | null;
  readonly program: readonly string[];
  readonly repeats: boolean;
  /** Whether either check judges the program. Otherwise it judges itself. */
  readonly isService: boolean;
  /** These shell commands judge a service after its stop, judge it after each fault, and give it work. */
  readonly check: string | null;
  readonly checkEach: string | null;
  readonly load: string | null;
  /** The file for the page, if the user has asked for one. */
  readonly report: string | null;
}

/** Returns whether this kind of fault is aimed at the program, and not at the cluster. */
export const isProgramFault = (kind: string): boolean => !FAULTS.some(({ name }) => name === kind);

export const hasProgramFaults = ({ faults }: Plan): boolean =>
  faults.some(({ name }) => isProgramFault(name));

export interface Failure {
  /** Who is to blame, or null if that is unknown. */
  readonly of: "cluster" | "program" | null;
  readonly reason: string;
}
