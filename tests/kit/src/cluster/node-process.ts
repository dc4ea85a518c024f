import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { closeSync, openSync } from "node:fs";

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stderr: string;
}

/** One run of a node, from spawn to exit. Only `NodeProcesses` creates instances. */
export class NodeProcess {
  /** Resolves when the process has exited. */
  readonly ended: Promise<Ended>;
  readonly #child: ChildProcess;
  #running = true;
  #paused = false;

  /** @param logFile The file that standard output is appended to. */
  constructor(args: readonly string[], env: NodeJS.ProcessEnv, logFile: string | null) {
    const log = logFile === null ? "ignore" : openSync(logFile, "a");
    this.#child = spawn(process.execPath, args, { env, stdio: ["ignore", log, "pipe"] });
    if (typeof log === "number") closeSync(log);
    let stderr = "";
    this.#child.stderr?.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    this.ended = new Promise((resolve) => {
      this.#child.once("close", (code, signal) => {
        this.#running = false;
        resolve({ code, signal, stderr });
      });
    });
  }

  get pid(): number {
    return this.#child.pid ?? -1;
  }

  get running(): boolean {
    return this.#running;
  }

  get paused(): boolean {
    return this.#running && this.#paused;
  }

  /** Returns false if the process has exited. */
  pause(): boolean {
    this.#paused = this.#child.kill("SIGSTOP");
    return this.#paused;
  }

  resume(): void {
    if (this.#paused) this.#child.kill("SIGCONT");
    this.#paused = false;
  }

  kill(): Promise<Ended> {
    this.#child.kill("SIGKILL");
    return this.ended;
  }

  /** Sends SIGTERM, and then SIGKILL if the process is still running after `graceMs`. */
  async terminate(graceMs: number): Promise<Ended> {
    this.resume();
    this.#child.kill("SIGTERM");
    const limit = setTimeout(() => void this.kill(), graceMs);
    const ended = await this.ended;
    clearTimeout(limit);
    return ended;
  }
}

export function describeEnd(name: string, { code, signal, stderr }: Ended): string {
  return `${name} ended with ${code ?? signal}: ${stderr.trim()}`;
}
