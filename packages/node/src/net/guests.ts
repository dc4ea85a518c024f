import type { Socket } from "node:net";
import { performance } from "@raftkv/base/timers";

/** More guests than this evict each other, which bounds their file descriptors. */
const GUESTS_MAX = 64;

interface Guest {
  /** The client's address, with its name if that is known. */
  readonly sender: string;
  readonly leavesAtMs: number;
}

/**
 * A *guest* is a connection that has no place within the limit on connections. A full node cannot know who connects
 * before the login, so it lets the connection stay for a short time, in which it may earn a place in the reserve (C7).
 *
 * A connection without a login on a node that has capacity is *tolerated*: it may stay until its place is needed. A deleted
 * user's clients connect again by themselves, and would otherwise take their places back.
 */
export class Guests {
  /** The oldest guest comes first. */
  readonly #guests = new Map<Socket, Guest>();
  /** The senders of the tolerated connections, oldest first. */
  readonly #tolerated = new Map<Socket, string>();
  readonly #watched = new WeakSet<Socket>();
  readonly #stayMs: number;
  readonly #onEvicted: (socket: Socket) => void;

  constructor(stayMs: number, onEvicted: (socket: Socket) => void) {
    this.#stayMs = stayMs;
    this.#onEvicted = onEvicted;
  }

  get size(): number {
    return this.#guests.size;
  }

  /** Is true if a few more guests would begin to evict each other. */
  get isCrowded(): boolean {
    return this.#guests.size > (GUESTS_MAX * 3) / 4;
  }

  get tolerated(): number {
    return this.#tolerated.size;
  }

  /** Returns true if the connection has no place. */
  has(socket: Socket): boolean {
    return this.#guests.has(socket) || this.#tolerated.has(socket);
  }

  tolerate(socket: Socket, sender: string): void {
    if (this.has(socket) || socket.destroyed) return;
    this.#tolerated.set(socket, sender);
    this.#forgetOnClose(socket);
  }

  /** Makes a guest of the connection that has been tolerated longest, if there is one. */
  displace(): void {
    const [oldest] = this.#tolerated;
    if (oldest !== undefined) this.add(...oldest);
  }

  /** Adding a guest again can shorten its stay, but never lengthens it. */
  add(socket: Socket, sender: string, stayMs = this.#stayMs): void {
    if (socket.destroyed) return;
    const known = this.#guests.get(socket);
    const leavesAtMs = Math.min(known?.leavesAtMs ?? Infinity, performance.now() + stayMs);
    this.#guests.set(socket, { sender, leavesAtMs });
    this.#tolerated.delete(socket);
    this.#forgetOnClose(socket);
    if (this.#guests.size > GUESTS_MAX) this.#evict(this.#oldestOfLargestSender());
  }

  /** Lets the connection stay for good. */
  keep(socket: Socket): void {
    this.#guests.delete(socket);
    this.#tolerated.delete(socket);
  }

  look(nowMs: number): void {
    for (const [socket, { leavesAtMs }] of this.#guests) if (nowMs >= leavesAtMs) this.#evict(socket);
  }

  #forgetOnClose(socket: Socket): void {
    if (this.#watched.has(socket)) return;
    this.#watched.add(socket);
    socket.once("close", () => this.keep(socket));
  }

  /** A program that reconnects in a loop thus evicts its own connections, and not one whose login is under way. */
  #oldestOfLargestSender(): Socket {
    const counts = new Map<string, number>();
    for (const { sender } of this.#guests.values()) counts.set(sender, (counts.get(sender) ?? 0) + 1);
    const most = Math.max(...counts.values());
    return [...this.#guests].find(([, { sender }]) => counts.get(sender) === most)?.[0] as Socket;
  }

  #evict(socket: Socket): void {
    this.#guests.delete(socket);
    this.#onEvicted(socket);
    socket.destroy();
  }
}
