import { ListenError } from "../base/errors.js";
import type { NodeParts, RunningNode } from "../running-node.js";
import { formatHostPort } from "../settings/host-port.js";
import { readTestClusterOptions } from "./test-cluster-options.js";
import type { TestClusterOptions } from "./test-cluster-options.js";
import { TestNodes } from "./test-nodes.js";

export type { TestClusterOptions };

/** Somebody else may take a port between the moment that it was free and the start: then others are tried. */
const START_TRIES = 5;

/**
 * A cluster within this process, for tests of what uses one: real sockets, a real log and a real store, in a temporary
 * directory that `close()` removes. A node that fails is told of at once, as a warning of the process with the code `NODE_FAILED`.
 */
export interface TestCluster {
  /** Where clients connect; of all nodes, whether they run or not. */
  readonly endpoints: readonly string[];
  readonly names: readonly string[];
  /** @throws {RangeError} there is no such node. */
  endpoint(name: string): string;
  /** The node, or null while it is down. @throws {RangeError} */
  node(name: string): RunningNode | null;
  /**
   * Waits for a leader that a majority knows, and gives its name.
   * @throws with the code `NODE_FAILED` at once, when a node has failed and the others are no majority; with `NO_LEADER` after `timeoutMs`.
   */
  leader(): Promise<string>;
  /** The node is gone at once, without a goodbye to anybody. Nothing that was acknowledged is lost. @throws {RangeError} */
  kill(name: string): Promise<void>;
  /** The node stops cleanly. @throws {RangeError} */
  stop(name: string): Promise<void>;
  /** Starts the node again, at its old address and with its data; one that runs is stopped before. @throws {RangeError} */
  restart(name: string): Promise<void>;
  /** Stops all nodes and removes what they kept. Can be called again. */
  close(): Promise<void>;
}

/**
 * Starts a cluster; resolves when it has a leader.
 * @param parts what every node stands on.
 * @throws {ConfigurationError} an option or a setting is unknown or wrong.
 * @throws with the code `NODE_FAILED` as soon as a node fails, with `NO_LEADER` after `timeoutMs`.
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

/** Starts all of `nodes`, and waits for a leader. */
export async function startCluster(nodes: TestNodes, timeoutMs: number): Promise<TestCluster> {
  const cluster = clusterOf(nodes, timeoutMs);
  await nodes.startAll();
  await cluster.leader();
  // A majority may have elected one without the node that failed.
  for (const failure of nodes.failures.values()) throw failure;
  // The nodes log nothing, and the test may be waiting for a client, which knows only that nobody answers. It is given as text,
  // since Node.js takes no error of another context.
  nodes.onFailed = ({ code, message }) => process.emitWarning(message, { code });
  return cluster;
}

function clusterOf(nodes: TestNodes, timeoutMs: number): TestCluster {
  const { names } = nodes;
  const endpoint = (name: string): string => formatHostPort(nodes.option(name).advertiseClient);
  const known = (name: string): string => nodes.option(name).name;
  const knownBy = Math.floor(names.length / 2) + 1;
  let closing: Promise<void> | null = null;
  return {
    names,
    endpoints: names.map(endpoint),
    endpoint,
    node: (name) => nodes.running.get(known(name)) ?? null,
    leader: async () => (await nodes.leader({ timeoutMs, knownBy })).name,
    kill: async (name) => nodes.kill(known(name)),
    stop: async (name) => nodes.stop(known(name)),
    async restart(name) {
      await nodes.stop(known(name));
      await nodes.start(name);
    },
    close: () => (closing ??= nodes.close()),
  };
}
