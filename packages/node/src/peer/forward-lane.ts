import { PEER_VERSION_OF_FORWARD } from "@raftkv/protocol";
import type { PackedFrame } from "@raftkv/protocol";
import type { ReplyChannel } from "./acceptor.js";
import { LaneConnection } from "./lane.js";
import type { Dialling } from "./member-lane.js";

/** Both ends of the lane `forward` at one node. Whatever they throw cuts the connection (C6). */
export interface ForwardEnds {
  /** A member asks this node as its leader. */
  onCalls(bytes: Buffer, back: ReplyChannel): void;
  onAnswers(bytes: Buffer): void;
  onUp(): void;
  /** Nothing that was sent to this member will be answered. */
  onDown(member: string): void;
}

/**
 * The lane over which this node asks one member what only the leader does. It is dialled on first use, to where the control lane has found
 * the member, and ends with that lane: so it is never dialled to a member that is away, or whose version does not know it.
 */
export class ForwardLane {
  readonly #dialling: Dialling;
  readonly #ends: () => ForwardEnds;
  #found: { readonly address: string; readonly version: number } | null = null;
  #connection: LaneConnection | null = null;

  constructor(dialling: Dialling, ends: () => ForwardEnds) {
    this.#dialling = dialling;
    this.#ends = ends;
  }

  /** The member runs a version that takes nothing over this lane. */
  get isUnknownThere(): boolean {
    return this.#found !== null && this.#found.version < PEER_VERSION_OF_FORWARD;
  }

  /** Tells whether frames can be sent now. If not, it dials when it can, and `onUp` follows. */
  open(): boolean {
    if (this.#connection !== null) return this.#connection.up;
    if (this.#found === null || this.isUnknownThere) return false;
    const { address } = this.#found;
    const { meet, peerName } = this.#dialling;
    this.#connection = new LaneConnection({
      ...this.#dialling,
      lane: "forward",
      address,
      meet: (peer) => meet(peer, address),
      onFrame: (bytes) => this.#ends().onAnswers(bytes),
      onUp: () => this.#ends().onUp(),
      onDown: () => this.#ends().onDown(peerName),
    });
    this.#connection.dial();
    return false;
  }

  /** False: nothing of it was sent. */
  send(frame: PackedFrame): boolean {
    return this.#connection?.send(frame) ?? false;
  }

  /** The control lane is up, to this address and with this version of the peer protocol. */
  found(address: string, version: number): void {
    this.close();
    this.#found = { address, version };
  }

  /** Nothing is dialled until the member is found again. */
  close(): void {
    const connection = this.#connection;
    this.#found = null;
    this.#connection = null;
    if (connection === null) return;
    connection.close();
    this.#ends().onDown(this.#dialling.peerName);
  }
}
