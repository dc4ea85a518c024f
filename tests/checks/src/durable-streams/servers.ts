import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { atExit, until } from "@raftkv/kit";
import { RAFTKV } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";

/** A Node.js program that prints its URL once it listens. It can be killed and started again. */
export class Server {
  url = "";
  readonly #args: readonly string[];
  #child: ChildProcess | null = null;

  constructor(args: readonly string[]) {
    this.#args = args;
  }

  async start(): Promise<this> {
    const child = spawn(process.execPath, this.#args, { stdio: ["ignore", "pipe", "inherit"] });
    child.once(
      "exit",
      atExit(() => child.kill("SIGKILL")),
    );
    this.#child = child;
    let printed = "";
    child.stdout.on("data", (data) => (printed += String(data)));
    this.url = await until(
      "the server listens",
      () => /http:\/\/127\.0\.0\.1:\d+/.exec(printed)?.[0] ?? null,
    );
    return this;
  }

  async kill(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    if (this.#child?.kill(signal) === true) await once(this.#child, "exit");
  }
}

/** Starts `count` processes of `raftkv stream serve`, which share their streams. */
export async function startHandlers(
  endpoints: readonly string[],
  namespace: string,
  count: number,
): Promise<Server[]> {
  const command = [RAFTKV, "stream", "serve", "--endpoints", endpoints.join(","), "--namespace", namespace];
  const ports = await freePorts(count);
  return Promise.all(ports.map((port) => new Server([...command, "--listen", `127.0.0.1:${port}`]).start()));
}
