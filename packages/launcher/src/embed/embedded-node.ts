import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { RaftKvError } from "@raftkv/client";
import type { Client, ConnectOptions, RequestOptions } from "@raftkv/client";
import { connectOnly } from "@raftkv/client/internal";
import { requireSupportedPlatform } from "@raftkv/node/internal/platform";
import { probeOk } from "../probe/probe.js";
import type { Tls } from "../probe/tls.js";
import type { Log } from "./node-process.js";
import { readOptions } from "./options.js";
import type { Plan } from "./options.js";
import { readOwnNode, whyForeign } from "./own-node.js";
import { Supervisor } from "./supervisor.js";
import type { EmbedLogger, EmbedOptions, EmbedState, EmbeddedNode } from "./types.js";

const PROBE_EVERY_MS = 100;
/** A node takes up to a second to find that no leader confirms a read. */
const PROBE_TIMEOUT_MS = 2_000;
/** How long `close()` waits for another worker's node to vote. The limit keeps it from hanging during an outage. */
const TAKEOVER_MS = 10_000;

/** Implements `embedNode`. `program` is the path of the `raftkv` command. */
export async function start(program: string, options: EmbedOptions): Promise<EmbeddedNode> {
  requireSupportedPlatform();
  const env = { ...process.env };
  const plan = readOptions(options, env);
  const { logger = standardError(plan.name), onState } = options;
  // The service's callbacks run in microtasks. If one throws, the exception is uncaught, and cannot leave the
  // supervisor half updated (J).
  const log: Log = (level, fields, message) => queueMicrotask(() => logger[level](fields, message));
  // The promise settles at the first change of state after "starting", and rejects only if that state is "failed".
  const supervisor = await new Promise<Supervisor>((resolve, reject) => {
    const reportState = (state: EmbedState): void => {
      const error = state === "failed" ? newSupervisor.failure : null;
      queueMicrotask(() => onState?.(state, error));
      if (error === null) resolve(newSupervisor);
      else reject(error);
    };
    const newSupervisor = new Supervisor({ program, plan, env, log, onState: reportState });
    newSupervisor.start();
  });
  return new Embedded(plan, supervisor);
}

function standardError(name: string): EmbedLogger {
  const write = (_fields: object, message: string): void => console.error(`raftkv ${name}: ${message}`);
  return { debug: () => undefined, info: () => undefined, warn: write, error: write };
}

class Embedded implements EmbeddedNode {
  readonly #plan: Plan;
  readonly #supervisor: Supervisor;
  readonly #clients = new Set<Client>();
  /** Null until `close()` is first called. */
  #closing: Promise<void> | null = null;

  constructor(plan: Plan, supervisor: Supervisor) {
    this.#plan = plan;
    this.#supervisor = supervisor;
  }

  get state(): EmbedState {
    return this.#supervisor.state;
  }

  async client(options: Omit<ConnectOptions, "endpoints"> = {}): Promise<Client> {
    this.#requireOpen();
    const { endpoints, tls } = this.#plan;
    const tlsOption = tls === null || options.clientDir ? {} : { tls: () => readTls(tls) };
    const client = await connectOnly(
      { ...tlsOption, ...options, endpoints },
      (welcome) => whyForeign(this.#plan, this.#isUp, welcome),
      { isMember: options.tls === undefined && !options.clientDir },
    );
    const close = client.close.bind(client);
    // A service that opens and closes many clients must not accumulate them here.
    client.close = () => close().finally(() => this.#clients.delete(client));
    this.#clients.add(client);
    // `close()` may have been called while the client was connecting, and has then missed it.
    if (this.#closing !== null) await client.close();
    this.#requireOpen();
    return client;
  }

  async ready({ signal, timeoutMs = Infinity }: RequestOptions = {}): Promise<void> {
    if (!(timeoutMs > 0))
      throw new RaftKvError("INVALID_ARGUMENT", `timeoutMs is ${timeoutMs}, but must be above 0`);
    const deadlineMs = performance.now() + timeoutMs;
    const capAtDeadline = (ms: number): number =>
      Math.max(1, Math.ceil(Math.min(ms, deadlineMs - performance.now())));
    let lastReason: string | null = null;
    for (;;) {
      signal?.throwIfAborted();
      this.#requireOpen();
      if (this.#supervisor.failure !== null) throw this.#supervisor.failure;
      if (lastReason !== null && performance.now() >= deadlineMs)
        throw new RaftKvError(
          "TIMEOUT",
          `${this.#plan.name} is not ready after ${timeoutMs} ms: ${lastReason}`,
        );
      const obstacle = await this.#whyNotReady(capAtDeadline(PROBE_TIMEOUT_MS));
      if (obstacle === null) return;
      // A probe that the deadline has cut short says less than the one before it.
      if (lastReason === null || performance.now() < deadlineMs - 1) lastReason = obstacle;
      await sleep(capAtDeadline(PROBE_EVERY_MS));
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Returns null if the node is ready. It asks over HTTP, because the node may be the child of another process. */
  async #whyNotReady(timeoutMs: number): Promise<string | null> {
    const { endpoints, name, tls } = this.#plan;
    const { lastEnding } = this.#supervisor;
    if (!this.#isUp) return `it is ${this.state}${lastEnding === null ? "" : `, because ${lastEnding}`}`;
    if (readOwnNode(this.#plan)?.name !== name) return "its node has not started yet";
    try {
      const answer = await probeOk(endpoints[0], "/voting", { timeoutMs, tls: tls && readTls(tls) });
      return answer.ok ? null : answer.reason;
    } catch (error) {
      // The certificate and its key do not match for a moment while they are renewed.
      return (error as Error).message;
    }
  }

  /** In any other state, a server that answers at the address is not this node. */
  get #isUp(): boolean {
    return this.state === "running" || this.state === "standby";
  }

  #requireOpen(): void {
    if (this.#closing !== null) throw new RaftKvError("CLOSED", "the embedded node is closed");
  }

  async #close(): Promise<void> {
    this.#supervisor.retire();
    await Promise.allSettled([...this.#clients].map((client) => client.close()));
    await this.#supervisor.close(() => this.#awaitTakeover());
  }

  /**
   * Waits until the node of another worker process votes. A rolling deployment moves on to the next member once the old
   * worker has closed, so closing earlier could leave two members down (C14).
   */
  async #awaitTakeover(): Promise<void> {
    const deadlineMs = performance.now() + TAKEOVER_MS;
    while (this.#supervisor.workers.hasOthers && performance.now() < deadlineMs) {
      if ((await this.#whyNotReady(PROBE_TIMEOUT_MS)) === null) return;
      await sleep(PROBE_EVERY_MS);
    }
  }
}

/** The files are read for each connection, so that renewed certificates take effect. */
function readTls({ caFile, certFile, keyFile }: NonNullable<Plan["tls"]>): Tls {
  return { ca: readFileSync(caFile), cert: readFileSync(certFile), key: readFileSync(keyFile) };
}
