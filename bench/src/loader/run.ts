import { setTimeout as delay } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { Latencies } from "./latencies.js";
import { MODES } from "./modes.js";
import { OutageWatch } from "./outage.js";
import { OVERDUE } from "./protocol.js";
import type { Job, JobResult, Report } from "./protocol.js";

const PROGRESS_EVERY_MS = 250;
/** A client pauses after an error, so that it does not flood a cluster that is down. */
const AFTER_ERROR_MS = 1;
const MICROS_PER_SECOND = 1_000_000;

/** Executes one job and collects its results. */
export class Run {
  readonly job: Job;
  readonly targets: readonly Client[];
  readonly outage: OutageWatch | null;
  readonly #report: (report: Report) => void;
  readonly #latencies = new Latencies();
  readonly sendLag = new Latencies();
  readonly #errors = new Map<string, number>();
  readonly byConnection: number[];
  isStopping = false;
  #operations = 0;
  /** Returns the number of an open loop's requests that are due but still queued. */
  overdue: () => number = () => 0;

  constructor(job: Job, targets: readonly Client[], report: (report: Report) => void) {
    this.job = job;
    this.targets = targets;
    this.byConnection = targets.map(() => 0);
    this.#report = report;
    const recovered = (at: number): void => report({ kind: "recovered", at: Math.round(at) });
    this.outage = job.mode === "outage" ? new OutageWatch(job.clients, recovered) : null;
  }

  stop(): void {
    this.isStopping = true;
  }

  mark(at: number): void {
    this.outage?.setMark(at);
    setTimeout(() => this.stop(), this.job.afterMarkSeconds * 1000);
  }

  /** Records a completed request. `begin` is a value of `performance.now()`. */
  done(begin: number, operations = 1): void {
    this.#operations += operations;
    this.#latencies.record((performance.now() - begin) * 1000);
  }

  /** Counts a failed request. An error without a code is a bug and is rethrown. */
  failed(error: unknown): Promise<void> {
    const { code } = error as { code?: unknown };
    if (typeof code !== "string") throw error;
    this.#errors.set(code, (this.#errors.get(code) ?? 0) + 1);
    return delay(AFTER_ERROR_MS);
  }

  async execute(): Promise<JobResult> {
    const { job } = this;
    const progress = setInterval(
      () => this.#report({ kind: "progress", operations: this.#operations }),
      PROGRESS_EVERY_MS,
    );
    const callers = MODES[job.mode](this);
    if (job.warmupSeconds > 0) await this.#wait(job.warmupSeconds, callers);
    this.#latencies.reset();
    this.sendLag.reset();
    this.#errors.clear();
    this.#operations = 0;
    this.byConnection.fill(0);
    this.#report({ kind: "measuring" });
    const begin = performance.now();
    const cpu = process.cpuUsage();
    // A fill has no time limit.
    await (job.mode === "fill" ? callers : this.#wait(job.seconds, callers));
    const seconds = (performance.now() - begin) / 1000;
    const { user, system } = process.cpuUsage(cpu);
    const late = this.overdue();
    if (late > 0) this.#errors.set(OVERDUE, late);
    const found = {
      seconds,
      operations: this.#operations,
      latencies: this.#latencies.pairs(),
      sendLag: this.sendLag.pairs(),
      byConnection: [...this.byConnection],
      errors: Object.fromEntries(this.#errors),
      cpuSeconds: (user + system) / MICROS_PER_SECOND,
    };
    this.stop();
    await callers;
    clearInterval(progress);
    return this.outage === null ? found : { ...found, outage: this.outage.result() };
  }

  /** Waits for `seconds`, or until the clients finish or fail. */
  async #wait(seconds: number, callers: Promise<void>): Promise<void> {
    const timer = new AbortController();
    const passed = delay(seconds * 1000, undefined, { signal: timer.signal }).catch(() => undefined);
    await Promise.race([passed, callers]);
    timer.abort();
  }
}
