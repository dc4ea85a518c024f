// Runs the shell commands that call a running service: that of --load, and that of --check-each. No fault is aimed at
// them, and only the last lines of their output are kept.
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Context } from "@raftkv/base/command";
import { Child, waitUntil } from "@raftkv/launcher";
import { Tap } from "../output/tap.js";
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
 * A shell repeats the load `$0` while the file `$1` exists, since a `Child` for each `curl` would start a guard process
 * each time. It prints an empty line as a run begins, and the run's exit code as it ends.
 */
const LOOP = `while [ -e "$1" ]; do echo; /bin/sh -c "$0" >&2; echo $?; sleep 0.1; done </dev/null`;

interface LoadRun {
  readonly beganMs: number;
  /** It is null until the run has ended. */
  code: string | null;
}

export class Callers {
  /** The last lines that the load has printed, and those of the latest check. */
  readonly output: Record<"load" | "check", string[]> = { load: [], check: [] };
  readonly #context: Context;
  readonly #directory: string;
  /** The running shells, each with the promise of its exit code. */
  readonly #running = new Map<Child, Promise<number>>();
  #load: Child | null = null;
  /** The runs of the load, without those before the latest `awaitLoad` that had ended by then. */
  #runs: LoadRun[] = [];
  /** Whether a run has succeeded within the limit. One that does not end has then hung, and is not endless. */
  #endsInTime = false;
  /** Whether the first fault came before any run had ended. */
  #isSlow = false;

  constructor(context: Context, directory: string) {
    this.#context = context;
    this.#directory = directory;
  }

  get pids(): number[] {
    return [...this.#running.keys()].flatMap((child) => child.pids);
  }

  startLoad(command: string): void {
    const path = join(this.#directory, "load.on");
    writeFileSync(path, "");
    this.#load = this.#start([LOOP, command, path], this.output.load, (line) => this.#noteRun(line));
  }

  #noteRun(line: string): void {
    const run = this.#runs.at(-1);
    if (line === "" || run === undefined)
      return void this.#runs.push({ beganMs: performance.now(), code: null });
    run.code = line;
    this.#endsInTime ||= line === "0" && performance.now() - run.beganMs < CHECK_LIMIT_MS;
  }

  /**
   * Waits until a run of the load that begins from now on has succeeded, the load proves endless, or `over` fires, and
   * then returns null. After a minute it returns how the load has failed. A slow load gets two, to finish its run first.
   */
  async awaitLoad(isFirst: boolean, over: AbortSignal): Promise<string | null> {
    const load = this.#load;
    if (load === null) return null;
    const sinceMs = performance.now();
    const runs = (this.#runs = this.#runs.slice(-1).filter(({ code }) => code === null));
    const hasPassed = (): boolean => runs.some(({ beganMs, code }) => beganMs >= sinceMs && code === "0");
    const endlessMs = isFirst ? FIRST_RUN_MS : this.#endsInTime ? Infinity : CHECK_LIMIT_MS;
    const isEndless = (): boolean =>
      this.#running.has(load) && performance.now() - (runs.at(-1)?.beganMs ?? NaN) > endlessMs;
    const limitMs = this.#isSlow ? 2 * CHECK_LIMIT_MS : CHECK_LIMIT_MS;
    const works = await waitUntil(() => hasPassed() || isEndless() || over.aborted, { limitMs });
    if (isFirst) this.#isSlow = !hasPassed();
    if (works) return null;
    const failed = runs.findLast(({ code }) => code !== null && code !== "0");
    await this.stopLoad();
    return failed === undefined ? "hung" : `last exited with ${failed.code}`;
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

  /** Starts `sh -c`, and keeps the last lines of its output in `lines`, except for those that `onOutput` takes. */
  #start(script: readonly string[], lines: string[], onOutput?: (line: string) => void): Child {
    const err = new Tap(this.#directory, (line) => keepLast(lines, line));
    const out = onOutput === undefined ? err : new Tap(this.#directory, onOutput);
    const options = {
      graceMs: GRACE_MS,
      endsWithCommand: true,
      hasDaemons: true,
      output: [out.fd, err.fd] as const,
    };
    const child = new Child(["/bin/sh", "-c", ...script], this.#context, options);
    const finish = () => Promise.all([...new Set([out, err])].map((tap) => tap.finish()));
    const run = async (): Promise<number> => {
      try {
        return await child.run();
      } finally {
        await finish();
        this.#running.delete(child);
      }
    };
    const ended = run();
    this.#running.set(child, ended);
    return child;
  }
}
