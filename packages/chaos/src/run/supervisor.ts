// Runs the user's command for `raftkv chaos`, one process at a time, and records its runs in the timeline.
// A plain program is judged by its exit code. A service is restarted whenever it exits, and judged by a check.
import type { Context } from "@raftkv/base/command";
import { Child, waitUntil } from "@raftkv/launcher";
import { RECOVERY_MS } from "../cluster/scratch-cluster.js";
import type { OutputRecorder } from "../output/output-recorder.js";
import type { Stage } from "./stage.js";

/** A command has this long to exit after SIGTERM. */
export const GRACE_MS = 5_000;
const CLOCK_MS = 100;
/** Shells and `Child` give these exit codes for a program that is missing or not executable. */
export const CANNOT_RUN = [126, 127];
/** A service has stayed up once it has run for this long after connecting. */
export const UP_MS = 5_000;
/** A service has also stayed up once it has run for this long, whether it has connected or not. */
const BOOT_MS = 120_000;
/** A service that keeps exiting is restarted after these pauses. Together they outlast the lease of its old lock. */
const RESTART_MS = [0, 250, 500, 1_000, 2_000, 4_000, 8_000];

/** A command runs as a plain program, as a service, or as the shell command of --check. */
type Role = "program" | "service" | "check";

export interface SupervisorOptions {
  readonly context: Context;
  readonly recorder: OutputRecorder;
  /** Blames the program, and ends the faults. No further run begins once they are over. */
  readonly fail: (reason: string) => void;
  /** Is called when a run of the service has crashed or exited. */
  readonly onServiceEnded: () => void;
}

export class Supervisor {
  /** The running command, or null between two runs. */
  child: Child | null = null;
  readonly #stage: Stage;
  readonly #options: SupervisorOptions;
  #runs = 0;
  /** The service's latest run began at this time, and was first seen to be connected at that one. */
  #startedMs = Infinity;
  #connectedMs = Infinity;
  /** Says how raftkv has ended the current run, or is null if it has not. */
  #endedBy: string | null = null;

  constructor(stage: Stage, options: SupervisorOptions) {
    this.#stage = stage;
    this.#options = options;
  }

  /** Runs the program once, or with --repeat until it fails or the faults are over. @throws {Error} if it cannot run. */
  async runProgram(): Promise<void> {
    const { faultsOver, links, plan } = this.#stage;
    do {
      const { opened } = links;
      this.#runs += 1;
      const code = await this.#runLimited("program", `run ${this.#runs}`, plan.program);
      if (code !== 0) return this.#options.fail(`it exited with ${code}`);
      // A run that made no connection is not repeated, unless a fault has cut the program off.
      if (!plan.repeats || (links.opened === opened && !links.isCut)) return;
      await this.#awaitRestart(0);
    } while (!faultsOver.aborted);
  }

