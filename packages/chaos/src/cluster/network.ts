import type { Socket } from "node:net";
import { CLEAR, Listener, Link, readSender } from "@raftkv/server/proxy";
import type { Dial, Direction, Held, Quality } from "@raftkv/server/proxy";

/** A node's real listening addresses. */
export interface Place {
  readonly client: string;
  readonly peer: string;
}

/** Ends the members' TLS at the proxy and begins it anew, because only the plain text says who calls. */
export interface PeerTls {
  readonly accept: (inner: Socket) => Socket;
  readonly dial: Dial;
}

interface Node {
  readonly place: Place;
  readonly clients: Link;
  readonly clientListener: Listener;
  readonly peerListener: Listener;
}

const DIRECTIONS: readonly Direction[] = ["there", "back"];

/**
 * Proxies all traffic between nodes, and between clients and nodes. A node has one peer address, as recorded in the
 * log. Its incoming connections are routed through one link per caller, so that each direction between any two nodes
 * can be cut separately, even after membership changes.
 */
export class Network {
  readonly #nodes = new Map<string, Node>();
  /** The links, indexed by "caller callee". */
  readonly #peers = new Map<string, Link>();
  readonly #onUnknownSender: (what: string) => void;
  readonly #tls: PeerTls | undefined;

  /** @param onUnknownSender is called when a peer connection does not identify a known node. */
  constructor(onUnknownSender: (what: string) => void, tls?: PeerTls) {
    this.#onUnknownSender = onUnknownSender;
    this.#tls = tls;
  }

  /** @param beside an existing node whose current network faults the new node inherits. */
  async add(name: string, place: Place, beside: string | null): Promise<void> {
    const clients = new Link(place.client);
    this.#nodes.set(name, {
      place,
      clients,
      clientListener: await Listener.open((inner) => clients.take(inner)),
      peerListener: await Listener.open((inner) => this.#receive(this.#tls?.accept(inner) ?? inner, name)),
    });
    if (beside === null) return;
    copy(this.#node(beside).clients, clients);
    for (const other of this.#nodes.keys()) {
      if (other === name || other === beside) continue;
      copy(this.#peer(beside, other), this.#peer(name, other));
      copy(this.#peer(other, beside), this.#peer(other, name));
    }
  }

  has(name: string): boolean {
    return this.#nodes.has(name);
  }

  /** Returns the proxy address that other nodes use for this node. */
  peerAddress(name: string): string {
    return this.#node(name).peerListener.address;
  }

  /** Returns the proxy address that clients use for this node. */
  clientAddress(name: string): string {
    return this.#node(name).clientListener.address;
  }

  /** Connects a client to the node, under the faults of the node's client link. */
  takeClient(name: string, inner: Socket): void {
    this.#node(name).clients.take(inner);
  }

  /** Sets the quality of traffic from `from` to `to`, whichever of the two opened the connection. */
  setPeer(from: string, to: string, quality: Partial<Quality>): void {
    this.#peer(from, to).set("there", quality);
    this.#peer(to, from).set("back", quality);
  }

  isCut(one: string, other: string): boolean {
    return DIRECTIONS.some((direction) => this.#peers.get(`${one} ${other}`)?.quality(direction).cut);
  }

  setClient(name: string, direction: Direction, quality: Partial<Quality>): void {
    this.#node(name).clients.set(direction, quality);
  }

  /** Returns the number of connections broken. */
  dropPeer(one: string, other: string): number {
    return this.#peer(one, other).drop() + this.#peer(other, one).drop();
  }

  /** Returns the number of connections broken. */
  dropClient(name: string): number {
    return this.#node(name).clients.drop();
  }

  /** Returns how often data has had to wait on any link so far. */
  held(why: keyof Held): number {
    return this.#links.reduce((sum, { held }) => sum + held[why], 0);
  }

  /** Clears all faults. Queued data is delivered late, or with `dropHeld` its connections are broken. */
  heal({ dropHeld }: { readonly dropHeld: boolean }): void {
    for (const link of this.#links) {
      if (dropHeld) link.drop({ onlyHolding: true });
      for (const direction of DIRECTIONS) link.set(direction, CLEAR);
    }
  }

  async close(): Promise<void> {
    const listeners = [...this.#nodes.values()].flatMap(({ clientListener, peerListener }) => [
      clientListener,
      peerListener,
    ]);
    await Promise.all(listeners.map((listener) => listener.close()));
    for (const link of this.#links) link.drop();
  }

  get #links(): Link[] {
    return [...this.#peers.values(), ...[...this.#nodes.values()].map(({ clients }) => clients)];
  }

  #receive(inner: Socket, to: string): void {
    const onUnknownSender = (why: string): void => {
      inner.destroy();
      this.#onUnknownSender(`a connection to ${to} ${why}`);
    };
    readSender(inner, {
      onSender: (from) => {
        if (from === to || !this.has(from)) onUnknownSender(`is of ${from}`);
        else this.#peer(from, to).take(inner, this.#tls?.dial);
      },
      onUnknownSender,
    });
  }

  #peer(from: string, to: string): Link {
    const key = `${from} ${to}`;
    const link = this.#peers.get(key) ?? new Link(this.#node(to).place.peer);
    this.#peers.set(key, link);
    return link;
  }

  #node(name: string): Node {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`there is no ${name}`);
    return node;
  }
}

function copy(from: Link, into: Link): void {
  for (const direction of DIRECTIONS) into.set(direction, from.quality(direction));
}
