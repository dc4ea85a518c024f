import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { openSync } from "node:fs";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { visible } from "@raftkv/node/visible-text";
import type { Context } from "@raftkv/base/command";
import { ENDING_SIGNALS, IGNORES_HANGUP, USER_SIGNALS } from "../base/ending-signals.js";
import { nohupPath } from "../base/nohup.js";
import { Guard } from "./guard.js";
import type { GuardOrder } from "./guard.js";
import { BACKGROUND_INPUT, inputOf, processRow, programOf } from "../base/process-table.js";
import type { ProcessRow } from "../base/process-table.js";
import { Service } from "./service.js";
import type { HasSignal } from "./service.js";
import { pidSetter, warnOfLostSockets } from "./systemd.js";
import { GroupSignalProbe, hasTerminal } from "./terminal.js";
import { HURRY, Job } from "./job.js";
import type { JobPlan } from "./job.js";

/** The exit codes that shells use for a missing command and for a command that cannot be executed. */
const NOT_FOUND = 127;
const NOT_EXECUTABLE = 126;
/** The polling interval for processes that are not our children, whose exit raises no event. */
const POLL_MS = 50;
/** How long to wait for processes that outlive the command before printing a message about them. */
const FIRST_NOTICE_MS = 1_000;
/** The minimum interval between two messages about processes that outlive the command. */
const NEXT_NOTICE_MS = 10_000;
const PROCESSES_NAMED_MAX = 20;
/** The command's descendants inherit this variable, by which they can be recognized. */
const RUN_ID_VARIABLE = "RAFTKV_LOCK_RUN";
const FORWARDED_SIGNALS = [...ENDING_SIGNALS, ...USER_SIGNALS];

/** Returns the `tags` of the raftkv command that runs this one. */
export const outerTags = ({ env }: Context): string[] => env[RUN_ID_VARIABLE]?.split(",").slice(1) ?? [];

/** `config run` starts many commands, and warns only at the first. */
let mustWarnOfZombies = process.pid === 1;
/** Commands get this descriptor as their input. A /dev/null is opened anew, so that `isForeground` can tell it apart. */
let input: number | undefined;

export interface ChildOptions {
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
  /** If true, the command's child processes are neither waited for nor signalled. */
  readonly isCommandOnly?: boolean;
  /** If true, the processes that outlive the command are terminated, even if it has exited with 0. */
  readonly endsWithCommand?: boolean;
  /** If true, the processes that outlive the command are left alone, unless a signal has asked for its end. */
  readonly isLeavingLeftovers?: boolean;
  /** If true, signals go where service.ts sends them, and a failure of the command terminates its other processes. */
  readonly isService?: boolean;
  /** If true, the command's daemons are paused and stopped with it. They outlive only its own exit, unless it is a service. */
  readonly hasDaemons?: boolean;
  /** The command gets these descriptors as its standard output and error, in place of ours. */
  readonly output?: readonly [out: number, err: number];
  /** Is called once when the stop begins. SIGTERM waits for it, unless the command has failed or time is short. */
  readonly beforeStop?: (skipped: AbortSignal) => Promise<void>;
  /** These variables are added to the context's. */
  readonly env?: Readonly<Record<string, string>>;
  /** A raftkv within the command learns from these words what runs it. */
  readonly tags?: readonly string[];
  /** This advice ends the first message about processes that outlive the command. */
  readonly leftoversHint?: string;
  /** Is called when this process receives a signal, which is then forwarded to the command. */
  readonly onSignal?: (signal: NodeJS.Signals) => void;
}

function processesText(rows: readonly ProcessRow[]): string {
  const named = rows
    .slice(0, PROCESSES_NAMED_MAX)
    .map(({ name, pid }) => `${pid} (${visible(programOf(pid) ?? (name.trim() || "?"))})`);
  const more = rows.length > PROCESSES_NAMED_MAX ? ` and ${rows.length - PROCESSES_NAMED_MAX} more` : "";
  return named.length === 0 ? "hidden" : named.join(", ") + more;
}

/**
 * One run of a user's command, without a shell. Its processes are the "job" (see job.ts). They get
 * the signals that this process receives, and a guard process stops them if this process dies (see guard-main.ts).
 *
 * The run ends as soon as all of the job has exited. Until then it passes through these phases:
 * 1. Running.
 * 2. Terminating (`#sentSigterm`), after `terminate` or a forwarded SIGTERM. `#killTimer` counts the grace period.
 * 3. Killing (`#sentSigkill`), once the grace period is over.
 *
 * Another signal that may mean the end (`#mayBeEnding`) starts the grace period only once the command itself has exited.
 */
