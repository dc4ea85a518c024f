import type { Socket } from "node:net";
import type { PackedFrame } from "@raftkv/protocol";
import { parseHostPort } from "../settings/host-port.js";
import type { ReplyChannel } from "./acceptor.js";
import { LaneConnection } from "./lane.js";
import type { Dialling } from "./member-lane.js";
import { dialRelay } from "./relay-dial.js";
import type { RelayedUpgrade } from "./relay-dial.js";

/** A node's handlers for both directions of the `forward` lane. If a handler throws, the connection is closed (C6). */
export interface ForwardEnds {
  /** Handles requests that a member forwards to this node as the leader. */
  onCalls(bytes: Buffer, back: ReplyChannel): void;
  onAnswers(bytes: Buffer): void;
  onUp(): void;
  /** Called when the connection is lost. Requests already sent to this member will not be answered. */
  onDown(member: string): void;
}

/**
 * The connection ("lane") over which this node forwards client requests to the leader. It is dialled on first use, and
 * only while the control lane, which carries heartbeats, is up. It is therefore never dialled to a member that is down.
 */
export class ForwardLane {
  readonly #dialling: Dialling;
  readonly #ends: () => ForwardEnds;
  /** The member's address, or null while the control lane is down. */
  #address: string | null = null;
  #connection: LaneConnection | null = null;

  constructor(dialling: Dialling, ends: () => ForwardEnds) {
    this.#dialling = dialling;
    this.#ends = ends;
  }

  /** Returns whether frames can be sent now. If not, the lane is dialled if possible, and `onUp` reports success. */
  open(): boolean {
    if (this.#connection !== null) return this.#connection.up;
    if (this.#address === null) return false;
    const address = this.#address;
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

  send(frame: PackedFrame): boolean {
    return this.#connection?.send(frame) ?? false;
  }

  /** Opens a separate connection for one relayed client. Returns null while the control lane is down. */
  relay(upgrade: RelayedUpgrade): Socket | null {
    const address = parseHostPort(this.#address ?? "");
    return address === null ? null : dialRelay(address, this.#dialling, upgrade);
  }

  /** Records that the control lane is connected to `address`. */
  found(address: string): void {
    this.close();
    this.#address = address;
  }

  /** Closes the lane. It is not dialled again until the next call to `found`. */
  close(): void {
    const connection = this.#connection;
    this.#address = null;
    this.#connection = null;
    if (connection === null) return;
    connection.close();
    this.#ends().onDown(this.#dialling.peerName);
  }
}
