// Runs the shell commands that call a running service: that of --load, and that of --check-each. No fault is aimed at
// them, and only the last lines of their output are kept.
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "@raftkv/base/command";
import { Child, waitUntil } from "@raftkv/launcher";
import { FileTap } from "../output/file-tap.js";
import { CANNOT_RUN, GRACE_MS } from "./supervisor.js";
import { keepLast } from "../report/timeline.js";

/** The load and --check-each are tried again and again, and each must pass within this time. */
export const CHECK_LIMIT_MS = 60_000;
const CHECK_PAUSE_MS = 1_000;
/** The load's current run may end by itself within this time, so that it can note the answer to its request. */
const LAST_RUN_MS = 1_000;
/** The first fault waits no longer for the end of a run. After a fault, only a run of a whole minute counts as endless. */
const FIRST_RUN_MS = 15_000;
/**
 * A shell repeats the load, since a `Child` for each `curl` would start a guard process each time. `$0` is the load's
 * command, and `$1` is the start of the paths of these files:
 * - `$1.on` is made by us, and the loop ends when we remove it.
 * - `$1.run` is made as a run begins, and becomes `$1.passed` if that exits with 0. Both have its start as their time.
 * - `$1.failed` holds the exit code of the latest run that has failed.
 */
const LOOP = `while [ -e "$1.on" ]; do
  : >"$1.run"
  if /bin/sh -c "$0"; then mv -f "$1.run" "$1.passed"; else echo $? >"$1.failed"; fi; sleep 0.1
done </dev/null`;

export class Callers {
  /** The last lines that the load has printed, and those of the latest check. */
  readonly output: Record<"load" | "check", string[]> = { load: [], check: [] };
  readonly #context: Context;
  readonly #directory: string;
  /** The running shells, each with the promise of its exit code. */
  readonly #running = new Map<Child, Promise<number>>();
  #load: Child | null = null;
  /** Whether the load has passed before the first fault. It is null until then. */
  #isQuick: boolean | null = null;

  constructor(context: Context, directory: string) {
    this.#context = context;
    this.#directory = directory;
  }

  get pids(): number[] {
    return [...this.#running.keys()].flatMap((child) => child.pids);
  }

  startLoad(command: string): void {
    const path = join(this.#directory, "load");
    writeFileSync(`${path}.on`, "");
    this.#load = this.#start([LOOP, command, path], this.output.load);
  }

  /**
   * Waits until a run of the load that begins from now on has succeeded, the load proves endless, or `over` fires, and
   * then returns null. After a minute it returns how the load has failed. A slow load gets two, to finish its run first.
   */
  async awaitLoad(over: AbortSignal): Promise<string | null> {
    const [load, isQuick] = [this.#load, this.#isQuick];
    if (load === null) return null;
    const path = join(this.#directory, "load");
    const timeOf = (name: string) => statSync(`${path}.${name}`, { throwIfNoEntry: false })?.mtimeMs ?? NaN;
    const sinceMs = Date.now();
    const hasPassed = (): boolean => timeOf("passed") > sinceMs;
    // Once a run has succeeded within the limit, one that does not end has hung. The file's renaming has set its ctime.
    const passed = statSync(`${path}.passed`, { throwIfNoEntry: false });
    const mustEnd =
      isQuick === true || (passed !== undefined && passed.ctimeMs - passed.mtimeMs < CHECK_LIMIT_MS);
    const endlessMs = isQuick === null ? FIRST_RUN_MS : mustEnd ? Infinity : CHECK_LIMIT_MS;
    const isEndless = (): boolean => this.#running.has(load) && Date.now() - timeOf("run") > endlessMs;
    const works = await waitUntil(() => hasPassed() || isEndless() || over.aborted, {
      limitMs: isQuick === false ? 2 * CHECK_LIMIT_MS : CHECK_LIMIT_MS,
    });
    this.#isQuick ??= hasPassed();
    if (works) return null;
    const hasFailed = timeOf("failed") > sinceMs;
    await this.stopLoad();
    return hasFailed ? `last exited with ${readFileSync(`${path}.failed`, "utf8").trim()}` : "hung";
  }

  async stopLoad(): Promise<void> {
    const load = this.#load;
    if (load === null) return;
    this.#load = null;
    rmSync(join(this.#directory, "load.on"));
    await waitUntil(() => !this.#running.has(load), { limitMs: LAST_RUN_MS });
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
