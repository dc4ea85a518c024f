import type { Outcome } from "@raftkv/checker";
import type { ReportFault } from "@raftkv/chaos";

export type { ReportFault };

/** One operation as the report draws it. */
export interface ReportOperation {
  readonly process: number;
  readonly key: string;
  /** A summary of the request and its response. */
  readonly label: string;
  readonly outcome: Outcome;
  /** The start time in `RunReport.unit`. */
  readonly start: number;
  /** Null if the operation never completed. */
  readonly end: number | null;
  /** Whether the operation is part of the violation. */
  readonly isOffending: boolean;
}

export interface ReportVerdict {
  /** Null means undecided, which does not count as a pass. */
  readonly ok: boolean | null;
  readonly headline: string;
  /** Each workload whose check has passed, with the property that was checked. */
  readonly checked?: readonly (readonly [workload: string, property: string])[];
  /** The description of the problem that is also printed to the terminal. It is empty for a pass. */
  readonly explanation: string;
}

/** The complete input of a report page. The same input always produces the same page. */
export interface RunReport {
  readonly title: string;
  readonly verdict: ReportVerdict;
  /** The rows of the summary table. */
  readonly facts: readonly (readonly [name: string, value: string])[];
  /** With `position`, times are only the order of calls and returns, so there are no latencies. */
  readonly unit: "ms" | "position";
  readonly history: readonly ReportOperation[];
  readonly faults: readonly ReportFault[];
  /** When the load ended. The final checks may wait for long, which would look like an outage. */
  readonly loadEnd?: number | null;
  /** One line for each fault, with its effect on the writes. */
  readonly story?: readonly string[];
  readonly seed: string | null;
  /** The command that repeats the run. */
  readonly command: string | null;
}
