import type { DiskFault, DiskTally } from "./disk-faults.js";
import type { Fault } from "./faults.js";
import { SimulationFailure } from "./failure.js";
import { Marks } from "./marks.js";
import type { Parameters } from "./parameters.js";
import { Random } from "./random.js";
import { Scheduler } from "./scheduler.js";
import { Trace } from "./trace.js";

/** The events that are counted in addition to faults. */
export type Tally =
  | "steps"
  | "elections"
  | "crashes"
  | "partitions"
  | "reads"
  | "writes"
  | "operations"
  | "messages"
  | "committed"
  | "leaseReads"
  | "transfers"
  | "membershipChanges"
  | "snapshotsSent"
  | "snapshotsInstalled"
  | "compactions";

export type Counted = Fault | Tally | DiskFault | DiskTally;

/** The state shared by all parts of a run: virtual time, random streams, counters and the trace. */
export class Context {
  readonly parameters: Parameters;
  readonly trace = new Trace();
  readonly marks = new Marks();
  readonly counts = new Map<Counted, number>();
  /** True from the start of the liveness phase, after which no new faults are injected. */
  healed = false;
  /** When true, clients start no new operations. */
  quiet = false;
  /** Whether promise callbacks may be pending. If so, `settle` must run before virtual time advances. */
  isUnsettled = false;
  #broken: { readonly error: unknown } | null = null;
  readonly #scheduler = new Scheduler();
  readonly #streams = new Map<string, Random>();

  constructor(parameters: Parameters) {
    this.parameters = parameters;
  }

  get now(): number {
    return this.#scheduler.now;
  }

  get steps(): number {
    return this.counts.get("steps") ?? 0;
  }

  after(delayMicros: number, run: () => void): void {
    this.#scheduler.after(delayMicros, run);
  }

  runNext(): void {
    if (!this.#scheduler.runNext()) throw new SimulationFailure("the simulator itself came to a halt", "");
  }

  /**
   * Runs all pending promise callbacks. The real log uses promises, but none of them depends on anything outside the
   * simulation, so the run stays deterministic.
   */
  async settle(): Promise<void> {
    this.isUnsettled = false;
    await new Promise((resolve) => setImmediate(resolve));
    if (this.#broken !== null) throw this.#broken.error;
  }

  /** Records an error from a context that cannot throw. The next `settle` rethrows it. */
  broke(error: unknown): void {
    this.isUnsettled = true;
    this.#broken ??= { error };
  }

  random(stream: string): Random {
    const known = this.#streams.get(stream);
    if (known !== undefined) return known;
    const fresh = new Random(this.parameters.seed, stream);
    this.#streams.set(stream, fresh);
    return fresh;
  }

  /** Returns a fault's strength, which is 0 in the liveness phase. */
  faultNow(fault: Fault): number {
    return this.healed ? 0 : this.parameters.faults[fault];
  }

  count(what: Counted, times = 1): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + times);
  }
}
