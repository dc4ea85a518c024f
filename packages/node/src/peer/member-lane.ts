import type { PackedFrame, PeerAcceptance, PeerIdentity } from "@raftkv/protocol";
import { LaneConnection } from "./lane.js";
import type { LaneOptions } from "./lane.js";

export interface MemberLaneOptions extends Omit<LaneOptions, "meet" | "onUp"> {
  /** Checks the welcome of the peer at `address`. Returns the reason to reject the peer, or null. */
  readonly meet: (peer: PeerIdentity, address: string) => string | null;
  readonly onUp: (peer: PeerAcceptance, address: string) => void;
}

export type Dialling = Omit<MemberLaneOptions, "lane" | "address" | "onUp" | "onDown">;

/**
 * One kind of connection ("lane") to a member whose address may change.
 *
 * A new address takes effect before it is committed (R21), and the commit may need this member's acknowledgement. The
 * new address may be mistyped or not in use yet, so the old connection is used until the new one is up. While no
 * connection is up, all known addresses are dialled and the first to answer wins.
 */
export class MemberLane {
  readonly #options: MemberLaneOptions;
  readonly #connections = new Map<string, LaneConnection>();
  /** The connection that is up, if any. */
  #serving: LaneConnection | null = null;
  /** The member's address in the configuration. */
  #address: string;
  /** The member's previous address, or null once it has answered at the current one. */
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

  get lastError(): string | null {
    return this.#connections.get(this.#address)?.lastError ?? null;
  }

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

  move(address: string): void {
    if (address === this.#address) return;
    // Fall back on the last address that worked, not on an address at which the member never answered.
    const former = this.#serving?.address ?? this.#former ?? this.#address;
    // `former` equals `address` if a change was truncated or reverted, or if the member had already moved.
    this.#former = former === address ? null : former;
    this.#address = address;
    this.dial();
  }

  /** Sets alternative addresses, which are dialled whenever no connection is up. */
  alsoAt(addresses: readonly string[]): void {
    this.#elsewhere = addresses;
    this.dial();
  }

  send(frame: PackedFrame): boolean {
    return this.#serving?.send(frame) ?? false;
  }

  ping(data: Buffer): void {
    this.#serving?.ping(data);
  }

  redial(): void {
    for (const connection of this.#connections.values()) connection.redial();
  }

  redialIfResting(): void {
    this.#serving?.redialIfResting();
  }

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
