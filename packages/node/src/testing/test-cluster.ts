import { ListenError } from "../base/errors.js";
import type { NodeParts, RunningNode } from "../running-node.js";
import { formatHostPort } from "../settings/host-port.js";
import { readTestClusterOptions } from "./test-cluster-options.js";
import type { TestClusterOptions } from "./test-cluster-options.js";
import { TestNodes } from "./test-nodes.js";

export type { TestClusterOptions };

/** Another process can take a free port before the node binds it, so startup is retried with new ports. */
const START_TRIES = 5;

/**
 * A cluster inside this process, for testing applications. It uses real sockets, logs and stores, in a temporary
 * directory that `close()` removes. If a node fails, the process emits a warning with the code `NODE_FAILED`.
 */
export interface TestCluster {
  /** The client addresses of all nodes, including stopped ones. */
  readonly endpoints: readonly string[];
  /** The names of all nodes: n1, n2 and so on. */
  readonly names: readonly string[];
  /** Returns a node's client address. @throws {RangeError} if there is no such node. */
  endpoint(name: string): string;
  /** Returns the node, or null while it is stopped. @throws {RangeError} if there is no such node. */
  node(name: string): RunningNode | null;
  /**
   * Waits until a majority knows the leader, and returns the leader's name.
   * @throws `NODE_FAILED` at once if a node has failed and no majority remains, or `NO_LEADER` after `timeoutMs`.
   */
  leader(): Promise<string>;
  /** Simulates a crash of the node. No acknowledged write is lost. @throws {RangeError} if there is no such node. */
  kill(name: string): Promise<void>;
  /** Stops the node cleanly. @throws {RangeError} if there is no such node. */
  stop(name: string): Promise<void>;
  /** Restarts a running or stopped node with its address and data. @throws {RangeError} for an unknown name. */
  restart(name: string): Promise<void>;
  /**
   * Cuts the node off from all other nodes until `heal()`, even across a restart. Clients still reach it.
   * @throws {RangeError} if there is no such node.
   */
  isolate(name: string): Promise<void>;
  /**
   * Cuts each named node off from all other nodes, and from each other.
   * @throws {RangeError} if there is no such node.
   */
  isolate(name: string, ...more: string[]): Promise<void>;
  /** Lets all isolated nodes reach the others again. They reconnect by themselves shortly afterwards. */
  heal(): Promise<void>;
  /** Stops all nodes and deletes their data. Idempotent. */
  close(): Promise<void>;
  /** Closes the cluster at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts a cluster, and resolves once it has a leader.
 * @param parts replacements for the dependencies of every node.
 * @throws {ConfigurationError} if an option or setting is unknown or invalid.
 * @throws `NODE_FAILED` as soon as a node fails, or `NO_LEADER` after `timeoutMs`.
 */
export async function startTestCluster(
  options: TestClusterOptions = {},
  parts: NodeParts = {},
): Promise<TestCluster> {
  const { nodes: count, settings, timeoutMs } = readTestClusterOptions(options);
  for (let tries = 1; ; tries += 1) {
    const nodes = await TestNodes.create(count, settings);
    for (const name of nodes.names) nodes.parts.set(name, parts);
    try {
      return await startCluster(nodes, timeoutMs);
    } catch (error) {
      await nodes.close();
      if (!(error instanceof ListenError) || tries === START_TRIES) throw error;
    }
  }
}

export async function startCluster(nodes: TestNodes, timeoutMs: number): Promise<TestCluster> {
  const cluster = clusterOf(nodes, timeoutMs);
  await nodes.startAll();
  await cluster.leader();
  // Having a leader does not prove that every node started, because a majority suffices to elect one.
  for (const failure of nodes.failures.values()) throw failure;
  // The nodes do not log, so without this warning a test would see only a client timeout. The warning is passed as a
  // string, because `emitWarning` rejects an Error that was created in another VM context.
  nodes.onFailed = ({ code, message }) => process.emitWarning(message, { code });
  return cluster;
}

function clusterOf(nodes: TestNodes, timeoutMs: number): TestCluster {
  const { names } = nodes;
  const endpoint = (name: string): string => formatHostPort(nodes.option(name).advertiseClient);
  const checkedName = (name: string): string => nodes.option(name).name;
  const knownBy = Math.floor(names.length / 2) + 1;
  let closing: Promise<void> | null = null;
  const close = (): Promise<void> => (closing ??= nodes.close());
  return {
    names,
    endpoints: names.map(endpoint),
    endpoint,
    node: (name) => nodes.running.get(checkedName(name)) ?? null,
    leader: async () => (await nodes.leader({ timeoutMs, knownBy })).name,
    kill: async (name) => nodes.kill(checkedName(name)),
    stop: async (name) => nodes.stop(checkedName(name)),
    async restart(name) {
      await nodes.stop(checkedName(name));
      await nodes.start(name);
    },
    async isolate(name: string, ...more: unknown[]) {
      // Only strings count, because `names.map(cluster.isolate)` passes an index and an array too.
      const all = [name, ...more.filter((other) => typeof other === "string")].map(checkedName);
      for (const one of all) nodes.isolate(one);
    },
    heal: async () => nodes.heal(),
    close,
    [Symbol.asyncDispose]: close,
  };
}
