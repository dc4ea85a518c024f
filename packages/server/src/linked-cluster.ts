import { consoleProtocol } from "@raftkv/console";
import { etcdApi } from "@raftkv/etcd";
import { startTestCluster } from "@raftkv/node";
import type { NodeParts, TestCluster, TestClusterOptions } from "@raftkv/node";
import { Listener } from "./proxy/listener.js";
import { CLEAR, Link } from "./proxy/link.js";
import type { Direction, Quality } from "./proxy/link.js";

/** A way to the cluster that a test can break. Its faults affect only the clients that use its endpoints. */
export interface TestLink {
  /** The addresses to pass to `connect`, so that the client uses this link. */
  readonly endpoints: readonly string[];
  /** Lets nothing pass. Connections stay open, as in a network outage. */
  cut(): void;
  /** Lets requests pass on open connections, but no replies. */
  loseReplies(): void;
  /** Delays each reply. @throws {RangeError} unless `ms` is a finite number, 0 or more. */
  delay(ms: number): void;
  /** Ends all faults. What a fault has held back is lost with its connection. */
  heal(): void;
}

/** A test cluster to which clients can connect through links that a test can break. */
export interface LinkedCluster extends TestCluster {
  /** Opens a new link, which closes with the cluster. */
  link(): Promise<TestLink>;
}

function controlsOf(links: readonly Link[], endpoints: readonly string[]): TestLink {
  const set = (quality: Partial<Quality>, ...directions: Direction[]): void => {
    for (const link of links) for (const direction of directions) link.set(direction, quality);
  };
  return {
    endpoints,
    cut: () => set({ cut: true }, "there", "back"),
    loseReplies: () => set({ cut: true }, "back"),
    delay(ms) {
      if (!Number.isFinite(ms) || ms < 0)
        throw new RangeError(`the delay is ${ms}, but must be 0 ms or more`);
      set({ delayMs: ms }, "back");
    },
    heal() {
      for (const link of links) link.drop({ onlyHolding: true });
      set(CLEAR, "there", "back");
    },
  };
}

/**
 * Starts a test cluster that has links. A client dials the addresses that the nodes advertise, and would so get round
 * its link. These nodes therefore advertise a dead end, and each client is left with the endpoints that it was given.
 * @example
 * ```ts
 * import { connect } from "raftkv";
 * import { startLinkedCluster } from "raftkv/testing";
 *
 * const cluster = await startLinkedCluster();
 * const link = await cluster.link();
 * const client = await connect({ endpoints: link.endpoints });
 * link.cut(); // an outage for this client alone
 * ```
 */
export async function startLinkedCluster(options: TestClusterOptions = {}): Promise<LinkedCluster> {
  const deadEnd = await Listener.open((socket) => socket.destroy());
  const listeners = [deadEnd];
  const allLinks: Link[] = [];
  const addresses = new Map<string, string>();
  // This protocol serves nothing. It only notes where each node really listens.
  const noteAddress: NonNullable<NodeParts["protocols"]>[number] = ({ options: { listenClient, name } }) => {
    addresses.set(name, `${listenClient.host}:${listenClient.port}`);
    return {};
  };
  const cluster = await startTestCluster(
    { ...options, settings: { ...options.settings, advertiseClient: deadEnd.address } },
    { protocols: [etcdApi, consoleProtocol, noteAddress] },
  ).catch(async (error: unknown) => {
    await deadEnd.close();
    throw error;
  });
  // `cluster.endpoint` throws the usual error for an unknown name.
  const endpoint = (name: string): string => addresses.get(name) ?? cluster.endpoint(name);
  const endpoints = cluster.names.map(endpoint);
  const link = async (): Promise<TestLink> => {
    const links = endpoints.map((target) => new Link(target));
    const opened = await Promise.all(links.map((one) => Listener.open((socket) => one.take(socket))));
    listeners.push(...opened);
    allLinks.push(...links);
    return controlsOf(
      links,
      opened.map(({ address }) => address),
    );
  };
  const close = async (): Promise<void> => {
    for (const one of allLinks) one.drop();
    await Promise.all([...listeners.splice(0).map((listener) => listener.close()), cluster.close()]);
  };
  return { ...cluster, endpoint, endpoints, link, close, [Symbol.asyncDispose]: close };
}
