import { setTimeout } from "@raftkv/protocol/timers";
import { formatHostPort } from "../settings/host-port.js";
import type { InitialMember } from "../settings/options.js";
import { ASK_LISTED_MS } from "./foreign-members.js";
import { LaneConnection } from "./lane.js";
import type { LaneOptions } from "./lane.js";

type Asking = Pick<LaneOptions, "name" | "frameBytesMax" | "certificates" | "identity">;

/**
 * Greets the nodes that `--initial-cluster` lists but the cluster does not have, because no lane would find out that
 * they serve as another cluster. Most are removed members, so an address that does not answer is not worth a warning.
 */
export class ListedStrangers {
  readonly #asking: Asking;
  readonly #onRefused: (name: string, address: string, message: string) => void;
  readonly #connections = new Map<string, LaneConnection>();

  constructor(asking: Asking, onRefused: (name: string, address: string, message: string) => void) {
    this.#asking = asking;
    this.#onRefused = onRefused;
  }

  /** Greets exactly these nodes from now on. */
  greet(strangers: readonly InitialMember[]): void {
    for (const [name, connection] of this.#connections) {
      if (strangers.some((stranger) => stranger.name === name)) continue;
      connection.close();
      this.#connections.delete(name);
    }
    for (const stranger of strangers) if (!this.#connections.has(stranger.name)) this.#dial(stranger);
  }

  #dial(stranger: InitialMember): void {
    const address = formatHostPort(stranger);
    const connection = new LaneConnection({
      ...this.#asking,
      lane: "snapshot",
      peerName: stranger.name,
      address,
      logger: { warn: () => undefined },
      meet: () => "it is no member",
      onRefused: (_code, message) => this.#onRefused(stranger.name, address, message),
      onUp: () => undefined,
      onDown: () => undefined,
      retryAfter: (dial) => setTimeout(dial, ASK_LISTED_MS),
    });
    this.#connections.set(stranger.name, connection);
    connection.dial();
  }
}
