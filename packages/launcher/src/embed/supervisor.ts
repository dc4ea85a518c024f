import { closeSync } from "node:fs";
import { join } from "node:path";
import { tryLock } from "@raftkv/node/internal/platform";
import { EXIT } from "@raftkv/base/command";
import { normalAddress } from "../base/address.js";
import { tryOpenLocked } from "../cluster-dir/lock.js";
import { makeDirectory } from "../cluster-dir/make-directory.js";
import { describeEnding } from "../cluster/spawn.js";
import { EmbedError } from "./errors.js";
import { startProcess } from "./node-process.js";
import type { Launch, NodeProcess } from "./node-process.js";
import type { Plan } from "./options.js";
import { readOwnNode } from "./own-node.js";
import type { EmbedState } from "./types.js";
import { Workers } from "./workers.js";

const LOCK_FILE = "embed.lock";
const LOCK_EVERY_MS = 250;
/** The pause before a restart doubles between these limits, and starts over after a run of `STEADY_MS`. */
const PAUSE_MS_MIN = 250;
const PAUSE_MS_MAX = 30_000;
const STEADY_MS = 60_000;
/** After these exit codes, every restart would end in the same way. */
const FINAL_CODES: ReadonlySet<number | null> = new Set([EXIT.usage, EXIT.dataDamaged, EXIT.removed]);

export interface SupervisorOptions extends Omit<Launch, "lock" | "onListening"> {
  readonly plan: Plan;
  /** Called at each change of the state. It must not throw. */
  readonly onState: (state: EmbedState) => void;
}

/**
 * Runs the node whenever no other process of the service does, and restarts it when it ends (C14).
 *
 * `start` tries to lock a file in the data directory. If another process has the lock, the state is "standby", and a
 * timer calls `start` again. Otherwise the state is "starting", and "running" once the node listens. When the node
 * ends, the state is "restarting" until the next `start`, or "failed" for good. `close` leads to "closed".
 */
export class Supervisor {
  state: EmbedState = "starting";
  /** The reason for the state "failed". */
  failure: EmbedError | null = null;
  /** How the node has last ended, or null. */
  lastEnding: string | null = null;
  /** The processes of the service that could run this node. */
  readonly workers: Workers;
  readonly #options: SupervisorOptions;
  #process: NodeProcess | null = null;
  #timer: NodeJS.Timeout | undefined;
  #restartPauseMs = PAUSE_MS_MIN;
  #isClosing = false;
  #hasWarnedOfAddress = false;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.workers = new Workers(options.plan.dataDir);
  }

  start(): void {
    const lock = takeLock(this.#options.plan.dataDir);
    if (lock !== null) this.workers.join();
    if (lock === "taken") return this.#standBy();
    this.#enter("starting");
    const startMs = performance.now();
    try {
      this.#process = startProcess({ ...this.#options, lock, onListening: () => this.#enter("running") });
      void this.#process.ended.then((end) => this.#onProcessEnd(end, performance.now() - startMs));
    } catch (error) {
      // `spawn` throws some errors, such as ENOMEM, instead of emitting them.
      this.#onProcessEnd({ code: null, signal: null, reason: (error as Error).message }, 0);
    } finally {
      // The node has inherited the descriptor, so the lock lasts exactly as long as the node.
      if (lock !== null) closeSync(lock);
    }
  }

  /** Ends the restarts and takeovers. A running node keeps running until `close`. */
  retire(): void {
    this.#isClosing = true;
    clearTimeout(this.#timer);
    this.workers.leave();
  }

  /** @param onStopped is awaited after this process's node has stopped, if there was one. */
  async close(onStopped: () => Promise<void>): Promise<void> {
    this.retire();
    const nodeProcess = this.#process;
    nodeProcess?.stop();
    await nodeProcess?.ended.then(onStopped);
    this.#enter("closed");
  }

  /** Waits for the node of another process to end, provided that it is this member's node. */
  #standBy(): void {
    const { log, plan } = this.#options;
    const { client = null, name = plan.name } = readOwnNode(plan) ?? {};
    if (name !== plan.name) {
      const reason = `the member ${name} runs in dataDir ${plan.dataDir}, and ${plan.name} needs a directory of its own`;
      return this.#fail(reason, EXIT.usage, { node: plan.name });
    }
    // The addresses also differ during a reload that changes them, so this is no failure.
    if (
      client !== null &&
      normalAddress(client) !== normalAddress(plan.endpoints[0]) &&
      !this.#hasWarnedOfAddress
    ) {
      this.#hasWarnedOfAddress = true;
      const reason = `the node that runs in dataDir ${plan.dataDir} is at ${client}, not at ${plan.endpoints[0]}`;
      log("warn", { node: name }, `${reason}: if it is another service's, give each a directory of its own`);
    }
    this.#startAfter(LOCK_EVERY_MS, "standby");
  }

  #fail(reason: string, exitCode: number | null, fields: object): void {
    this.failure = new EmbedError("NODE_FAILED", reason, exitCode);
    this.#options.log("error", fields, `${reason}; it is not started again`);
    this.workers.leave();
    this.#enter("failed");
  }

  #onProcessEnd(end: Awaited<NodeProcess["ended"]>, ranMs: number): void {
    const { log, plan } = this.#options;
    this.#process = null;
    const fields = { node: plan.name, exitCode: end.code, signal: end.signal };
    const reason = `the node has ended (${describeEnding(end)})${end.reason === null ? "" : `: ${end.reason}`}`;
    this.lastEnding = reason;
    if (this.#isClosing) {
      if (end.code !== EXIT.done) log("error", fields, reason);
    } else if (FINAL_CODES.has(end.code)) this.#fail(reason, end.code, fields);
    else {
      if (ranMs >= STEADY_MS) this.#restartPauseMs = PAUSE_MS_MIN;
      log(
        "warn",
        { ...fields, pauseMs: this.#restartPauseMs },
        `${reason}; it is started again in ${this.#restartPauseMs} ms`,
      );
      this.#startAfter(this.#restartPauseMs, "restarting");
      this.#restartPauseMs = Math.min(2 * this.#restartPauseMs, PAUSE_MS_MAX);
    }
  }

  #startAfter(delayMs: number, state: EmbedState): void {
    this.#timer = setTimeout(() => this.start(), delayMs);
    this.#enter(state);
  }

  #enter(state: EmbedState): void {
    if (state === this.state) return;
    this.state = state;
    this.#options.onState(state);
  }
}

/**
 * Returns the locked file's descriptor, "taken" if another process's node holds the lock, or null after an error. The
 * log has its own lock (W6), but only a running node can try that one, and every waiting worker would have to start a
 * node again and again.
 */
function takeLock(dataDir: string): number | "taken" | null {
  try {
    makeDirectory(dataDir, 0o700);
    return tryOpenLocked(join(dataDir, LOCK_FILE), tryLock) ?? "taken";
  } catch {
    // The node is started without the lock, and reports the cause exactly: a missing disk, permission or space.
    return null;
  }
}
