import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { Lock } from "@raftkv/client";
import { visible } from "@raftkv/node/visible-text";
import type { Context } from "../base/context.js";
import { ENDING_SIGNALS } from "../base/ending-signals.js";
import { Guard, machineMs } from "./guard.js";
import { processRow, programOf } from "./process-table.js";
import { GroupSignalProbe, hasTerminal } from "./terminal.js";
import { Work, identify } from "./work.js";
import type { WorkPlan } from "./work.js";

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
/** The bounds of the interval at which the guard is sent a new deadline. */
const DEADLINE_INTERVAL_MS = { least: 10, most: 1_000 };
/** The command's descendants inherit this variable, by which they can be recognized. */
const RUN_ID_VARIABLE = "RAFTKV_LOCK_RUN";

export interface HoldingOptions {
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
  /** The lock counts as lost when only this percentage of its TTL is left. */
  readonly marginPercent: number;
  /** If true, the command's child processes are neither waited for nor signalled. */
  readonly isCommandOnly: boolean;
}

interface RunOutcome {
  /** The command's exit code, or 128 plus the number of the signal that killed it. */
  readonly code: number;
  /** Whether this process stood still beyond the guard's deadline, which counts as the loss of the lock. */
  readonly wasStalled: boolean;
}

function processesText(pids: readonly number[]): string {
  const named = pids.slice(0, PROCESSES_NAMED_MAX).map((pid) => `${pid} (${visible(programOf(pid) ?? "?")})`);
  const more = pids.length > PROCESSES_NAMED_MAX ? ` and ${pids.length - PROCESSES_NAMED_MAX} more` : "";
  return named.length === 0 ? "hidden" : named.join(", ") + more;
}

/**
 * One run of a command under a lock. The command and its descendants are the "work" (see work.ts). This process keeps
 * sending a deadline to a guard process, which stops the work if we die or stall (see guard-main.ts).
 *
 * The run ends as soon as all of the work has exited. Until then it passes through these phases:
 * 1. Running. Each renewal of the lock moves the guard's deadline.
 * 2. Terminating (`#sentSigterm`), after the loss of the lock or a forwarded SIGTERM. `#killTimer` counts the grace
 *    period, and the guard acts only if we die.
 * 3. Killing (`#sentSigkill`), once the grace period is over.
 *
 * Any other forwarded signal (`#hasForwardedSignal`) starts the grace period only once the command itself has exited.
 */
class LockedRun {
  readonly #lock: Lock;
  readonly #context: Context;
  readonly #options: HoldingOptions;
  readonly #guard = new Guard((why) => this.#say(`warning: the guard against kill -9 is gone: ${why}`));
  /**
   * Detects signals that the command has already received through our process group. It is null if the command runs in
   * its own group.
   */
  readonly #signalProbe: GroupSignalProbe | null;
  readonly #unsignallablePids = new Set<number>();
  /** Null before the command is spawned, and after `close`. */
  #work: Work | null = null;
  /** The lock counts as lost this long before it would expire. */
  #marginMs = 0;
  /** The deadline last sent, at which the guard stops the command. */
  #guardDeadlineMs = Infinity;
  /** Whether this process has missed the guard's deadline while the run was in phase 1. */
  #wasStalled = false;
  #hasHandledLoss = false;
  #hasForwardedSignal = false;
  #sentSigterm = false;
  #sentSigkill = false;
  #killTimer: NodeJS.Timeout | undefined;
  #deadlineTimer: NodeJS.Timeout | undefined;

  constructor(lock: Lock, context: Context, options: HoldingOptions) {
    this.#lock = lock;
    this.#context = context;
    this.#options = options;
    this.#signalProbe = options.isCommandOnly || hasTerminal() ? new GroupSignalProbe() : null;
  }

