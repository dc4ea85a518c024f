import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { processRow } from "../base/process-table.js";
import type { ProcessId } from "../base/process-table.js";
import type { JobIdentity, JobPlan } from "./job.js";

/** A message to the guard, sent as one line of JSON. Each order replaces the previous one. */
export interface GuardOrder {
  /**
   * The command to guard. The first order is sent before the command starts, so that the guard can search for it.
   * That order carries a `JobPlan`, which has no pid.
   */
  // The name is fixed, because a raftkv that was upgraded while it waited starts the newer guard.
  readonly work: JobPlan | JobIdentity;
  /** See `Job.held`. */
  readonly held: readonly ProcessId[];
  /** The `machineMs()` time at which the command must be stopped, unless a later order extends it. Only a lock sets one. */
  readonly untilMs: number | null;
  /** The time at which the command is killed, whatever is left of its grace period, because the lock is about to expire. */
  readonly killAtMs?: number | null;
  readonly graceMs: number;
  /** Whether the command has already received SIGTERM, so that the guard does not send a second one. */
  readonly sentSigterm: boolean;
  /** Whether raftkv has paused the command, which the guard must then resume. */
  readonly isPaused?: boolean;
}

/** A monotonic clock that, unlike `performance.now()`, is shared by all processes on the machine. */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/**
 * The descriptor on which the guard inherits our standard error. If that were descriptor 2 and a pipe, Node.js in the
 * guard would make the pipe non-blocking. The command writes to the same pipe, and would then get errors whenever the
 * pipe is full.
 */
export const MESSAGES_FD = 3;

const MAIN = fileURLToPath(new URL("guard-main.js", import.meta.url));
/** Tells a guard the session of its raftkv. The guard puts it into its name, by which an outer raftkv knows it. */
export const GUARD_VARIABLE = "RAFTKV_GUARD_OF_SESSION";

/** A helper process that stops the command if this process is killed or stalls. See guard-main.ts. */
export class Guard {
  readonly #process: ChildProcess;
  #isClosed = false;

  /** @param onGone is called if the guard fails to start, or exits before `close`. */
  constructor(isService: boolean, onGone: (why: string) => void) {
    const session = String(processRow(process.pid)?.session);
    this.#process = spawn(process.execPath, isService ? [MAIN, "s"] : [MAIN], {
      // In its own session, the guard survives a signal to our process group and a terminal hangup.
      detached: true,
      stdio: ["pipe", "ignore", "ignore", 2],
      cwd: "/",
      // Node.js's variables are cleared because they would make the guard load files meant for raftkv or the command.
      env: { ...process.env, NODE_OPTIONS: "", NODE_EXTRA_CA_CERTS: "", [GUARD_VARIABLE]: session },
    });
    this.#process.on("error", (error) => onGone(error.message));
    this.#process.on("exit", (code, signal) => {
      if (!this.#isClosed) onGone(`it ended with ${signal ?? code}`);
    });
    // The exit handler above already reports the cause of a broken pipe.
    this.#process.stdin?.on("error", () => undefined);
  }

  send(order: GuardOrder): void {
    this.#process.stdin?.write(`${JSON.stringify(order)}\n`);
  }

  close(): void {
    this.#isClosed = true;
    this.#process.kill("SIGKILL");
  }
}
