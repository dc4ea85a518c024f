import { mkdtempSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { delay, keepSocketsGoing, performance } from "@raftkv/base/timers";
import type { NodeStatus } from "../service/status.js";
import type { NodeParts, RunningNode } from "../running-node.js";
import { formatHostPort } from "../settings/host-port.js";
import type { NodeOptions } from "../settings/node-options.js";
import { parseNodeOptions } from "../settings/options.js";
import type { RawNodeOptions } from "../settings/sources.js";
import { startNode } from "../start-node.js";
import { NoLeaderError, NodeFailedError } from "./errors.js";
import { freePorts } from "./free-ports.js";

const DEFAULTS = { logLevel: "silent", walSegmentBytes: "1MiB" } as const;
const POLL_MS = 10;

export interface LeaderWait {
  /** 30 seconds by default. */
  readonly timeoutMs?: number;
  /** The number of nodes that must know the leader, including the leader itself. 1 by default. */
  readonly knownBy?: number;
}

/**
 * The nodes of one cluster in this process, with real sockets, logs and stores in a temporary directory. Nodes are
 * started individually, so a test can form, change and damage the cluster. A test that only needs a running cluster
 * should use `startTestCluster`.
 */
export class TestNodes {
  readonly dir = mkdtempSync(join(tmpdir(), "raftkv-test-"));
  readonly options: NodeOptions[] = [];
  /** The nodes that were started and not stopped or killed, including failed ones. */
  readonly running = new Map<string, RunningNode>();
  /** Replacements for each node's dependencies, by node name. */
  readonly parts = new Map<string, NodeParts>();
  /** The errors of the failed nodes in `running`, by name. Removal from the cluster does not count as a failure. */
  readonly failures = new Map<string, NodeFailedError>();
  onFailed: ((failure: NodeFailedError) => void) | null = null;
  readonly #isolated = new Set<string>();
  /** The open connections between nodes, each with the names of its two ends. */
  readonly #links = new Map<Socket, readonly string[]>();

  /**
   * Configures the members n1, n2, … of a new cluster on free ports, without starting them.
   * @param witnesses the number of members, counted from the end, that are witnesses.
   * @throws {ConfigurationError} if a setting is invalid.
   */
  static async create(count: number, settings: RawNodeOptions = {}, witnesses = 0): Promise<TestNodes> {
    const ports = await freePorts(count * 2);
    const members = Array.from({ length: count }, (_, at) => ({
      name: `n${at + 1}`,
      listenClient: `127.0.0.1:${ports[at]}`,
      listenPeer: `127.0.0.1:${ports[count + at]}`,
      witness: at >= count - witnesses,
    }));
    const initialCluster = members
      .map(({ name, listenPeer, witness }) => `${name}=${listenPeer}${witness ? "/witness" : ""}`)
      .join(",");
    const nodes = new TestNodes();
    try {
      for (const member of members)
        nodes.#configure(member.name, { ...member, init: true, initialCluster, ...settings });
    } catch (error) {
      await nodes.close();
      throw error;
    }
    return nodes;
  }

  /** Configures a joining node, replacing any node of the same name, without starting it. */
  async prepare(name: string, settings: RawNodeOptions = {}): Promise<NodeOptions> {
    const [client, peer] = await freePorts(2);
    const listen = { listenClient: `127.0.0.1:${client}`, listenPeer: `127.0.0.1:${peer}` };
    return this.#configure(name, { join: true, ...listen, ...settings });
  }

  /** Changes the options for the node's next start. @throws {RangeError} if there is no such node. */
  change(name: string, changes: Partial<NodeOptions>): void {
    this.#setOptions({ ...this.option(name), ...changes });
  }

  /** @throws {RangeError} if there is no such node. */
  option(name: string): NodeOptions {
    const nodeOptions = this.options.find((options) => options.name === name);
    if (nodeOptions === undefined)
      throw new RangeError(`there is no node ${name}: there are ${this.names.join(", ")}`);
    return nodeOptions;
  }

  get names(): string[] {
    return this.options.map(({ name }) => name);
  }

  /** The initial members, in the format of `--initial-cluster`. */
  get members(): string {
    return (this.options[0]?.initialCluster ?? [])
      .map((member) => `${member.name}=${formatHostPort(member)}${member.witness ? "/witness" : ""}`)
      .join(",");
  }

  /** Returns the node's client address, even while it is stopped. @throws {RangeError} if there is no such node. */
  endpoint(name: string): string {
    return formatHostPort(this.option(name).listenClient);
  }

  get endpoints(): string[] {
    return this.names.map((name) => this.endpoint(name));
  }

  /** Starts a node. `keepSocketsGoing` lets its sockets work even if the test has faked `process.nextTick`. */
  async start(name: string, options: NodeOptions = this.option(name)): Promise<RunningNode> {
    keepSocketsGoing();
    const onPeerSocket = (caller: string | null, socket: Socket): void => {
      this.#links.set(socket, [name, caller ?? name]);
      socket.once("close", () => this.#links.delete(socket));
      this.#cutLinks();
    };
    const node = await startNode(options, { ...this.parts.get(name), onPeerSocket });
    this.running.set(name, node);
    this.failures.delete(name);
    node.ended.catch((cause: unknown) => {
      const wasRemoved = (cause as { readonly code?: unknown }).code === "REMOVED";
      if (wasRemoved || this.running.get(name) !== node) return;
      const failure = new NodeFailedError(name, cause);
      this.failures.set(name, failure);
      this.onFailed?.(failure);
    });
    return node;
  }

  /** Waits for every start to settle before it rejects, so that `close()` finds all the nodes that did start. */
  startAll(): Promise<void> {
    return allOf(this.names.map((name) => this.start(name)));
  }

  async stop(name: string): Promise<void> {
    await this.#removeFromRunning(name)?.close();
  }

  async kill(name: string): Promise<void> {
    await this.#removeFromRunning(name)?.kill();
  }

  /** Breaks the node's connections with the other nodes, and every new one until `heal`. */
  isolate(name: string): void {
    keepSocketsGoing();
    this.#isolated.add(name);
    this.#cutLinks();
  }

  heal(): void {
    this.#isolated.clear();
  }

  statuses(options: { readonly hash?: boolean } = {}): Promise<NodeStatus[]> {
    return Promise.all([...this.running.values()].map((node) => node.status(options)));
  }

  /**
   * Waits for a leader, and returns its status without hashes. If two nodes claim to lead, the higher term wins.
   * @throws {NodeFailedError} at once if a node has failed and too few remain.
   * @throws {NoLeaderError} after `timeoutMs`.
   */
  async leader({ timeoutMs = 30_000, knownBy = 1 }: LeaderWait = {}): Promise<NodeStatus> {
    const deadline = performance.now() + timeoutMs;
    for (;;) {
      // An isolated node may still believe in a leader that the others have left.
      const statuses = (await this.statuses({ hash: false })).filter(
        ({ name }) => !this.#isolated.has(name) || this.names.length === 1,
      );
      const [leader] = statuses.filter(({ role }) => role === "leader").sort((a, b) => b.term - a.term);
      const agreeingNodes = statuses.filter((status) => status.leader === leader?.name);
      if (leader !== undefined && agreeingNodes.length >= knownBy) return leader;
      const [failure] = this.failures.values();
      if (failure !== undefined && this.running.size - this.failures.size < knownBy) throw failure;
      if (performance.now() > deadline)
        throw new NoLeaderError(timeoutMs, this.names, statuses, [...this.#isolated]);
      await delay(POLL_MS);
    }
  }

  /** Stops all nodes and removes the directory. The directory is removed even if a node fails to stop. */
  async close(): Promise<void> {
    try {
      await allOf([...this.running.keys()].map((name) => this.stop(name)));
    } finally {
      rmSync(this.dir, { recursive: true, force: true });
    }
  }

  #cutLinks(): void {
    for (const [socket, ends] of this.#links)
      if (ends.some((end) => this.#isolated.has(end))) socket.destroy();
  }

  #configure(name: string, settings: RawNodeOptions): NodeOptions {
    // Pass an empty environment (`{}`), so that stray variables cannot affect a test.
    return this.#setOptions(
      parseNodeOptions({ ...DEFAULTS, name, dataDir: join(this.dir, name), ...settings }, {}),
    );
  }

  #setOptions(options: NodeOptions): NodeOptions {
    const at = this.names.indexOf(options.name);
    this.options[at === -1 ? this.options.length : at] = options;
    return options;
  }

  #removeFromRunning(name: string): RunningNode | undefined {
    keepSocketsGoing();
    const node = this.running.get(name);
    this.running.delete(name);
    this.failures.delete(name);
    return node;
  }
}

/** Like `Promise.all`, but waits for every promise to settle before it rejects. */
async function allOf(promises: readonly Promise<unknown>[]): Promise<void> {
  for (const result of await Promise.allSettled(promises))
    if (result.status === "rejected") throw result.reason;
}