  async run(program: string, args: readonly string[]): Promise<RunOutcome> {
    const { key, name, token } = this.#lock;
    const runId = randomUUID();
    const env = {
      ...this.#context.env,
      RAFTKV_LOCK_NAME: name,
      RAFTKV_LOCK_TOKEN: String(token),
      RAFTKV_LOCK_KEY: key,
      [RUN_ID_VARIABLE]: runId,
    };
    const detached = this.#signalProbe === null;
    const sharedSession = detached ? null : (processRow(process.pid)?.session ?? 0);
    const plan = {
      mark: `${RUN_ID_VARIABLE}=${runId}`,
      sharedSession,
      isCommandOnly: this.#options.isCommandOnly,
    };
    this.#keepSendingDeadlines(plan, program);
    const child = spawn(program, args, { stdio: "inherit", cwd: this.#context.cwd, env, detached });
    if (child.pid === undefined)
      return { code: await this.#reportSpawnFailure(child, program), wasStalled: false };
    const work = new Work(identify(plan, child.pid), (pid, error) => this.#warnUnsignalled(pid, error));
    this.#work = work;
    this.#sendDeadline();
    if (this.#lock.signal.aborted) this.lost(program);
    const [code, signal] = (await once(child, "exit")) as [number | null, NodeJS.Signals | null];
    await this.#waitForLeftovers(work, program);
    const wasStalled = this.#wasStalled || this.#hasMissedDeadline;
    return { code: code ?? 128 + (signal === null ? 0 : constants.signals[signal]), wasStalled };
  }

  /**
   * Forwards a signal to the command. Only SIGTERM starts the grace period before SIGKILL, because a program may handle
   * the other signals (to reload, for example) and keep running.
   */
  async forward(signal: NodeJS.Signals): Promise<void> {
    this.#hasForwardedSignal = true;
    const reachedGroup = (await this.#signalProbe?.reachedGroup(signal)) === true;
    this.#work?.signal(signal, reachedGroup ? (processRow(process.pid)?.group ?? null) : null);
    if (signal === "SIGTERM") this.#onSigtermSent();
  }

  /** Terminates the work because the lock is lost. */
  lost(program: string): void {
    if (this.#hasHandledLoss) return;
    // Without a command there is nothing to signal, so a later call must still act.
    this.#hasHandledLoss = this.#work !== null;
    // The signal is sent first, because writing to a terminal or a pipe may block.
    this.#work?.signal("SIGTERM");
    this.#onSigtermSent();
    this.#say(`lock ${JSON.stringify(this.#lock.name)} is lost: sending SIGTERM to ${program}`);
  }

  close(): void {
    this.#work = null;
    clearTimeout(this.#killTimer);
    clearInterval(this.#deadlineTimer);
    this.#guard.close();
    this.#signalProbe?.close();
  }

  get #hasMissedDeadline(): boolean {
    return !this.#sentSigterm && machineMs() >= this.#guardDeadlineMs;
  }

  #onSigtermSent(): void {
    this.#wasStalled ||= this.#hasMissedDeadline;
    this.#sentSigterm = true;
    this.#sendDeadline();
    this.#killAfterGrace();
  }

  #killAfterGrace(): void {
    if (this.#work === null) return;
    this.#killTimer ??= setTimeout(() => {
      this.#sentSigkill = true;
      this.#work?.signal("SIGKILL");
    }, this.#options.graceMs);
  }

  /** Waits for the command's leftover processes. They are killed only after a signal or the loss of the lock. */
  async #waitForLeftovers(work: Work, program: string): Promise<void> {
    let nextNoticeMs = performance.now() + FIRST_NOTICE_MS;
    let reportedPids: string | null = null;
    while (!work.isOver()) {
      if (this.#hasForwardedSignal) this.#killAfterGrace();
      // SIGKILL is repeated to catch processes that were forked while the others were being killed.
      if (this.#sentSigkill) work.signal("SIGKILL");
      if (performance.now() >= nextNoticeMs && reportedPids !== work.pids.join()) {
        const hint = reportedPids === null ? "; with --command-only the lock would be free" : "";
        const processes = processesText(work.pids);
        this.#say(`${program} has ended; waiting for the processes that it started: ${processes}${hint}`);
        reportedPids = work.pids.join();
        nextNoticeMs = performance.now() + NEXT_NOTICE_MS;
      }
      await sleep(POLL_MS);
    }
  }

  /**
   * Keeps sending the guard process the deadline at which it must stop the command. Each renewal of the lock moves the
   * deadline, and the guard must learn of that before the old deadline passes, so the deadline is sent frequently.
   */
  #keepSendingDeadlines(plan: WorkPlan, program: string): void {
    // The margin is a percentage of the TTL. The lock was just acquired, so `remainingMs` is close to the full TTL.
    this.#marginMs = (this.#lock.remainingMs * this.#options.marginPercent) / 100;
    const everyMs = Math.min(
      Math.max(this.#marginMs / 4, DEADLINE_INTERVAL_MS.least),
      DEADLINE_INTERVAL_MS.most,
    );
    this.#deadlineTimer = setInterval(() => {
      if (!this.#hasMissedDeadline) return this.#sendDeadline();
      // The guard may have stopped the command, so a renewal that is read after the stall must not save the run.
      this.#wasStalled = true;
      this.lost(program);
    }, everyMs);
    this.#sendDeadline(plan);
  }

  #sendDeadline(work: WorkPlan | undefined = this.#work?.identity): void {
    if (work === undefined) return;
    // The deadline lies in the middle of the margin. That is after the lock counts as lost, so that this process can
    // act first, and before the lock expires, so that the guard still acts in time.
    this.#guardDeadlineMs = machineMs() + this.#lock.remainingMs - this.#marginMs / 2;
    const { graceMs } = this.#options;
    this.#guard.send({ work, untilMs: this.#guardDeadlineMs, graceMs, sentSigterm: this.#sentSigterm });
  }

  async #reportSpawnFailure(child: ChildProcess, program: string): Promise<number> {
    const [error] = (await once(child, "error")) as [NodeJS.ErrnoException];
    if (error.code !== "ENOENT" && error.code !== "EACCES") throw error;
    this.#say(`error: ${program} cannot be run: ${error.message} (${error.code})`);
    return error.code === "ENOENT" ? NOT_FOUND : NOT_EXECUTABLE;
  }

  /** Warns once about a process that cannot be signalled. The lock stays held while that process runs. */
  #warnUnsignalled(pid: number, error: Error): void {
    if (!this.#unsignallablePids.has(pid))
      this.#say(`warning: process ${pid} could not be signalled: ${error.message}`);
    this.#unsignallablePids.add(pid);
  }

  #say(line: string): void {
    this.#context.err.write(`${line}\n`);
  }
}

/**
 * Runs the command and waits for it and its descendants. If the lock is lost, all the processes get SIGTERM, and
 * SIGKILL after the grace period.
 */
export async function runHolding(
  lock: Lock,
  command: readonly string[],
  context: Context,
  options: HoldingOptions,
): Promise<RunOutcome> {
  const [program = "", ...args] = command;
  const lockedRun = new LockedRun(lock, context, options);
  const onSignal = (signal: NodeJS.Signals): void => void lockedRun.forward(signal);
  const onLost = (): void => lockedRun.lost(program);
  for (const signal of ENDING_SIGNALS) process.on(signal, onSignal);
  lock.signal.addEventListener("abort", onLost);
  try {
    return await lockedRun.run(program, args);
  } finally {
    lockedRun.close();
    lock.signal.removeEventListener("abort", onLost);
    for (const signal of ENDING_SIGNALS) process.off(signal, onSignal);
  }
}
