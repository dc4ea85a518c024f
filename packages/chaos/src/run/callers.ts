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

export class Callers {
  /** The last lines that the load has printed, and those of the latest check. */
  readonly output: Record<"load" | "check", string[]> = { load: [], check: [] };
  readonly #context: Context;
  readonly #directory: string;
  /** The running shells, each with the promise of its exit code. */
  readonly #running = new Map<Child, Promise<number>>();
  #load: Child | null = null;
  /** When the load's current run began, or Infinity between two runs. */
  #runBeganMs = Infinity;
  /** When the latest run that succeeded began. */
  #successBeganMs = -Infinity;
  /** How the load has failed since the latest wait for it began. */
  #failure = "hung";
  /** A run that lasts longer is endless. Once one has succeeded within the limit, none is: it has hung. */
  #endlessMs = CHECK_LIMIT_MS;
  /** How long to wait for a success. */
  #limitMs = CHECK_LIMIT_MS;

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
    this.#load = this.#start([LOOP, command, path], this.output.load, (line) =>
      line === "" ? this.#runBegan() : this.#runEnded(line),
    );
  }

  #runBegan(): void {
    this.#runBeganMs = performance.now();
  }

  #runEnded(code: string): void {
    if (code === "0") {
      this.#successBeganMs = this.#runBeganMs;
      if (performance.now() - this.#runBeganMs < CHECK_LIMIT_MS) this.#endlessMs = Infinity;
    } else this.#failure = `last exited with ${code}`;
    this.#runBeganMs = Infinity;
  }

  /** Like `awaitLoad`, before the first fault. A load that is too slow for it gets two minutes from then on. */
  async awaitFirstLoad(over: AbortSignal): Promise<string | null> {
    const sinceMs = performance.now();
    const failure = await this.awaitLoad(over, FIRST_RUN_MS);
    // Such a load must first finish the run that a fault has met.
    this.#limitMs = this.#successBeganMs >= sinceMs ? CHECK_LIMIT_MS : 2 * CHECK_LIMIT_MS;
    return failure;
  }

  /**
   * Waits until a run of the load that begins from now on has succeeded, one has lasted `endlessMs`, or `over` fires,
   * and then returns null. After a minute it stops the load, and returns how that has failed.
   */
  async awaitLoad(over: AbortSignal, endlessMs = this.#endlessMs): Promise<string | null> {
    const load = this.#load;
    if (load === null) return null;
    const sinceMs = performance.now();
    this.#failure = "hung";
    const isEndless = (): boolean =>
      this.#running.has(load) && performance.now() - this.#runBeganMs > endlessMs;
    const isOver = (): boolean => this.#successBeganMs >= sinceMs || isEndless() || over.aborted;
    if (await waitUntil(isOver, { limitMs: this.#limitMs })) return null;
    // Stopping the load ends its run, which must not count as the failure.
    const failure = this.#failure;
    await this.stopLoad();
    return failure;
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
