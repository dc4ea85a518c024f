import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "@raftkv/kit";
import { processRow } from "@raftkv/launcher";

export function isRunning(pid: number): boolean {
  return (processRow(pid)?.state ?? "ended") !== "ended";
}

/** A process that runs `raftkv lock`, in a folder and a session of its own: it has no terminal, wherever the tests run. */
export class LockRun {
  readonly child: ChildProcess;
  readonly dir: string;
  output = "";
  readonly #seen = new Map<number, string | null | undefined>();

  /** @param files are written into its folder first. */
  constructor(
    [program = "", ...args]: readonly string[],
    where: { readonly below: string; readonly endpoint: string },
    files: Readonly<Record<string, string>>,
  ) {
    this.dir = mkdtempSync(join(where.below, "run-"));
    for (const [name, text] of Object.entries(files)) writeFileSync(join(this.dir, name), text);
    const own = { NODE_EXTRA_CA_CERTS: "", RAFTKV_ENDPOINTS: where.endpoint, SHELL: "/bin/sh", _: "" };
    this.child = spawn(program, args, { cwd: this.dir, env: { ...process.env, ...own }, detached: true });
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.setEncoding("utf8").on("data", (text: string) => (this.output += text));
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    await until(what, holds).catch((error: unknown) => {
      throw new Error(`${(error as Error).message}\n${this.output}`);
    });
  }

  printed(pattern: RegExp): Promise<void> {
    return this.until(`it prints ${pattern}`, () => pattern.test(this.output));
  }

  /** Waits for a line `NAME=123`, and returns that pid. The process is killed at the end of the test. */
  async pid(name: string): Promise<number> {
    const pattern = new RegExp(`${name}=(\\d+)\\s`);
    await this.printed(pattern);
    const pid = Number(pattern.exec(this.output)?.[1]);
    this.#seen.set(pid, processRow(pid)?.started);
    return pid;
  }

  /** The exit code, or the signal. */
  async ended(): Promise<number | string | null> {
    await this.until("it ends", () => (this.child.exitCode ?? this.child.signalCode) !== null);
    return this.child.exitCode ?? this.child.signalCode;
  }

  async close(): Promise<void> {
    for (const [pid, started] of this.#seen)
      if (isRunning(pid) && processRow(pid)?.started === started) process.kill(pid, "SIGKILL");
    this.child.kill("SIGKILL");
    await this.ended();
    for (const stream of this.child.stdio) stream?.destroy();
  }
}
