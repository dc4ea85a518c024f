import { setTimeout } from "@raftkv/base/timers";
import { formatHostPort } from "../settings/host-port.js";
import type { InitialMember } from "../settings/node-options.js";
import { ASK_LISTED_MS } from "./formation/foreign-members.js";
import { LaneConnection } from "./lane.js";
import type { LaneOptions } from "./lane.js";

export type Greeting = Pick<LaneOptions, "name" | "frameBytesMax" | "certificates" | "names" | "identity">;

/**
 * Periodically attempts a handshake with the nodes that `--initial-cluster` lists but that are not members. Their
 * refusals reveal whether they run as another cluster, which no regular connection would notice. Most are removed
 * members, so an address that does not answer is not worth a warning.
 */
export class NonMemberProbe {
  readonly #greeting: Greeting;
  readonly #onRefused: (name: string, address: string, clusterId: string | null) => void;
  readonly #connections = new Map<string, LaneConnection>();

  constructor(
    greeting: Greeting,
    onRefused: (name: string, address: string, clusterId: string | null) => void,
  ) {
    this.#greeting = greeting;
    this.#onRefused = onRefused;
  }

  /** Probes exactly these nodes from now on. */
  greet(nodes: readonly InitialMember[]): void {
    for (const [name, connection] of this.#connections) {
      if (nodes.some((node) => node.name === name)) continue;
      connection.close();
      this.#connections.delete(name);
    }
    for (const node of nodes) if (!this.#connections.has(node.name)) this.#dial(node);
  }

  #dial(node: InitialMember): void {
    const address = formatHostPort(node);
    const connection = new LaneConnection({
      ...this.#greeting,
      lane: "snapshot",
      peerName: node.name,
      address,
      logger: { warn: () => undefined },
      meet: () => "it is no member",
      onRefused: ({ otherClusterId }) => this.#onRefused(node.name, address, otherClusterId),
      onUp: () => undefined,
      onDown: () => undefined,
      retryAfter: (dial) => setTimeout(dial, ASK_LISTED_MS),
    });
    this.#connections.set(node.name, connection);
    connection.dial();
  }
}
