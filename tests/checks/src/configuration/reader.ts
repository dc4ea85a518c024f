// Plays somebody who types the blocks of docs/configuration.md and docs/curl.md. Only the ports differ.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, symlinkSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { closeWithTest, temporaryDirectory, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { expect } from "chai";

const inRepository = (path: string): string => fileURLToPath(new URL(`../../../../${path}`, import.meta.url));
export const BIN = inRepository("packages/cli/bin/raftkv.cjs");
const PAGES = ["docs/configuration.md", "docs/curl.md"];
const GUIDE = PAGES.map((page) => readFileSync(inRepository(page), "utf8")).join("\n");
export const SHELL_BLOCKS = [...GUIDE.matchAll(/```sh\n(.*?)```/gs)].map(([, block = ""]) => block);

function blockWith(words: string): string {
  const block = SHELL_BLOCKS.find((text) => text.includes(words));
  if (block === undefined) throw new Error(`no block of the guide has "${words}"`);
  return block;
}

/** A script and its background jobs, in a process group that ends with the test. */
class Script {
  output = "";
  readonly ended: Promise<unknown[]>;
  readonly #pid: number;
  #hasEnded = false;

  constructor(text: string, cwd: string, env: NodeJS.ProcessEnv) {
    const child = spawn("bash", ["-ec", `${text}\nwait`], {
      cwd,
      env,
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (this.output += data));
    this.#pid = child.pid as number;
    this.ended = once(child, "close").finally(() => (this.#hasEnded = true));
    closeWithTest(this);
  }

  async prints(pattern: RegExp): Promise<void> {
    await until(`it prints ${pattern}`, () => pattern.test(this.output)).catch(() =>
      expect(this.output).to.match(pattern),
    );
  }

  async close(): Promise<void> {
    if (!this.#hasEnded) process.kill(-this.#pid, "SIGTERM");
    await this.ended;
  }
}

export class Reader {
  readonly cwd = temporaryDirectory({ disk: true });
  readonly #env: NodeJS.ProcessEnv;
  readonly #ports: ReadonlyMap<string, string>;

  private constructor(endpoints: readonly string[], free: readonly number[]) {
    symlinkSync(BIN, join(this.cwd, "raftkv"));
    const PATH = [this.cwd, dirname(process.execPath), process.env["PATH"]].join(delimiter);
    const { npm_config_user_agent: _, ...outside } = process.env;
    this.#env = { ...outside, PATH, RAFTKV_ENDPOINTS: endpoints.join(), no_proxy: "*" };
    this.#ports = new Map([
      ...endpoints.map((endpoint, at) => [`740${at + 1}`, endpoint.replace(/.*:/, "")] as const),
      ...free.map((port, at) => [`808${at}`, `${port}`] as const),
    ]);
  }

  static async of({ endpoints }: { readonly endpoints: readonly string[] }): Promise<Reader> {
    return new Reader(endpoints, await freePorts(4));
  }

  /** Replaces the guide's ports with the test's. */
  local(text: string): string {
    return text.replaceAll(/\b(?:740|808)\d\b/g, (port) => this.#ports.get(port) ?? port);
  }

  startsScript(text: string): Script {
    return new Script(this.local(text), this.cwd, this.#env);
  }

  /** Starts the first block that has these words. */
  starts(words: string): Script {
    return this.startsScript(blockWith(words));
  }

  /** Runs a script to its end, expects success, and returns its output. */
  async runs(text: string): Promise<string> {
    const script = this.startsScript(text);
    const [code] = await script.ended;
    expect(code, script.output).to.equal(0);
    return script.output;
  }

  types(words: string): Promise<string> {
    return this.runs(blockWith(words));
  }
}
