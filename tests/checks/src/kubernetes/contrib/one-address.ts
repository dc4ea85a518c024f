// The client's side of the check: a single address that forwards connections, and a writer that uses only that address.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { Server } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";

const PAUSE_MS = 20;
const COUNTER = "counter";

export interface Backend {
  readonly host: string;
  readonly port: number;
}

/** Forwards each connection to the next of `backends()`, as a Service or a published port does. */
export async function forward(port: number, backends: () => readonly Backend[]): Promise<Server> {
  let turn = 0;
  const server = createServer({ noDelay: true }, (near) => {
    const all = backends();
    const backend = all[(turn += 1) % all.length];
    if (backend === undefined) return void near.resetAndDestroy();
    const far = connect({ ...backend, noDelay: true });
    near.on("error", () => far.destroy()).pipe(far);
    far.on("error", () => near.destroy()).pipe(near);
  });
  await once(server.listen(port, "::"), "listening");
  return server;
}

/** Puts one new key after another, and counts them in the cluster. Any failed request fails the check. */
export class Writer {
  readonly #running: Promise<void>;
  #written = 0;
  #longestMs = 0;
  #isStopping = false;
  #error: Error | null = null;

  constructor(client: Client) {
    this.#running = this.#write(client).catch((error: Error) => void (this.#error = error));
  }

  get summary(): string {
    return `${this.#written} puts and as many increments, the slowest pair in ${Math.round(this.#longestMs)} ms`;
  }

  /** Waits until a write that began after this call has been acknowledged. */
  async progress(): Promise<void> {
    const goal = this.#written + 2;
    await until("the client writes", () => this.#error !== null || this.#written >= goal);
    assert.ifError(this.#error);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
    assert.ifError(this.#error);
  }

  /** Checks that the cluster holds exactly the writes that were acknowledged. Call `stop` first. */
  async verify(client: Client): Promise<void> {
    const values: number[] = [];
    for await (const entry of client.range({ prefix: "written/" })) values.push(Number(entry.text()));
    const expected = Array.from({ length: this.#written }, (_, at) => at);
    assert.deepEqual(
      values.sort((a, b) => a - b),
      expected,
    );
    assert.equal((await client.get(COUNTER))?.text(), String(this.#written));
  }

  async #write(client: Client): Promise<void> {
    for (; !this.#isStopping; await delay(PAUSE_MS)) {
      const startMs = performance.now();
      await client.put(`written/${this.#written}`, String(this.#written));
      await client.increment(COUNTER);
      this.#written += 1;
      this.#longestMs = Math.max(this.#longestMs, performance.now() - startMs);
    }
  }
}
