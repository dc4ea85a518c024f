import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Server, Socket } from "node:net";
import type { Command, CommandResult } from "@raftkv/fsm";
import { PATIENCE_MS } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import type { HostPort, ServiceConnection, Service, RequestRefusal } from "@raftkv/node";

/** A cluster whose nodes are lent to the test, and whose members reach each other through relays. */
export class ServiceNodes {
  readonly nodes: LocalNodes;
  /** While this is set, the answers on the lane `forward` are lost. */
  losesAnswers = false;
  readonly #lent = new Map<string, Service>();
  readonly #relays: Server[] = [];
  readonly #forwardLanes = new Set<Socket>();

  static async start(count: number, settings: Readonly<Record<string, string>> = {}): Promise<ServiceNodes> {
    const cluster = new ServiceNodes(await planCluster({ nodes: count, settings }));
    await cluster.#start();
    return cluster;
  }

  constructor(nodes: LocalNodes) {
    this.nodes = nodes;
  }

  get forwardLanes(): number {
    return this.#forwardLanes.size;
  }

  node(name: string): Service {
    const node = this.#lent.get(name);
    if (node === undefined) throw new RangeError(`${name} was never started`);
    return node;
  }

  connect(name: string, onFull: (isFull: boolean) => void = () => undefined): ServiceConnection {
    return this.node(name).connect({ unsentBytes: 0, onFull });
  }

  cutForwardLanes(): void {
    for (const socket of this.#forwardLanes) socket.destroy();
  }

  async close(): Promise<void> {
    await this.nodes.close();
    for (const relay of this.#relays) relay.close();
  }

  async #start(): Promise<void> {
    const { nodes } = this;
    const initialCluster = [];
    for (const { listenPeer, name } of nodes.options)
      initialCluster.push({ name, witness: false, ...(await this.#relayTo(listenPeer)) });
    for (const { host, name, port } of initialCluster) {
      nodes.change(name, { initialCluster, advertisePeer: { host, port } });
      nodes.parts.set(name, { lendTo: (node) => this.#borrow(name, node) });
    }
    await nodes.start();
  }

  #borrow(name: string, node: Service) {
    this.#lent.set(name, node);
    return IDLE_BORROWER;
  }

  async #relayTo(target: HostPort): Promise<HostPort> {
    const relay = createServer({ noDelay: true }, (near) => {
      const far = connect({ ...target, noDelay: true });
      let pieces = 0;
      near.on("data", (bytes: Buffer) => {
        // The hello is the second piece, and its mask is of zeros.
        pieces += 1;
        if (pieces === 2 && bytes.includes("forward")) this.#forwardLanes.add(near);
        far.write(bytes);
      });
      far.on("data", (bytes: Buffer) => {
        if (!this.losesAnswers || !this.#forwardLanes.has(near)) near.write(bytes);
      });
      for (const socket of [near, far]) {
        socket.on("error", ignore);
        socket.on("close", () => {
          this.#forwardLanes.delete(near);
          near.destroy();
          far.destroy();
        });
      }
    });
    this.#relays.push(relay);
    await once(relay.listen(0, "127.0.0.1"), "listening");
    return { host: "127.0.0.1", port: (relay.address() as AddressInfo).port };
  }
}

function ignore(): void {}

const IDLE_BORROWER = { leaderChanged: ignore, tick: ignore, flush: ignore };

export function put(key: string, value = "v"): Command {
  return { kind: "put", key: Buffer.from(key), value: Buffer.from(value), lease: 0, wantPrevious: false };
}

/** Rejects with the refusal's code and message. */
export function write(connection: ServiceConnection, command: Command): Promise<CommandResult> {
  return new Promise((done, reject) => {
    connection.write(command, PATIENCE_MS, { done, refused: (refusal) => reject(errorOf(refusal)) });
  });
}

/** How often a key was written; 0 when it is not there. A linearizable read is asked again while the leader changes. */
export function versionOf(
  connection: ServiceConnection,
  key: string,
  linearizable: boolean,
): Promise<number> {
  return new Promise((resolve, reject) => {
    connection.read({
      linearizable,
      deadlineMs: PATIENCE_MS,
      isLarge: false,
      run({ store }, leave) {
        const version = store.get(Buffer.from(key))?.version ?? 0;
        if (!leave.holds()) return null;
        resolve(version);
        return 0;
      },
      refused(refusal) {
        if (refusal.code !== "UNAVAILABLE") reject(errorOf(refusal));
        else setTimeout(() => resolve(versionOf(connection, key, linearizable)), 20);
      },
    });
  });
}

function errorOf({ code, message }: RequestRefusal): Error {
  return new Error(`${code}: ${message}`);
}