  /** Keeps the service running until the faults are over. @throws {Error} if it cannot run. */
  async runService(): Promise<void> {
    const { faultsOver, links, plan, timeline } = this.#stage;
    const { fail, onServiceEnded } = this.#options;
    // This counts the runs that have exited for no reason and without staying up, since the last that did stay up.
    let earlyExits = 0;
    while (!faultsOver.aborted) {
      const { opened } = links;
      this.#startedMs = timeline.nowMs();
      this.#connectedMs = Infinity;
      const looking = setInterval(() => {
        if (links.opened > opened) this.#connectedMs = Math.min(this.#connectedMs, timeline.nowMs());
      }, CLOCK_MS).unref();
      this.#runs += 1;
      const code = await this.#run("service", `run ${this.#runs}`, plan.program);
      clearInterval(looking);
      if (!faultsOver.aborted) onServiceEnded();
      // An exit during a fault does not count as early, because a service may rely on being restarted.
      const wasProvoked = timeline.spans.faults.some(({ end }) => end === null || end > this.#startedMs);
      if (this.#hasStayedUp) earlyExits = 0;
      else if (!wasProvoked) earlyExits += 1;
      if (earlyExits === RESTART_MS.length)
        return fail(`it never stayed up for ${UP_MS / 1_000} s, and last exited with ${code}`);
      await this.#awaitRestart(RESTART_MS[earlyExits] ?? 0);
    }
  }

  /** Whether the service is running, and has stayed up. */
  get isUp(): boolean {
    return this.child !== null && this.#hasStayedUp;
  }

  get #hasStayedUp(): boolean {
    const nowMs = this.#stage.timeline.nowMs();
    return nowMs >= this.#connectedMs + UP_MS || nowMs >= this.#startedMs + BOOT_MS;
  }

  /** Runs the shell command of --check, and reports its failure. @throws {Error} if it cannot run. */
  async runCheck(check: string): Promise<void> {
    const code = await this.#runLimited("check", "the check", ["/bin/sh", "-c", check]);
    if (CANNOT_RUN.includes(code)) throw new Error(`the check cannot be run: it exited with ${code}`);
    if (code !== 0) this.#options.fail(`the check exited with ${code}`);
  }

  /** Kills the current run, and waits until its end is recorded. `runService` then starts the next. */
  async crash(): Promise<void> {
    const { child } = this;
    if (child === null) return;
    this.#endedBy = "was killed by the fault crash";
    const span = this.#stage.timeline.spans.runs.at(-1);
    child.kill();
    await waitUntil(() => span?.end !== null, { limitMs: RECOVERY_MS, everyMs: 5 });
  }

  stop(): void {
    this.#endedBy ??= "was stopped with SIGTERM";
    this.child?.terminate();
  }

  /**
   * Waits for `pauseMs`, for a slow reader of the output, and then until no fault cuts the program off, because few
   * programs retry their first connection.
   */
  async #awaitRestart(pauseMs: number): Promise<void> {
    const { faultsOver, links } = this.#stage;
    await waitUntil(() => faultsOver.aborted, { limitMs: pauseMs });
    await waitUntil(() => !this.#options.recorder.isReaderBehind || faultsOver.aborted, {
      limitMs: Infinity,
    });
    await waitUntil(() => !links.isCut || faultsOver.aborted, { limitMs: RECOVERY_MS });
  }

  /** Runs a command under --time. The time during which a fault holds it up does not count. */
  async #runLimited(role: Role, name: string, command: readonly string[]): Promise<number> {
    const { links, plan } = this.#stage;
    let leftMs = plan.timeMs ?? Infinity;
    const clock = setInterval(() => {
      if (!this.child?.isPaused && !links.isCut) leftMs -= CLOCK_MS;
      if (leftMs > 0 || this.child === null || this.child.isTerminating) return;
      this.#options.fail(`${role === "check" ? name : "it"} hung, and was stopped at the end of --time`);
      this.stop();
    }, CLOCK_MS);
    return this.#run(role, name, command).finally(() => clearInterval(clock));
  }

  /** Runs a command once, as a span of the timeline that is called `name`. Returns its exit code. */
  async #run(role: Role, name: string, command: readonly string[]): Promise<number> {
    const { mark, plan, timeline } = this.#stage;
    const { context, recorder } = this.#options;
    const isService = role === "service";
    const span = timeline.begin("runs", "run", name);
    mark(`${name} began${isService && this.#runs > 1 ? ": the service was started again" : ""}`);
    const recording = recorder.begin();
    // The processes that the command leaves behind end with it, and its daemons are paused and stopped with it.
    const options = {
      graceMs: GRACE_MS,
      endsWithCommand: true,
      hasDaemons: true,
      isService,
      output: recording.fds,
    };
    this.#endedBy = null;
    this.child = new Child(command, context, options);
    const code = await this.child.run().catch((error: Error) => {
      throw new Error(`${command[0]} cannot be run: ${error.message}`);
    });
    this.child = null;
    await recording.finish();
    const ending = this.#endedBy ?? `exited with ${code}`;
    span.end = timeline.nowMs();
    span.label = `${name}, which ${ending}`;
    if (code !== 0 && this.#endedBy === null) span.kind = "failed";
    // With --repeat, the start of the next run says enough.
    if (code !== 0 || !plan.repeats) mark(`${name} ${ending}`);
    // Once a fault has struck, these codes count as ordinary failures of the program. `runCheck` judges a check's.
    if (CANNOT_RUN.includes(code) && role !== "check" && timeline.spans.faults.length === 0)
      throw new Error(`${command[0]} cannot be run: it exited with ${code}`);
    return code;
  }
}
