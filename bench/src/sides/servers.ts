import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { SideError } from "./side.js";

const STOP_LIMIT_MS = 10_000;
const POLL_MS = 20;
const WORDS_MAX = 400;

interface Server {
  readonly command: string;
  readonly args: readonly string[];
  child: ChildProcess;
}

/** A set of server processes, which are killed if this process exits. */
export class Servers {
  readonly #directory: string;
  readonly #servers = new Map<string, Server>();
  readonly #killAll = (): void => {
    for (const { child } of this.#servers.values()) child.kill("SIGKILL");
  };

  constructor(directory: string) {
    this.#directory = directory;
    process.once("exit", this.#killAll);
  }

  start(name: string, command: string, args: readonly string[]): void {
    const log = openSync(this.#logOf(name), "a");
    const child = spawn(command, args, { stdio: ["ignore", log, log] });
    closeSync(log);
    // `requireAlive` reports a failure to spawn.
    child.once("error", () => undefined);
    this.#servers.set(name, { command, args, child });
  }

  /** Waits for the old process to exit, and starts a new one with the same arguments. */
  async restart(name: string): Promise<void> {
    const { child, command, args } = this.#server(name);
    await hasGone(child);
    this.start(name, command, args);
  }

  async kill(name: string): Promise<void> {
    this.signal(name, "SIGKILL");
    await hasGone(this.#server(name).child);
  }

  pids(): Map<string, number> {
    return new Map([...this.#servers].map(([name, { child }]) => [name, child.pid ?? -1]));
  }

  signal(name: string, signal: NodeJS.Signals): void {
    this.#server(name).child.kill(signal);
  }

  /** @throws {SideError} a server has exited. The message includes the end of its log. */
  requireAlive(): void {
    for (const [name, { child }] of this.#servers) {
      if (child.pid !== undefined && child.exitCode === null && child.signalCode === null) continue;
      const log = readFileSync(this.#logOf(name), "utf8").slice(-WORDS_MAX).trim();
      throw new SideError(`${name} has ended: ${log}`);
    }
  }

  /** The data is discarded anyway, and etcd needs seconds for a clean stop of all its members. */
  async stop(): Promise<void> {
    this.#killAll();
    await Promise.all([...this.#servers.values()].map(({ child }) => hasGone(child)));
    process.off("exit", this.#killAll);
  }

  #server(name: string): Server {
    const server = this.#servers.get(name);
    if (server === undefined) throw new SideError(`there is no server ${name}`);
    return server;
  }

  #logOf(name: string): string {
    return join(this.#directory, `${name}.log`);
  }
}

/** Kills a process that does not exit in time. */
async function hasGone(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const timer = setTimeout(() => child.kill("SIGKILL"), STOP_LIMIT_MS);
  await new Promise((resolve) => child.once("exit", resolve));
  clearTimeout(timer);
}

/**
 * Polls until `isSo` returns true. A SideError from `isSo` is rethrown, and other errors count as "not yet".
 * @throws {SideError} the time limit has passed.
 */
export async function waitFor(
  what: string,
  isSo: () => Promise<boolean>,
  { limitMs, everyMs = POLL_MS, signal }: { limitMs: number; everyMs?: number; signal: AbortSignal },
): Promise<void> {
  const end = performance.now() + limitMs;
  for (let reason = ""; ; await delay(everyMs)) {
    signal.throwIfAborted();
    try {
      if (await isSo()) return;
    } catch (error) {
      if (error instanceof SideError) throw error;
      reason = `: ${(error as Error).message}`;
    }
    if (performance.now() > end) throw new SideError(`${what} takes more than ${limitMs} ms${reason}`);
  }
}
