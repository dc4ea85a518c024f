import { expect } from "chai";
import { Program, RAFTKV } from "../long-running/running.js";
import { PATIENTLY, patient, raftkv } from "./captured.js";

/** Runs a command line. Any text after " < " is its standard input. */
export async function run(line: string, env: Record<string, string>, cwd = "/") {
  const [words = "", input = ""] = line.split(" < ");
  const { code, err, out } = await raftkv([...words.split(" "), PATIENTLY], {
    env,
    cwd,
    input: Buffer.from(input),
  });
  return { code, err, out: out.toString() };
}

/** Runs commands that must succeed, and keeps their lines, so that a test can check that it has left none out. */
export class Tour {
  readonly #env: Record<string, string>;
  readonly #cwd: string;
  readonly #lines: string[] = [];

  constructor(env: Record<string, string>, cwd: string) {
    this.#env = env;
    this.#cwd = cwd;
  }

  /** Runs a line that may fail, and returns its result. */
  attempt(line: string) {
    this.#lines.push(line);
    return run(line, this.#env, this.#cwd);
  }

  async must(line: string, prints = /^/): Promise<string> {
    const { code, err, out } = await this.attempt(line);
    expect(code, `${line}: ${out}${err}`).to.equal(0);
    expect(out + err, line).to.match(prints);
    return out;
  }

  async mustEach(...lines: string[]): Promise<void> {
    for (const line of lines) await this.must(line);
  }

  /** Runs a command that does not end by itself, and kills it once it `prints`. */
  async runUntilPrinted(line: string, prints: RegExp): Promise<void> {
    this.#lines.push(line);
    const program = new Program([...RAFTKV, ...patient(line.split(" "))], this.#env);
    await program.printed(prints);
    await program.close();
  }

  hasRun(command: string): boolean {
    return this.#lines.some((line) => `${line} `.startsWith(`${command} `));
  }
}
