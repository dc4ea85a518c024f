import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { WorkIdentity, WorkPlan } from "./work.js";

/** What the guard is sent, a line of JSON each time. The last one counts. */
export interface GuardOrder {
  /** The plan is sent before the command starts, so that it is never unguarded. */
  readonly work: WorkPlan | WorkIdentity;
  /** `machineMs()` from which on the work must not run, unless a later order comes. */
  readonly untilMs: number;
  readonly graceMs: number;
  /** The work has got SIGTERM, and is not to get a second one. */
  readonly isTold: boolean;
}

/** A monotonic clock that all processes of a machine share, which `performance.now()` is not. */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/**
 * Where the guard has our standard error. Node.js makes a pipe at 2 non-blocking, for the work too, which shares it: its writes would fail when the pipe is full.
 */
export const MESSAGES_FD = 3;

const MAIN = fileURLToPath(new URL("guard-main.js", import.meta.url));

/** A process that ends the work when this one cannot: after kill -9, or while it stands still. See guard-main.ts. */
export class Guard {
  readonly #process: ChildProcess;
  #isClosed = false;

  /** @param onGone is called when the guard could not be started, or ends before it is closed. */
  constructor(onGone: (why: string) => void) {
    this.#process = spawn(process.execPath, [MAIN], {
      // In a session of its own it outlives a signal to our group, and the terminal.
      detached: true,
      stdio: ["pipe", "ignore", "ignore", 2],
      cwd: "/",
      // What these have Node.js load is meant for the command, or for raftkv.
      env: { ...process.env, NODE_OPTIONS: "", NODE_EXTRA_CA_CERTS: "" },
    });
    this.#process.on("error", (error) => onGone(error.message));
    this.#process.on("exit", (code, signal) => {
      if (!this.#isClosed) onGone(`it ended with ${signal ?? code}`);
    });
    // A pipe that breaks is told by the exit.
    this.#process.stdin?.on("error", () => undefined);
  }

  send(order: GuardOrder): void {
    this.#process.stdin?.write(`${JSON.stringify(order)}\n`);
  }

  /** The work is over. */
  close(): void {
    this.#isClosed = true;
    this.#process.kill("SIGKILL");
  }
}