export class Child {
  readonly program: string;
  readonly #args: readonly string[];
  readonly #context: Context;
  readonly #options: ChildOptions;
  /** The guard and the job are null before the command is spawned, and after the run. */
  #guard: Guard | null = null;
  #job: Job | null = null;
  #process: ChildProcess | null = null;
  #service: Service | null = null;
  #deadlines: Pick<GuardOrder, "untilMs" | "killAtMs"> = { untilMs: null };
  #mayBeEnding = false;
  #hasHadSigterm = false;
  #hungUpMs = -Infinity;
  /** Resolves once it is known who else has had the signals that this process has received so far. */
  #probed: Promise<unknown> = Promise.resolve();
  #preparation: Promise<unknown> | null = null;
  readonly #skipPreparation = new AbortController();
  #sentSigterm = false;
  #sentSigkill = false;
  #isPaused = false;
  #killTimer: NodeJS.Timeout | undefined;
  #stopTimer: NodeJS.Timeout | undefined;

  constructor([program = "", ...args]: readonly string[], context: Context, options: ChildOptions) {
    this.program = program;
    this.#args = args;
    this.#context = context;
    this.#options = options;
  }

  get isTerminating(): boolean {
    return this.#sentSigterm;
  }

  /**
   * Spawns the command before it returns, and resolves once all of the job has exited. The result is the command's
   * exit code, or 128 plus the number of the signal that killed it.
   */
  async run(): Promise<number> {
    const isService = this.#options.isService === true;
    this.#guard = new Guard(isService, (why) =>
      this.#say(`warning: the guard against kill -9 is gone: ${why}`),
    );
    if (mustWarnOfZombies && isService) {
      mustWarnOfZombies = false;
      this.#say(
        "warning: as process 1, raftkv cannot reap the processes that the program leaves behind, so they stay as " +
          "zombies; start the container with an init, as `docker run --init` does",
      );
    }
    // What a command leaves behind must stay in our session, which may be the job of an outer raftkv.
    const detached = !this.#options.isCommandOnly && !this.#options.isLeavingLeftovers && !hasTerminal();
    const probe = new GroupSignalProbe(detached);
    const onSignal = (signal: NodeJS.Signals): void => void this.#forward(signal, probe);
    const onHurry = (): void => this.hurry();
    for (const signal of FORWARDED_SIGNALS) process.on(signal, onSignal);
    process.on(HURRY, onHurry);
    try {
      return await this.#spawnAndWait({ detached });
    } finally {
      clearTimeout(this.#killTimer);
      clearInterval(this.#stopTimer);
      this.#skipPreparation.abort();
      this.#guard.close();
      this.#guard = null;
      this.#job = null;
      this.#service = null;
      probe.close();
      for (const signal of FORWARDED_SIGNALS) process.off(signal, onSignal);
      process.off(HURRY, onHurry);
    }
  }

  /** Sends SIGTERM to the job, and SIGKILL after the grace period. A service that is stopping gets no second one. */
  terminate(): void {
    if (this.#service !== null && this.#sentSigterm) return;
    (this.#service ?? this.#job)?.signal("SIGTERM");
    this.#onSigtermSent();
  }

  /** Sends SIGKILL to the job at once. */
  kill(): void {
    this.#sentSigkill = true;
    this.#job?.signal("SIGKILL");
  }

  get pids(): number[] {
    return (this.#job?.list() ?? []).map(({ pid }) => pid);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Resumes all but the chosen one of the processes that have no children. Returns false if there are no others. */
  resumeAllBut(choose: (pids: readonly number[]) => number): boolean {
    const rows = this.#job?.list() ?? [];
    const leaves = rows.flatMap(({ pid }) => (rows.some(({ parent }) => parent === pid) ? [] : pid));
    if (rows.length < 2) return false;
    const chosen = choose(leaves);
    for (const { pid } of rows) if (pid !== chosen) this.#job?.send(pid, "SIGCONT");
    return true;
  }

  /** Pauses or resumes the job. The guard is told, so that it resumes the job if this process is killed. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    if (!isPaused) this.#job?.signal("SIGCONT");
    this.#isPaused = isPaused;
    this.#instructGuard();
    if (isPaused) this.#job?.signal("SIGSTOP");
  }

  /** Lets neither this service nor one under a nested raftkv drain before its SIGTERM. */
  hurry(): void {
    this.#skipPreparation.abort();
    this.#job?.hurry();
  }

  /** Has the guard stop the job, and then kill it, at these times of `machineMs()`, unless a later call moves them. */
  guardUntil(deadlines: { readonly untilMs: number; readonly killAtMs: number }): void {
    this.#deadlines = deadlines;
    this.#instructGuard();
  }

  async #spawnAndWait({ detached }: { readonly detached: boolean }): Promise<number> {
    const runId = [randomUUID(), ...(this.#options.tags ?? outerTags(this.#context))].join();
    // Node.js starts a command with every signal at its default, so `nohup` is needed again. `$_` tells a nested raftkv.
    const command = [...(IGNORES_HANGUP ? [nohupPath()] : []), this.program, ...this.#args];
    const own = { [RUN_ID_VARIABLE]: runId, ...(IGNORES_HANGUP ? { _: "nohup" } : {}) };
    const env = { ...this.#context.env, ...this.#options.env, ...own };
    const plan = {
      mark: `${RUN_ID_VARIABLE}=${runId}`,
      sharedSession: detached ? null : (processRow(process.pid)?.session ?? 0),
      isCommandOnly: this.#options.isCommandOnly === true,
      isService: this.#options.isService === true,
      hasDaemons: this.#options.hasDaemons === true,
    };
    this.#instructGuard(plan);
    const passed = [0, 1, 2, ...(this.#context.descriptors ?? [])];
    const [program = "", ...args] = [...pidSetter(this.#context, env), ...command];
    warnOfLostSockets(this.#context, passed, this.program);
    const stdio = Array.from({ length: Math.max(...passed) + 1 }, (_, fd) =>
      passed.includes(fd) ? fd : "ignore",
    );
    stdio.splice(1, 2, ...(this.#options.output ?? [1, 2]));
    stdio[0] = input ??= inputOf(process.pid) === BACKGROUND_INPUT ? openSync("/dev/null", "r+") : 0;
    const child = spawn(program, args, { stdio, cwd: this.#context.cwd, env, detached });
    if (child.pid === undefined) return this.#reportSpawnFailure(child);
    const identity = { ...plan, pid: child.pid, started: processRow(child.pid)?.started ?? null };
    const job = new Job(identity, (line) => this.#say(line));
    this.#job = job;
    if (plan.isService) this.#service = new Service(job, this.#options.graceMs);
    this.#instructGuard();
    this.#process = child;
    const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
    // The signal that has ended the command may have reached its other processes too.
    await this.#probed;
    if (signal === null) this.#service?.noteMainExited();
    // A start script exits with 0, unasked, and leaves its server running.
    const wasAsked = this.#mayBeEnding || performance.now() - this.#hungUpMs < this.#options.graceMs;
    const hasServiceEnded = plan.isService && (code !== 0 || wasAsked);
    this.setPaused(false);
    if (plan.hasDaemons && !plan.isService && !wasAsked && !this.#sentSigterm) job.releaseDaemons();
    if (hasServiceEnded || this.#options.endsWithCommand === true) this.terminate();
    if (this.#options.isLeavingLeftovers !== true || this.#hasHadSigterm || this.#mayBeEnding)
      await this.#waitForLeftovers(job);
    // Node.js reports the code 0 for a signal that it has no name for, which is a real-time one.
    return code ?? 128 + (signal === null ? 0 : constants.signals[signal]);
  }

  /**
   * Forwards a signal to the command. Only SIGTERM starts the grace period before SIGKILL, because a program may handle
   * the other signals (to reload, for example) and keep running.
   */
  async #forward(signal: NodeJS.Signals, probe: GroupSignalProbe): Promise<void> {
    const isUserSignal = signal === "SIGUSR1" || signal === "SIGUSR2";
    const isReload = signal === "SIGHUP" && (IGNORES_HANGUP || this.#service !== null);
    this.#mayBeEnding ||= !isUserSignal && !isReload && signal !== "SIGTERM";
    this.#options.onSignal?.(signal);
    // The group of a job with a session of its own gets the signal before any scan (see `Job.signal`).
    const isShared = this.#job?.identity.sharedSession !== null;
    if (!isUserSignal && !isReload && (isShared || this.#service !== null)) this.#job?.hold();
    this.#instructGuard();
    // A second SIGTERM cuts the preparation short, and takes the place of the first.
    const preparation = signal === "SIGTERM" && !this.#hasHadSigterm ? this.#prepareStop() : null;
    this.#hasHadSigterm ||= signal === "SIGTERM";
    if (signal === "SIGHUP" && !IGNORES_HANGUP) this.#hungUpMs = performance.now();
    const probed = probe.reachedGroup(signal);
    this.#probed = probed;
    const hasReached = await probed;
    if (preparation !== null && !hasReached) {
      await preparation;
      if (this.#sentSigterm && this.#service !== null) return;
    }
    const job = this.#job;
    if (job === null) return;
    const group = hasReached && isShared ? (processRow(process.pid)?.group ?? null) : null;
    const hasSignal: HasSignal = (row) => hasReached && (!isShared || row.group === group);
    if (this.#service !== null) this.#service.signal(signal, hasSignal);
    else if (isUserSignal && !hasReached) this.#process?.kill(signal);
    else if (!isUserSignal && (isShared || !hasReached)) job.signal(signal, group);
    else if (!isUserSignal) job.hold();
    if (signal === "SIGTERM") this.#onSigtermSent();
    if (signal === "SIGINT") this.#onInterrupted();
  }

  /** A start script's server ignores SIGINT, as shells arrange for background jobs, so SIGTERM has to follow. */
  #onInterrupted(): void {
    if (this.#service === null || (this.#process?.exitCode ?? null) === null) return;
    this.#service.stopLater();
    this.#onSigtermSent();
  }

  #prepareStop(): Promise<unknown> {
    const { signal } = this.#skipPreparation;
    const skipped = signal.aborted ? null : once(signal, "abort");
    return (this.#preparation ??= Promise.race([this.#options.beforeStop?.(signal), skipped]));
  }

  #onSigtermSent(): void {
    if (this.#job === null) return;
    this.#sentSigterm = true;
    this.#skipPreparation.abort();
    void this.#prepareStop();
    this.#instructGuard();
    this.#killAfterGrace();
    const continueStop = (): void => {
      if (this.#service?.continueStop() === true) this.#killTimer?.refresh();
    };
    if (this.#service !== null) this.#stopTimer ??= setInterval(continueStop, 2 * POLL_MS);
  }

  #killAfterGrace(): void {
    if (this.#job === null) return;
    this.#killTimer ??= setTimeout(() => {
      const warning = `warning: ${this.program} has not stopped within --grace; sending`;
      const hasSentSigterm = this.#service?.continueStop(true) === true;
      if (hasSentSigterm) this.#say(`${warning} SIGTERM to its children`);
      if (hasSentSigterm || this.#job?.grantsSecondGrace() === true) return void this.#killTimer?.refresh();
      this.kill();
      this.#say(`${warning} SIGKILL to ${processesText(this.#job?.processes ?? [])}`);
    }, this.#options.graceMs);
  }

  /** Waits for the command's leftover processes. They are killed only after a signal or `terminate`. */
  async #waitForLeftovers(job: Job): Promise<void> {
    let nextNoticeMs = performance.now() + FIRST_NOTICE_MS;
    let reportedPids: string | null = null;
    while (!job.isOver()) {
      if (this.#mayBeEnding && this.#service === null) this.#killAfterGrace();
      // SIGKILL is repeated to catch processes that were forked while the others were being killed.
      if (this.#sentSigkill) job.signal("SIGKILL");
      const isDue = performance.now() >= nextNoticeMs && !job.marks.isAsking;
      if (isDue && reportedPids !== job.pids.join()) {
        // The last scan may date from the signal.
        job.list();
        if (job.isOver() || job.marks.isAsking) continue;
        const wasSignalled = this.#sentSigterm || this.#mayBeEnding;
        const hint = reportedPids === null && !wasSignalled ? (this.#options.leftoversHint ?? "") : "";
        const list = processesText(job.processes) + hint;
        this.#say(`${this.program} has ended; waiting for the processes that it started: ${list}`);
        reportedPids = job.pids.join();
        nextNoticeMs = performance.now() + NEXT_NOTICE_MS;
      }
      await sleep(POLL_MS);
    }
  }

  #instructGuard(job: JobPlan | undefined = this.#job?.identity): void {
    if (job === undefined) return;
    const { graceMs } = this.#options;
    const held = this.#job?.held ?? [];
    this.#guard?.send({
      work: job,
      held,
      ...this.#deadlines,
      graceMs,
      sentSigterm: this.#sentSigterm,
      isPaused: this.#isPaused,
    });
  }

  async #reportSpawnFailure(child: ChildProcess): Promise<number> {
    const [error] = (await once(child, "error")) as [NodeJS.ErrnoException];
    if (error.code !== "ENOENT" && error.code !== "EACCES") throw error;
    this.#say(`error: ${this.program} cannot be run: ${error.message} (${error.code})`);
    return error.code === "ENOENT" ? NOT_FOUND : NOT_EXECUTABLE;
  }

  #say(line: string): void {
    this.#context.err.write(`${line}\n`);
  }
}
