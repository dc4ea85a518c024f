import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "@raftkv/node";
import { NEW_CLUSTER_VARIABLE } from "@raftkv/node/internal/light";
import { describeEnding, probeStatus, startProcess, waitUntil, writeCluster } from "@raftkv/launcher";
import type { Caller, NodeProcess } from "@raftkv/launcher";
import type { Target } from "../faults/nemesis.js";
import { Network } from "./network.js";
import type { Place } from "./network.js";
import type { ProgramLinks } from "./program-links.js";

/** A cluster gets this long to start, and to recover from a fault. */
export const RECOVERY_MS = 60_000;

/**
 * Node processes in a temporary directory, which reach each other through proxies. They are started like embedded
 * nodes, so they stop however this process dies.
 */
export class ScratchCluster implements Target {
  readonly dir = mkdtempSync(join(tmpdir(), "raftkv-chaos-"));
  // An unknown caller at a proxy's port, such as a port scanner, is ignored, since it says nothing about the cluster.
  readonly network = new Network(() => undefined);
  readonly names: readonly string[];
  /** Whether the directory outlives this process. */
  isKept = false;
  readonly #caller: Caller;
  readonly #places = new Map<string, Place>();
  readonly #running = new Map<string, NodeProcess>();
  readonly #wakers = new Map<string, ChildProcess>();
  readonly #created = new Set<string>();
  readonly #onExit: (what: string, blame?: null) => void;
  #links: ProgramLinks | null = null;
  #isClosed = false;

