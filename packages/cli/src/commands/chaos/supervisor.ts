// Runs the user's command for `raftkv chaos`, one process at a time, and records its runs and output in the timeline.
// A plain program is judged by its exit code. A service is restarted whenever it exits, and judged by a check.
import type { Context } from "../../base/context.js";
import type { ProgramLinks } from "../../chaos/program-links.js";
import { RECOVERY_MS } from "../../chaos/scratch-cluster.js";
import { Child } from "../../child/child.js";
import { waitUntil } from "../../cluster-dir/wait.js";
import { FileTap, PipeTap, isBehind, openTap, statsOf } from "./output-tap.js";
import type { Plan } from "./plan.js";
import { keepLast } from "./timeline.js";
import type { Timeline } from "./timeline.js";

export const GRACE_MS = 5_000;
const CLOCK_MS = 100;
/** Shells and `Child` give these exit codes for a program that is missing or not executable. */
export const CANNOT_RUN = [126, 127];
/** A service has stayed up once it has run for this long after connecting. It may take `BOOT_MS` to connect. */
export const UP_MS = 5_000;
const BOOT_MS = 120_000;
/** A service that keeps exiting is restarted after these pauses. Together they outlast the lease of its old lock. */
const RESTART_MS = [0, 250, 500, 1_000, 2_000, 4_000, 8_000];

export interface SupervisorOptions {
  readonly context: Context;
  readonly plan: Plan;
  readonly links: ProgramLinks;
  readonly timeline: Timeline;
  /** Once this fires, no further run begins. */
  readonly faultsOver: AbortSignal;
  readonly mark: (text: string) => void;
  readonly fail: (reason: string) => void;
  /** Is called when a run of the service has crashed or exited. */
  readonly onServiceEnded: () => void;
}

export class Supervisor {
  /** The running command, or null between two runs. */
  child: Child | null = null;
  /** The last lines that the latest run has printed. */
  output: string[] = [];
  readonly #options: SupervisorOptions;
  readonly #directory: string;
  /** The streams whose output is recorded. */
  #recorded: readonly NodeJS.WritableStream[] = [];
  /** The taps of the current run, and the pipes that daemons of earlier runs keep open. */
  #taps: (FileTap | PipeTap)[] = [];
  #runs = 0;
  /** The time from which the service's latest run counts as up. */
  #upAtMs = Infinity;
  /** Says how raftkv has ended the current run, or is null if it has not. */
  #endedBy: string | null = null;

  constructor(options: SupervisorOptions, directory: string) {
    this.#options = options;
    this.#directory = directory;
    const { context, plan } = options;
    const [out, err] = [context.out, context.err].map((stream) => statsOf(stream));
    // Output to a terminal or file is recorded only with --report or a check, since a tap may replace it by a pipe.
    const arePipes = [out, err].every((stats) => !stats || stats.isFIFO() || stats.isSocket());
    if (!arePipes && plan.report === null && !plan.isService) return;
    // Two streams with the same destination share one tap, which keeps the order of their lines.
    const areOne = out && err && out.ino === err.ino && out.dev === err.dev;
    this.#recorded = areOne ? [context.out] : [context.out, context.err];
  }

  get isRecordingOutput(): boolean {
    return this.#recorded.length > 0;
  }

  /** Calls `write`, whose text is not the program's although it may go to the same file. */
  unrecorded(write: () => void): void {
    const files = this.#taps.filter((tap) => tap instanceof FileTap);
    for (const tap of files) tap.catchUp();
    write();
    for (const tap of files) tap.skip();
  }

  /** Runs the program once, or with --repeat until it fails or the faults are over. @throws {Error} if it cannot run. */
  async runProgram(): Promise<void> {
    const { faultsOver, links, plan } = this.#options;
    do {
      const { opened } = links;
      const code = await this.#runLimited(`run ${(this.#runs += 1)}`, plan.program);
      if (code !== 0) return this.#options.fail(`it exited with ${code}`);
      // A run that made no connection is not repeated, unless a fault has cut the program off.
      if (!plan.repeats || (links.opened === opened && !links.isCut)) return;
      await this.#awaitRestart(0);
    } while (!faultsOver.aborted);
  }

