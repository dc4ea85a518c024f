import type { PackedFrame, PeerAcceptance, PeerIdentity } from "@raftkv/protocol";
import { LaneConnection } from "./lane.js";
import type { LaneOptions } from "./lane.js";

export interface MemberLaneOptions extends Omit<LaneOptions, "meet" | "onUp"> {
  /** Judges the answer of who was found at `address`; null takes it. */
  readonly meet: (peer: PeerIdentity, address: string) => string | null;
  readonly onUp: (peer: PeerAcceptance, address: string) => void;
}

/** What all lanes to one member have in common. */
export type Dialling = Omit<MemberLaneOptions, "lane" | "address" | "onUp" | "onDown">;

/**
 * One lane to a member that may move. A new address is in force before it is committed (R21), which may take this very member's
 * acknowledgement, and before the member runs there; it may also be mistyped. So the connection to where it was serves until
 * the one to where it is to be is up. While none is up, every address that the member may have is dialled, and the first to answer serves.
 */
export class MemberLane {
  readonly #options: MemberLaneOptions;
  /** By address. */
  readonly #connections = new Map<string, LaneConnection>();
  /** The one that is up. */
  #serving: LaneConnection | null = null;
  /** Where the configuration has the member. */
  #address: string;
  /** Where it was before that; null once it has answered where it is to be. */
  #former: string | null = null;
  #elsewhere: readonly string[] = [];
  #closed = false;

  constructor(options: MemberLaneOptions) {
    this.#options = options;
    this.#address = options.address;
  }

  get up(): boolean {
    return this.#serving !== null;
  }

  /** Dials the addresses that are of use now, and gives up the others. */
  dial(): void {
    if (this.#closed) return;
    const wanted = this.#wanted();
    for (const [address, connection] of this.#connections) {
      if (wanted.includes(address)) continue;
      this.#connections.delete(address);
      connection.close();
    }
    for (const address of wanted) {
      if (this.#connections.has(address)) continue;
      const connection = this.#connectionTo(address);
      this.#connections.set(address, connection);
      connection.dial();
    }
  }

  /** The member is to be found at `address` from now on. */
  move(address: string): void {
    if (address === this.#address) return;
    // Where it has never answered it need not be looked for any more.
    const former = this.#serving?.address ?? this.#former ?? this.#address;
    // They are the same when the change was truncated or taken back, or when the member had moved before.
    this.#former = former === address ? null : former;
    this.#address = address;
    this.dial();
  }

  /** The member is looked for at these as well, whenever there is no connection. */
  alsoAt(addresses: readonly string[]): void {
    this.#elsewhere = addresses;
    this.dial();
  }

  /** See `LaneConnection.send`. */
  send(frame: PackedFrame): boolean {
    return this.#serving?.send(frame) ?? false;
  }

  /** See `LaneConnection.ping`. */
  ping(data: Buffer): void {
    this.#serving?.ping(data);
  }

  /** See `LaneConnection.redial`. */
  redial(): void {
    for (const connection of this.#connections.values()) connection.redial();
  }

  /** See `LaneConnection.hurry`. */
  hurry(): void {
    for (const connection of this.#connections.values()) connection.hurry();
  }

  close(): void {
    this.#closed = true;
    this.#serving = null;
    for (const connection of this.#connections.values()) connection.close();
  }

  #wanted(): readonly string[] {
    const former = this.#former === null ? [] : [this.#former];
    if (this.#serving === null) return [this.#address, ...former, ...this.#elsewhere];
    const { address } = this.#serving;
    return address === this.#former ? [address, this.#address] : [address];
  }

  #connectionTo(address: string): LaneConnection {
    const { meet, onDown, onUp } = this.#options;
    const connection: LaneConnection = new LaneConnection({
      ...this.#options,
      address,
      meet: (peer) => meet(peer, address),
      onUp: (peer) => {
        this.#serving = connection;
        if (address === this.#address) this.#former = null;
        this.dial();
        onUp(peer, address);
      },
      onDown: () => {
        this.#serving = null;
        this.dial();
        onDown();
      },
    });
    return connection;
  }
}
