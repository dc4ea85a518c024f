import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { simulator } from "@raftkv/base";
import type { LeaderHint } from "@raftkv/protocol";
import type { ClientOrigin } from "@raftkv/protocol/peer";
import { WORDING } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import type { ClientAddress } from "../net/client-address.js";
import type { MonitoredConnection } from "../net/connection-monitor.js";
import { refuseUpgrade, refuseWithStatus } from "../net/refuse-upgrade.js";
import type { ForwardLane } from "../peer/forward-lane.js";

/**
 * The number of relays per queue that may be connecting at once. The limit keeps a crowd of clients from evicting the
 * members' own handshakes at the leader's peer address.
 */
const DIALING_MAX = 16;
const UPGRADED = "HTTP/1.1 101";
const TO_LEADER = Symbol("to the leader");

export interface RelaysOptions {
  readonly address: ClientAddress;
  readonly name: string;
  readonly leader: () => LeaderHint | null;
  readonly laneTo: (member: string) => ForwardLane | null;
}

/**
 * Relays the connections of clients that cannot reach the leader (C13). This node copies bytes and reads no frame, so
 * the leader authenticates, limits and serves a relayed client as it does any other. A request for another member's
 * request for an endpoint such as `/health` is relayed in the same way. Since this node never learns the login, a relay
 * beyond the limit on connections remains a guest (see `Guests`).
 */
export class Relays {
  readonly #options: RelaysOptions;
  readonly #relays = new Set<Relay>();
  /**
   * The relays that have not been answered yet, oldest first. The first `DIALING_MAX` of each queue are dialing. Each
   * member's endpoints have their own queue, so that a member that hangs delays no other relay.
   */
  readonly #dialQueues = new Map<string | typeof TO_LEADER, Set<Relay>>();

  constructor(options: RelaysOptions) {
    this.#options = options;
  }

  /** Takes the upgrade of a client that asks for the leader. Returns false if this node is the leader itself. */
  take(request: IncomingMessage, socket: Socket, head: Buffer, client: ClientOrigin): boolean {
    const { leader, name } = this.#options;
    const to = leader()?.name;
    const key = request.headers["sec-websocket-key"] ?? "";
    if (to === name) return false;
    if (to === undefined) refuseWithStatus(socket, `502 node ${name} knows of no leader`);
    else if (key === "") refuseWithStatus(socket, "400 Bad Request");
    else this.#begin(socket, head, to, { client, key });
    return true;
  }

  /** Takes the upgrade of a client that asks for an endpoint of `member`. Returns false if this node is that member. */
  takePage(member: string, socket: Socket, client: ClientOrigin): boolean {
    const { laneTo, name } = this.#options;
    if (member === name) return false;
    if (laneTo(member) === null) refuseWithStatus(socket, `502 node ${name} knows no such member`);
    else this.#begin(socket, Buffer.alloc(0), member, { client, key: "" });
    return true;
  }