  /** Keeps the service running until the faults are over. @throws {Error} if it cannot run. */
  async runService(): Promise<void> {
    const { fail, faultsOver, links, plan, timeline } = this.#options;
    let earlyExits = 0;
    while (!faultsOver.aborted) {
      const startMs = timeline.nowMs();
      const { opened } = links;
      this.#upAtMs = startMs + BOOT_MS;
      const looking = setInterval(() => {
        if (links.opened > opened) this.#upAtMs = Math.min(this.#upAtMs, timeline.nowMs() + UP_MS);
      }, CLOCK_MS).unref();
      const code = await this.#run(`run ${(this.#runs += 1)}`, plan.program, true);
      clearInterval(looking);
      if (!faultsOver.aborted) this.#options.onServiceEnded();
      // An exit during a fault does not count as early, because a service may rely on being restarted.
      const wasProvoked = timeline.spans.faults.some(({ end }) => end === null || end > startMs);
      if (timeline.nowMs() >= this.#upAtMs) earlyExits = 0;
      else if (!wasProvoked) earlyExits += 1;
      if (earlyExits === RESTART_MS.length)
        return fail(`it never stayed up for ${UP_MS / 1_000} s, and last exited with ${code}`);
      await this.#awaitRestart(RESTART_MS[earlyExits] ?? 0);
    }
  }

  get isUp(): boolean {
    return this.child !== null && this.#options.timeline.nowMs() >= this.#upAtMs;
  }

  /** Runs the shell command of --check, and reports its failure. @throws {Error} if it cannot run. */
  async runCheck(check: string): Promise<void> {
    const code = await this.#runLimited("the check", ["/bin/sh", "-c", check]);
    if (CANNOT_RUN.includes(code)) throw new Error(`the check cannot be run: it exited with ${code}`);
    if (code !== 0) this.#options.fail(`the check exited with ${code}`);
  }

  async crash(): Promise<void> {
    const { child } = this;
    if (child === null) return;
    this.#endedBy = "was killed by the fault crash";
    const span = this.#options.timeline.spans.runs.at(-1);
    child.kill();
    await waitUntil(() => span?.end !== null, { limitMs: RECOVERY_MS, everyMs: 5 });
  }

  stop(): void {
    this.#endedBy ??= "was stopped with SIGTERM";
    this.child?.terminate();
  }

  close(): void {
    for (const tap of this.#taps.splice(0)) if (tap instanceof PipeTap) tap.close();
  }

  /** Waits for `pauseMs`, and then until the program's links work, because few programs retry their first connection. */
  async #awaitRestart(pauseMs: number): Promise<void> {
    const { faultsOver, links } = this.#options;
    await waitUntil(() => faultsOver.aborted, { limitMs: pauseMs });
    await waitUntil(() => !this.#recorded.some(isBehind) || faultsOver.aborted, { limitMs: Infinity });
    await waitUntil(() => !links.isCut || faultsOver.aborted, { limitMs: RECOVERY_MS });
  }

  /** Runs a command under --time. The time during which a fault holds it up does not count. */
  async #runLimited(name: string, command: readonly string[]): Promise<number> {
    const { fail, links, plan } = this.#options;
    let leftMs = plan.timeMs ?? Infinity;
    const clock = setInterval(() => {
      if (!this.child?.isPaused && !links.isCut) leftMs -= CLOCK_MS;
      if (leftMs > 0 || this.child === null || this.child.isTerminating) return;
      fail(`${plan.isService ? name : "it"} hung, and was stopped at the end of --time`);
      this.stop();
    }, CLOCK_MS);
    return this.#run(name, command, false).finally(() => clearInterval(clock));
  }

  #openTaps(): (FileTap | PipeTap)[] {
    const lines: string[] = (this.output = []);
    const onLine = (line: string): void => {
      this.#options.timeline.addLine("output", line);
      keepLast(lines, line);
    };
    const taps = this.#recorded.flatMap((stream) => {
      try {
        // A service and its check get a pipe in place of a file, as in 0.11.0, since `> /dev/stderr` empties a file.
        return openTap(this.#directory, stream, onLine, { keepsFile: !this.#options.plan.isService });
      } catch {
        // The program then writes to our own streams, and the page says that it lacks the output.
        this.#recorded = [];
        return [];
      }
    });
    this.#taps.push(...taps);
    return taps;
  }

  async #run(name: string, command: readonly string[], isService: boolean): Promise<number> {
    const { context, mark, plan, timeline } = this.#options;
    const span = timeline.begin("runs", "run", name);
    mark(`${name} began${isService && this.#runs > 1 ? ": the service was started again" : ""}`);
    const taps = this.#openTaps();
    const used = this.isRecordingOutput ? taps : [];
    const output = [used[0]?.fd ?? 1, used.at(-1)?.fd ?? 2] as const;
    // The processes that the command leaves behind end with it, and its daemons are paused and stopped with it.
    const options = { graceMs: GRACE_MS, endsWithCommand: true, hasDaemons: true, isService, output };
    this.#endedBy = null;
    this.child = new Child(command, context, options);
    const code = await this.child.run().catch((error: Error) => {
      throw new Error(`${command[0]} cannot be run: ${error.message}`);
    });
    this.child = null;
    this.#taps = this.#taps.filter((tap) => tap instanceof PipeTap && tap.isOpen);
    await Promise.all(taps.map(async (tap) => tap.finish()));
    span.end = timeline.nowMs();
    span.label = `${name}, which ${this.#endedBy ?? `exited with ${code}`}`;
    if (code !== 0 && this.#endedBy === null) span.kind = "failed";
    // With --repeat, the start of the next run says enough.
    if (code !== 0 || !plan.repeats) mark(`${name} ${this.#endedBy ?? `exited with ${code}`}`);
    if (CANNOT_RUN.includes(code) && command === plan.program && timeline.spans.faults.length === 0)
      throw new Error(`${command[0]} cannot be run: it exited with ${code}`);
    return code;
  }
}
