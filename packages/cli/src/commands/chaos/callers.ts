// Runs the shell commands that call a running service: that of --load, and that of --check-each. No fault is aimed at
// them, and only the last lines of their output are kept.
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "../../base/context.js";
import { Child } from "../../child/child.js";
import { waitUntil } from "../../cluster-dir/wait.js";
import { FileTap } from "./file-tap.js";
import { CANNOT_RUN, GRACE_MS, UP_MS } from "./supervisor.js";
import { keepLast } from "./timeline.js";

/** The command of --check-each is tried again and again, and must pass within this time. */
export const CHECK_LIMIT_MS = 60_000;
const CHECK_PAUSE_MS = 1_000;
/** The load's current run may end by itself within this time, so that it can note the answer to its request. */
const LAST_RUN_MS = 1_000;
/**
 * A shell repeats the load, since a `Child` for each `curl` would start a guard process each time. `$0` is the load's
 * command, and `$1` is the start of the paths of three files:
 * - `$1.on` is made by us, and the loop ends when we remove it.
 * - `$1.passed` exists once any run has exited with 0.
 * - `$1.failed` holds the exit code of the latest run that has failed.
 */
const LOOP = `while [ -e "$1.on" ]; do
  if /bin/sh -c "$0"; then : >"$1.passed"; else echo $? >"$1.failed"; fi; sleep 0.1
done </dev/null`;

export class Callers {
  /** The last lines that the load has printed, and those of the latest check. */
  readonly output: Record<"load" | "check", string[]> = { load: [], check: [] };
  readonly #context: Context;
  readonly #directory: string;
  /** The running shells, each with the promise of its exit code. */
  readonly #running = new Map<Child, Promise<number>>();
  #load: Child | null = null;
  #hasLoadWorked = false;
  #loadFailure: string | null = null;

  constructor(context: Context, directory: string) {
    this.#context = context;
    this.#directory = directory;
  }

  get pids(): number[] {
    return [...this.#running.keys()].flatMap((child) => child.pids);
  }

  /** Says how the load has failed from start to end, or is null if it has not. */
  get loadFailure(): string | null {
    return this.#hasLoadWorked ? null : this.#loadFailure;
  }

  startLoad(command: string): void {
    const path = join(this.#directory, "load");
    rmSync(`${path}.failed`, { force: true });
    writeFileSync(`${path}.on`, "");
    this.#load = this.#start([LOOP, command, path], this.output.load);
  }

  async stopLoad(): Promise<void> {
    const load = this.#load;
    if (load === null) return;
    this.#load = null;
    const path = join(this.#directory, "load");
    const startedMs = statSync(`${path}.on`).mtimeMs;
    rmSync(`${path}.on`);
    const hasEnded = await waitUntil(() => !this.#running.has(load), { limitMs: LAST_RUN_MS });
    const failed = statSync(`${path}.failed`, { throwIfNoEntry: false });
    // A load that never ends by itself has worked if it has stayed up as long as a service must.
    const hasStayedUp = !hasEnded && Date.now() - (failed?.mtimeMs ?? startedMs) > UP_MS;
    this.#hasLoadWorked ||= hasStayedUp || existsSync(`${path}.passed`);
    if (failed) this.#loadFailure = `it last exited with ${readFileSync(`${path}.failed`, "utf8").trim()}`;
    load.terminate();
    await this.#running.get(load);
  }

  /**
   * Repeats a check until it passes or `over` fires, and then returns null. After a minute it returns how the check
   * has failed. `tryMs` limits each try. @throws {Error} if the check cannot run.
   */
  async check(command: string, tryMs: number, over: AbortSignal): Promise<string | null> {
    const endMs = performance.now() + CHECK_LIMIT_MS;
    while (!over.aborted) {
      this.output.check = [];
      const child = this.#start([`exec </dev/null; ${command}`], this.output.check);
      const ended = this.#running.get(child);
      const hasEnded = await waitUntil(() => !this.#running.has(child) || over.aborted, { limitMs: tryMs });
      child.terminate();
      const code = (await ended) ?? 0;
      if (over.aborted || (hasEnded && code === 0)) break;
      if (CANNOT_RUN.includes(code)) throw new Error(`the check cannot be run: it exited with ${code}`);
      if (performance.now() >= endMs) return hasEnded ? `last exited with ${code}` : "hung";
      await waitUntil(() => over.aborted, { limitMs: CHECK_PAUSE_MS });
    }
    this.output.check = [];
    return null;
  }

  async close(): Promise<void> {
    for (const child of this.#running.keys()) child.terminate();
    await Promise.all(this.#running.values());
  }

  /** Starts `sh -c` with these arguments, and keeps the last lines of its output in `lines`. */
  #start(script: readonly string[], lines: string[]): Child {
    const tap = new FileTap(this.#directory, (line) => keepLast(lines, line));
    const options = {
      graceMs: GRACE_MS,
      endsWithCommand: true,
      hasDaemons: true,
      output: [tap.fd, tap.fd] as const,
    };
    const child = new Child(["/bin/sh", "-c", ...script], this.#context, options);
    const ended = child.run().finally(() => {
      tap.finish();
      this.#running.delete(child);
    });
    this.#running.set(child, ended);
    return child;
  }
}
