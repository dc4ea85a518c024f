import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import type { Service, ServiceConnection } from "@raftkv/node";
import { connectTo } from "./service-calls.js";

const IDLE_PROTOCOL = { leaderChanged: () => undefined, tick: () => undefined, flush: () => undefined };

/** A cluster that gives the test each node's `Service`, as a protocol would get it. */
export class ServiceNodes {
  readonly nodes: LocalNodes;
  readonly #lent = new Map<string, Service>();

  static async start(count: number): Promise<ServiceNodes> {
    const cluster = new ServiceNodes(await planCluster({ nodes: count }));
    await cluster.nodes.start();
    return cluster;
  }

  constructor(nodes: LocalNodes) {
    this.nodes = nodes;
    const protocol = (node: Service) => {
      this.#lent.set(node.options.name, node);
      return IDLE_PROTOCOL;
    };
    for (const name of nodes.names) nodes.parts.set(name, { protocols: [protocol] });
  }

  node(name: string): Service {
    const node = this.#lent.get(name);
    if (node === undefined) throw new RangeError(`${name} was never started`);
    return node;
  }

  connect(name: string, onFull?: (isFull: boolean) => void): ServiceConnection {
    return connectTo(this.node(name), onFull);
  }

  close(): Promise<void> {
    return this.nodes.close();
  }
}
