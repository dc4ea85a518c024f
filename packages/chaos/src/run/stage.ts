import type { ProgramLinks } from "../cluster/program-links.js";
import type { ScratchCluster } from "../cluster/scratch-cluster.js";
import type { Plan } from "./plan.js";
import type { ProgramRequests } from "./program-requests.js";
import type { ProgramWrites } from "./program-writes.js";
import type { Timeline } from "../report/timeline.js";

/** The program is left alone this long at first and after each fault at it, so that two faults are two outages. */
export const SETTLE_MS = 3_000;

/** The parts of a run of `raftkv chaos` share these things. `Run` owns them all. */
export interface Stage {
  readonly plan: Plan;
  readonly cluster: ScratchCluster;
  readonly timeline: Timeline;
  /** The program reaches the nodes through these proxies, which count its connections. */
  readonly links: ProgramLinks;
  readonly requests: ProgramRequests;
  readonly writes: ProgramWrites;
  /** These kinds of fault count as tested. */
  readonly met: Set<string>;
  /** This fires when no further fault may begin. */
  readonly faultsOver: AbortSignal;
  /** This fires when the run closes, whether it has passed or not. `mark` does nothing after that. */
  readonly closing: AbortSignal;
  /** Records an event in the timeline, and prints it. */
  readonly mark: (text: string) => void;
  /** Waits for `ms`, or until the faults are over. A negative time counts as 0. */
  readonly rest: (ms: number) => Promise<void>;
}

export interface Reporter {
  /** Gets each fault once its cost to our own client is known. */
  fault(fault: { atMs: number; fault: string; did: string; outcome: string }): void;
  /** Gets the other events, such as the end of a fault or the start of a run. */
  mark(atMs: number, text: string): void;
}
