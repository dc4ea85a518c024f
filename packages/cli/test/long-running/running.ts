import { spawn } from "node:child_process";
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { PassThrough } from "node:stream";
import { fileURLToPath } from "node:url";
import { closeWithTest, until } from "@raftkv/kit";
import { runCommandLine } from "../../dist/command-line.js";

/** The words that run the command. These processes do too little to gain by optimizing. */
export const RAFTKV = [
  process.execPath,
  "--no-opt",
  fileURLToPath(new URL("../../bin/raftkv.cjs", import.meta.url)),
];

/** A command that runs concurrently with the test. */
abstract class Running {
  /** All output so far, from stdout and stderr. */
  said = "";
  /** Its exit code or the signal that ended it, and null while it runs. */
  end: number | string | null = null;

  async printed(pattern: RegExp): Promise<void> {
    await until(`it prints ${pattern}`, () => pattern.test(this.said) || this.end !== null).catch(() => null);
    if (!pattern.test(this.said))
      throw new Error(`it did not print ${pattern}, and its end is ${this.end}: ${this.said.slice(-2_000)}`);
  }

  async ended(): Promise<number | string | null> {
    await until("it ends", () => this.end !== null);
    return this.end;
  }

  protected readonly hear = (data: Buffer): void => void (this.said += String(data));
}

/** A program in a process group of its own, which is killed after the test. */
export class Program extends Running {
  readonly child: ChildProcessWithoutNullStreams;

  constructor([program = "", ...args]: readonly string[], env: Readonly<Record<string, string>>) {
    super();
    this.child = spawn(program, args, {
      env: { ...process.env, NODE_EXTRA_CA_CERTS: "", ...env },
      detached: true,
    });
    for (const output of [this.child.stdout, this.child.stderr]) output.on("data", this.hear);
    this.child.stdin.on("error", () => undefined);
    this.child.once("close", (code, signal) => (this.end = signal ?? code));
    closeWithTest(this);
  }

  async close(): Promise<void> {
    if (this.end === null) process.kill(-(this.child.pid as number), "SIGKILL");
    await this.ended();
  }
}

/** A command line in this process, whose input stays open until the test ends it. */
export class Command extends Running {
  readonly input = new PassThrough();

  constructor(line: string, env: Readonly<Record<string, string>>) {
    super();
    const out = new PassThrough().on("data", this.hear);
    const context = { input: this.input, out, err: out, env, cwd: "/", commandName: null };
    void runCommandLine(line.split(" "), context).then((code) => setImmediate(() => (this.end = code)));
  }
}