  /** @param onExit is called when a node ends that was not killed, and with a `blame` of null if its proxy fails. */
  constructor(count: number, caller: Caller, onExit: (what: string, blame?: null) => void) {
    this.names = Array.from({ length: count }, (_, at) => `n${at + 1}`);
    this.#caller = caller;
    this.#onExit = onExit;
    // An uncaught exception ends the command without a call of `close`.
    process.once("exit", this.#discard);
  }

  get endpoints(): string[] {
    return [...this.#places.values()].map(({ client }) => client);
  }

  /** @param links is null if there is no program. */
  async open(links: ProgramLinks | null): Promise<void> {
    this.#links = links;
    for (const name of this.names) {
      const [client, peer, proxy = 0] = await freePorts(3);
      const place = { client: `127.0.0.1:${client}`, peer: `127.0.0.1:${peer}` };
      this.#places.set(name, place);
      await this.network.add(name, place, null);
      links?.add(name, place.client, proxy);
    }
    for (const name of this.names) this.start(name);
  }

  start(name: string): void {
    if (this.#isClosed || this.#running.has(name)) return;
    const variables = {
      RAFTKV_NAME: name,
      RAFTKV_LISTEN_CLIENT: this.#places.get(name)?.client,
      RAFTKV_LISTEN_PEER: this.#places.get(name)?.peer,
      RAFTKV_ADVERTISE_CLIENT: this.#links?.address(name),
      RAFTKV_ADVERTISE_PEER: this.network.peerAddress(name),
      RAFTKV_INITIAL_CLUSTER: this.names.map((one) => `${one}=${this.network.peerAddress(one)}`).join(),
      // Only a node's first start may initialize its directory (R25).
      ...(!this.#created.has(name) && { RAFTKV_INIT: "true", [NEW_CLUSTER_VARIABLE]: "1" }),
    };
    const node = startProcess({
      program: this.#caller.program,
      plan: { dataDir: join(this.dir, name), variables },
      env: this.#caller.env,
      lock: null,
      log: (level, fields, msg) => this.#log(name, { time: new Date(), level, msg, ...fields }),
      onListening: () => {
        this.#created.add(name);
        this.#links
          ?.openListener(name)
          .catch(({ message }: Error) => this.#onExit(`${name} has no proxy: ${message}`, null));
      },
    });
    this.#running.set(name, node);
    void this.#watch(name, node);
  }

  async #watch(name: string, node: NodeProcess): Promise<void> {
    const ending = await node.ended;
    if (this.#running.get(name) !== node) return;
    this.#running.delete(name);
    const reason = ending.reason === null ? "" : `: ${ending.reason}`;
    this.#onExit(`${name} ended by itself (${describeEnding(ending)})${reason}`);
  }

  async kill(names: readonly string[]): Promise<string[]> {
    const running = names.filter((name) => this.#signal(name, "SIGKILL"));
    const ends = running.flatMap((name) => this.#running.get(name)?.ended ?? []);
    for (const name of running) this.#running.delete(name);
    await Promise.all([...ends, ...running.map(async (name) => this.#links?.closeListener(name))]);
    return running;
  }

  pause(name: string): boolean {
    // A paused node cannot notice that this process has died. A shell does, by the end of its input, and wakes it.
    const script = `read line; kill -CONT ${this.#running.get(name)?.pid}`;
    const waker = spawn("/bin/sh", ["-c", script], { detached: true, stdio: ["pipe", "ignore", "ignore"] });
    this.#wakers.set(
      name,
      waker.on("error", () => undefined),
    );
    return this.#signal(name, "SIGSTOP");
  }

  resume(name: string): void {
    this.#signal(name, "SIGCONT");
    this.#wakers.get(name)?.kill("SIGKILL");
  }

  /** Waits until all nodes answer and follow one leader. @throws {Error} if that takes longer than `RECOVERY_MS`. */
  async awaitLeader(): Promise<string> {
    let leaders: (string | null)[] = [];
    const isAgreed = async (): Promise<boolean> => {
      const answers = await Promise.all(this.endpoints.map((one) => probeStatus(one, { timeoutMs: 2_000 })));
      leaders = answers.map((answer) => (answer.ok ? answer.value.leader : null));
      return this.#isClosed || leaders.every((leader) => leader !== null && leader === leaders[0]);
    };
    await waitUntil(isAgreed, { limitMs: RECOVERY_MS, everyMs: 100 });
    const [leader = null] = leaders;
    if (leader !== null && leaders.every((one) => one === leader)) return leader;
    throw new Error(`the nodes did not agree on a leader within ${RECOVERY_MS / 1_000} s`);
  }

  /** Returns the node that says it leads, or null. If two do, the later term wins. */
  async leaderNow(timeoutMs: number): Promise<string | null> {
    const answers = await Promise.all(this.endpoints.map((one) => probeStatus(one, { timeoutMs })));
    const leaders = answers.flatMap((answer) =>
      answer.ok && answer.value.role === "leader" ? answer.value : [],
    );
    return leaders.sort((a, b) => b.term - a.term)[0]?.name ?? null;
  }

  /** Lets `raftkv cluster start` resume the nodes. They then listen at their proxies' addresses, which the members know. */
  #writeClusterFile(): void {
    const nodes = [...this.#places].map(([name, { client }]) => ({
      name,
      client: this.#links?.address(name) ?? client,
      peer: this.network.peerAddress(name),
      pid: null,
      created: this.#created.has(name),
    }));
    try {
      writeCluster(this.dir, { nodes, stopRequested: true });
    } catch {
      // The error is ignored, so that the verdict is printed even on a full disk.
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.isKept && this.#created.size > 0) this.#writeClusterFile();
    await this.kill(this.names);
    await this.network.close();
    process.off("exit", this.#discard);
    this.#discard();
  }

  readonly #discard = (): void => {
    for (const name of this.names) this.#signal(name, "SIGKILL");
    for (const waker of this.#wakers.values()) waker.kill("SIGKILL");
    if (!this.isKept) rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  };

  #log(name: string, record: object): void {
    try {
      appendFileSync(join(this.dir, `${name}.log`), `${JSON.stringify(record)}\n`);
    } catch {
      // A full disk stops the nodes too, and they give the better reason.
    }
  }

  /** Returns false if the node is not running. */
  #signal(name: string, signal: NodeJS.Signals): boolean {
    const pid = this.#running.get(name)?.pid;
    try {
      return pid !== undefined && process.kill(pid, signal);
    } catch {
      // The process has just ended, which `ended` reports.
      return false;
    }
  }
}