  /** Refuses the clients that still wait for the former leader, which may never answer, so that they ask again. */
  leaderChanged(): void {
    simulator?.mark(
      "the leader changes before it answers a relay",
      (this.#dialQueues.get(TO_LEADER)?.size ?? 0) > 0,
    );
    for (const relay of this.#dialQueues.get(TO_LEADER) ?? []) relay.refuse();
  }

  /** Destroys all relays. A close frame cannot be sent, because the copied bytes may end in the middle of a frame. */
  close(): void {
    for (const relay of this.#relays) relay.drop();
  }

  /** Creates and queues a relay. `key` is the client's WebSocket key, or "" for an endpoint. */
  #begin(
    socket: Socket,
    head: Buffer,
    to: string,
    upgrade: { readonly client: ClientOrigin; readonly key: string },
  ): void {
    const { address, laneTo, name } = this.#options;
    if (!address.admit(socket)) return void socket.destroy();
    address.gate.admitted(socket);
    const isPage = upgrade.key === "";
    const queue = this.#dialQueues.get(isPage ? to : TO_LEADER) ?? new Set();
    this.#dialQueues.set(isPage ? to : TO_LEADER, queue);
    const relay: Relay = new Relay(socket, head, {
      address,
      isPage,
      failure: `502 node ${name} does not reach ${isPage ? to : `the leader ${to}`}`,
      dial: () => laneTo(to)?.relay(upgrade) ?? null,
      onAnswered: () => dialNext(queue, relay),
      onEnded: () => {
        this.#relays.delete(relay);
        address.monitored.delete(relay);
        dialNext(queue, relay);
      },
    });
    this.#relays.add(relay);
    address.monitored.add(relay);
    if (queue.add(relay).size <= DIALING_MAX) relay.dial();
  }
}

/** Takes a relay out of its queue, and lets the first `DIALING_MAX` dial. Those already dialing ignore the call. */
function dialNext(queue: Set<Relay>, finishedRelay: Relay): void {
  if (!queue.delete(finishedRelay)) return;
  let dialing = 0;
  for (const next of queue) {
    next.dial();
    dialing += 1;
    if (dialing === DIALING_MAX) return;
  }
}

interface RelayOptions {
  readonly address: ClientAddress;
  readonly isPage: boolean;
  /** The HTTP status for a client whose upgrade does not reach the leader. */
  readonly failure: string;
  /** Returns null while this node has no connection to the leader. */
  readonly dial: () => Socket | null;
  readonly onAnswered: () => void;
  /** Called when both sockets have closed. */
  readonly onEnded: () => void;
}

/**
 * One client's connection, and the `#upstream` connection that continues it: to the leader or, for an endpoint, to the
 * requested member. The relay is `queued` until it may connect, `dialing` until the upgrade is answered, and then
 * `copying`. It is `over` once refused or dropped.
 */
class Relay implements MonitoredConnection {
  readonly #client: Socket;
  readonly #head: Buffer;
  readonly #options: RelayOptions;
  #upstream: Socket | null = null;
  #state: "queued" | "dialing" | "copying" | "over" = "queued";
  #openSockets = 0;
  #bytesRead = 0;
  #lastTrafficMs = performance.now();

  constructor(client: Socket, head: Buffer, options: RelayOptions) {
    this.#client = client;
    this.#head = head;
    this.#options = options;
    this.#trackSocket(client);
  }

  get unsentBytes(): number {
    return this.#client.writableLength;
  }

  get partialBytes(): number {
    return this.#upstream?.writableLength ?? 0;
  }

  dial(): void {
    if (this.#state !== "queued") return;
    this.#state = "dialing";
    const { address, dial, onAnswered } = this.#options;
    // The second socket counts as a client too, because the limit on clients guards the file descriptors (C7).
    if (!address.hasCapacity && !address.takesGuests) {
      address.turnAway("too many clients", this.#client);
      return this.refuse(`503 ${WORDING.tooManyConnections}`);
    }
    const upstream = dial();
    if (upstream === null) return this.refuse();
    this.#upstream = upstream;
    address.admit(upstream);
    this.#trackSocket(upstream);
    upstream.once("data", (answer: Buffer) => {
      if (this.#state !== "dialing") return;
      // A client must not be able to send anything to the peer address except within its WebSocket.
      if (answer.toString("latin1", 0, UPGRADED.length) === UPGRADED) this.#startCopying(upstream, answer);
      else {
        this.#giveUp();
        refuseUpgrade(this.#client, answer);
      }
      onAnswered();
    });
  }

  refuse(status = this.#options.failure): void {
    if (this.#state === "copying" || this.#state === "over") return;
    this.#giveUp();
    refuseWithStatus(this.#client, status);
  }

  /**
   * The periodic liveness check. The leader pings a quiet client, so a relay on which nothing moves has lost the
   * leader, the client or both.
   */
  look(nowMs: number, wasAsleep: boolean, silenceMs: number): void {
    const bytesRead = this.#client.bytesRead + (this.#upstream?.bytesRead ?? 0);
    const silentMs = nowMs - this.#lastTrafficMs;
    // An answer such as a hash can take minutes. Its member closes the connection if the request is late.
    const isComputing = this.#options.isPage && this.#state === "copying" && this.unsentBytes === 0;
    if (wasAsleep || isComputing || bytesRead !== this.#bytesRead) this.#lastTrafficMs = nowMs;
    else if (silentMs >= silenceMs) this.drop();
    else if (silentMs >= this.#options.address.limits.handshakeMs) this.refuse();
    this.#bytesRead = bytesRead;
  }

  drop(): void {
    this.#giveUp();
    this.#client.destroy();
  }

  #giveUp(): void {
    this.#state = "over";
    this.#upstream?.destroy();
  }

  #trackSocket(socket: Socket): void {
    this.#openSockets += 1;
    socket.on("error", () => socket.destroy());
    socket.once("end", () => this.#socketEnded(socket));
    socket.once("close", () => {
      this.#socketEnded(socket);
      this.#openSockets -= 1;
      if (this.#openSockets === 0) this.#options.onEnded();
    });
  }

  /** Closes the other socket, after it has sent the bytes that `socket` has delivered. */
  #socketEnded(socket: Socket): void {
    if (this.#state !== "copying") return socket === this.#client ? this.drop() : this.refuse();
    const other = socket === this.#client ? (this.#upstream as Socket) : this.#client;
    if (other.writable) other.once("finish", () => other.destroy()).end();
    // A client's socket allows half-open connections, so it would wait for the leader's last bytes.
    if (socket === this.#client) socket.destroy();
  }

  #startCopying(upstream: Socket, answer: Buffer): void {
    this.#state = "copying";
    this.#client.write(answer);
    if (this.#head.length > 0) upstream.write(this.#head);
    copy(upstream, this.#client);
    copy(this.#client, upstream);
  }
}

/** Stops reading while the other socket is full, so a relay holds no more than its sockets' buffers (C7). */
function copy(from: Socket, to: Socket): void {
  from.on("data", (bytes: Buffer) => {
    if (to.writable && !to.write(bytes)) from.pause();
  });
  to.on("drain", () => from.resume());
}
