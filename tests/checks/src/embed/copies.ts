import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { atExit, closeWithTest, httpGet, temporaryDirectory, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import type { NodeStatus } from "@raftkv/node";

const EXAMPLE = fileURLToPath(new URL("../../../../examples/dist/web-service.js", import.meta.url));
const BLOCK = new URL("block.js", import.meta.url).href;

type Variables = Readonly<Record<string, string>>;

/** One copy of examples/src/web-service.ts. */
export class Copy {
  readonly name: string;
  /** The address of the web service, and the client address of its node. */
  readonly web: string;
  readonly endpoint: string;
  /** The output of all runs of the copy. */
  output = "";
  service: ChildProcess | null = null;
  readonly #env: Variables;

  constructor(name: string, endpoint: string, env: Variables) {
    this.name = name;
    this.web = `127.0.0.1:${env["PORT"]}`;
    this.endpoint = endpoint;
    this.#env = env;
  }

  start(): void {
    this.service = spawn(process.execPath, ["--import", BLOCK, EXAMPLE, this.name], {
      env: { ...process.env, NODE_EXTRA_CA_CERTS: "", ...this.#env },
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const stream of [this.service.stdout, this.service.stderr])
      stream?.setEncoding("utf8").on("data", (text: string) => (this.output += text));
  }

  async ready(): Promise<void> {
    await until(`${this.name} is ready`, async () => {
      const { body, ok } = await httpGet(this.web, "/ready");
      if (!ok) throw new Error(body);
      return true;
    });
  }

  async status(): Promise<NodeStatus> {
    return JSON.parse((await httpGet(this.endpoint, "/v1/status")).body) as NodeStatus;
  }

  /** Returns the pids of the service and of all its descendants, which inherit its DATA_DIR. */
  pids(): number[] {
    const mark = `DATA_DIR=${this.#env["DATA_DIR"]}\0`;
    return readdirSync("/proc").flatMap((pid) => {
      try {
        return /^\d+$/.test(pid) && readFileSync(`/proc/${pid}/environ`).includes(mark) ? Number(pid) : [];
      } catch {
        return [];
      }
    });
  }

  /** Signals the service and its node, as if something had happened to their machine. */
  signalAll(signal: NodeJS.Signals): void {
    for (const pid of this.pids()) {
      try {
        process.kill(pid, signal);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
      }
    }
  }

  async gone(): Promise<void> {
    await until(`no process of ${this.name} is left`, () => this.pids().length === 0);
  }
}

/** Returns copies that are not started yet. They are killed with the test or the program. */
export async function planCopies(names: readonly string[], env: Variables): Promise<Copy[]> {
  const directory = temporaryDirectory({ disk: true });
  const ports = [...(await freePorts(3 * names.length))];
  const address = (): string => `127.0.0.1:${ports.pop()}`;
  const members = names.map((name) => [name, { peer: address(), client: address() }] as const);
  const shared = { ...env, MEMBERS: JSON.stringify(Object.fromEntries(members)) };
  const copies = members.map(
    ([name, { client }]) =>
      new Copy(name, client, { ...shared, PORT: String(ports.pop()), DATA_DIR: join(directory, name) }),
  );
  const close = (): void => {
    cancel();
    for (const copy of copies) copy.signalAll("SIGKILL");
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  };
  const cancel = atExit(close);
  closeWithTest({ close });
  return copies;
}
