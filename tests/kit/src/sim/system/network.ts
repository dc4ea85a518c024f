import type { Random } from "@raftkv/node/internal/random";
import type { Machine } from "./machine.js";
import { NameServers } from "./name-servers.js";
import type { Socket } from "./socket.js";
import type { World } from "./world.js";

const RETRANSMIT_MS_MAX = 300;
const EPHEMERAL_PORT_MIN = 32_768;

/** Delays the packets from one machine to another. The opposite direction is not affected. */
export interface Impairment {
  readonly from: Machine;
  readonly to: Machine;
  /** The kind of connection, such as "control" or "bulk". Null affects all connections. */
  readonly lane: string | null;
  /** Infinity cuts the link. As with TCP, the packets then arrive in order once the link is back. */
  readonly delayMs: number;
}

export interface Listener {
  readonly machine: Machine;
  /** Returns the server's end of a new connection, or null to refuse it. */
  accept(remote: Socket): Socket | null;
}

/** The links between the machines. */
export class Network {
  readonly machines = new Map<string, Machine>();
  /** The keys are "address:port". */
  readonly listeners = new Map<string, Listener>();
  /** Each connection that such a machine opens fails with its error, as a TLS handshake would. */
  readonly handshakeErrors = new Map<Machine, Error>();
  readonly sockets = new Set<Socket>();
  readonly names: NameServers;
  latencyMs = 0.1;
  /** The probability that a packet takes up to a hundred times the usual latency. */
  slowPacketChance = 0;
  bytesPerMs = 100_000;
  /** Each connection of this machine has a rate of its own, and its long writes arrive piece by piece. */
  thinLink: { readonly machine: Machine; readonly bytesPerMs: number } | null = null;
  /** The number of bytes that the kernels accept for a connection before the receiver has read them. */
  windowBytes = 1024 * 1024;
  readonly #world: World;
  readonly #random: Random;
  readonly #impairments = new Set<Impairment>();
  #ports = 0;

  constructor(world: World) {
    this.#world = world;
    this.names = new NameServers(world);
    this.#random = world.random.fork();
  }

  /** Returns a function that ends the impairment. */
  impair(impairment: Impairment): () => void {
    this.#impairments.add(impairment);
    return () => {
      if (this.#impairments.delete(impairment)) this.retransmit();
    };
  }

  heal(): void {
    this.#impairments.clear();
    this.retransmit();
  }

  /** Makes every socket try again to deliver the packets that a cut has held back. */
  retransmit(): void {
    for (const socket of this.sockets) {
      if (!socket.isHeldBack) continue;
      this.#world.at(this.#world.nowMs + this.#random.magnitude(1, RETRANSMIT_MS_MAX), socket.deliver);
    }
  }

  isCut(socket: Socket): boolean {
    if (!socket.remote.isOn) return true;
    for (const impairment of this.#impairments)
      if (impairment.delayMs === Infinity && affects(impairment, socket)) return true;
    return false;
  }

  /** Returns the rate of a connection over the thin link, or null for any other. */
  thinRateOf({ owner, remote }: Socket): number | null {
    const link = this.thinLink;
    return link !== null && (owner.machine === link.machine || remote === link.machine)
      ? link.bytesPerMs
      : null;
  }

  travelMs(socket: Socket): number {
    const draw = this.#random.fraction();
    let ms = this.latencyMs * (draw < this.slowPacketChance ? this.#random.magnitude(2, 100) : 0.5 + draw);
    for (const impairment of this.#impairments)
      if (impairment.delayMs < Infinity && affects(impairment, socket)) ms += impairment.delayMs;
    return ms;
  }

  newPort(): number {
    this.#ports += 1;
    return EPHEMERAL_PORT_MIN + (this.#ports % EPHEMERAL_PORT_MIN);
  }
}

function affects({ from, lane, to }: Impairment, socket: Socket): boolean {
  return from === socket.owner.machine && to === socket.remote && (lane === null || lane === socket.lane);
}
