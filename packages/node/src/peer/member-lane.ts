import { simulator } from "@raftkv/base";
import type { PackedFrame } from "@raftkv/protocol";
import type { PeerAcceptance, PeerIdentity } from "@raftkv/protocol/peer";
import type { Presence } from "./judge.js";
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
  #lastWelcome: PeerIdentity | null = null;
  /** The member's address in the configuration. */
  #address: string;
  /** The member's previous address, or null once it has answered at the current one. */
  #formerAddress: string | null = null;
  #alternativeAddresses: readonly string[] = [];
  #hasMissed = false;
  #closed = false;

  constructor(options: MemberLaneOptions) {
    this.#options = options;
    this.#address = options.address;
  }

  get up(): boolean {
    return this.#serving !== null;
  }

  get presence(): Presence {
    const incarnation = this.#lastWelcome;
    if (this.#serving === null || incarnation === null) return { state: "outOfReach" };
    return {
      state: this.#serving.address === this.#address ? "atRecordedAddress" : "elsewhere",
      incarnation,
    };
  }

  /** Whether the member has refused this incarnation in favour of another, as it does for a moment after a power loss here. */
  get prefersOther(): boolean {
    const cause = this.#connections.get(this.#address)?.lastCause;
    return cause === "otherRun" || cause === "clone";
  }

  /** Whether the very first attempt has yet to succeed or fail. */
  get isUntried(): boolean {
    return this.#lastWelcome === null && this.lastError === null && !this.#hasMissed;
  }

  get tripMs(): number | null {
    return this.#serving?.tripMs ?? null;
  }

  get lastError(): string | null {
    return this.#connections.get(this.#address)?.lastError ?? null;
  }

  /** Dials the addresses that are needed now, and closes the connections to all others. */
  dial(): void {
    if (this.#closed) return;
    const addresses = this.#addressesToDial();
    for (const [address, connection] of this.#connections) {
      if (addresses.includes(address)) continue;
      this.#connections.delete(address);
      connection.close();
    }
    for (const address of addresses) {
      if (this.#connections.has(address)) continue;
      const connection = this.#connectionTo(address);
      this.#connections.set(address, connection);
      connection.dial();
    }
  }

  move(address: string): void {
    if (address === this.#address) return;
    // Fall back on the last address that worked, not on an address at which the member never answered.
    const former = this.#serving?.address ?? this.#formerAddress ?? this.#address;
    // `former` equals `address` if a change was truncated or reverted, or if the member had already moved.
    this.#formerAddress = former === address ? null : former;
    this.#address = address;
    this.dial();
  }

  /** Sets alternative addresses, which are dialled whenever no connection is up. */
  alsoAt(addresses: readonly string[]): void {
    this.#alternativeAddresses = addresses;
    this.dial();
  }

  send(frame: PackedFrame): boolean {
    simulator?.runs.sent();
    return this.#serving?.send(frame) ?? false;
  }

  ping(data: Buffer): void {
    this.#serving?.ping(data);
  }

  redial(): void {
    for (const connection of this.#connections.values()) connection.redial();
  }

  /** Redials if the connection has been skipping its pings, because it would notice a dead peer late. */
  redialIfResting(): void {
    this.#serving?.redialIfResting();
  }

  /** Dials without waiting for the backoff, because the member has just proved to be up. */
  hurry(hasAccepted = false): void {
    for (const connection of this.#connections.values()) connection.hurry(hasAccepted);
  }

  close(): void {
    this.#closed = true;
    this.#serving = null;
    for (const connection of this.#connections.values()) connection.close();
  }

  #addressesToDial(): readonly string[] {
    const former = this.#formerAddress === null ? [] : [this.#formerAddress];
    if (this.#serving === null) return [this.#address, ...former, ...this.#alternativeAddresses];
    const { address } = this.#serving;
    return address === this.#formerAddress ? [address, this.#address] : [address];
  }

  #connectionTo(address: string): LaneConnection {
    const { meet, onDown, onMissed, onUp } = this.#options;
    const connection: LaneConnection = new LaneConnection({
      ...this.#options,
      address,
      meet: (peer) => meet(peer, address),
      onUp: (peer) => {
        this.#serving = connection;
        this.#lastWelcome = peer;
        if (address === this.#address) this.#formerAddress = null;
        this.dial();
        onUp(peer, address);
      },
      onMissed: () => {
        this.#hasMissed ||= address === this.#address;
        onMissed?.(address);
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
