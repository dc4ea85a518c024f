import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { WebSocket, WebSocketServer } from "ws";
import { ProtocolError, isMemberName, withHead } from "@raftkv/protocol";
import {
  PEER_HELLO_BYTES_MAX,
  PEER_NAME_HEADER,
  PEER_PATH,
  PEER_VERSION_MAX,
  PEER_VERSION_MIN,
  RELAYED_HEADER,
  RELAY_PATH,
  decodePeerHello,
  decodeRelayed,
  encodePeerRefusal,
  encodePeerWelcome,
} from "@raftkv/protocol/peer";
import type { PackedFrame } from "@raftkv/protocol";
import type { ClientOrigin, PeerHello, PeerIdentity, PeerRefusalCode } from "@raftkv/protocol/peer";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import { Periodic } from "../scheduling/periodic.js";
import { ConnectionGate, remoteOf } from "../net/connection-gate.js";
import { STOP_ALL } from "./formation/check-peer.js";
import type { PeerRefusal } from "./formation/peer-refusals.js";
import type { HostPort } from "../settings/host-port.js";
import { createHttpServer } from "../net/http-server.js";
import { listen } from "../net/listen.js";
import type { Logger } from "../log-lines/logger.js";
import { refuseWithStatus } from "../net/refuse-upgrade.js";
import { RepeatedLines } from "../log-lines/repeated-lines.js";
import type { LiveCertificates } from "../net/tls/live-certificates.js";

const CLOSE_REFUSED = 1008;
/** The time a rejected peer has to read the reason before its connection is closed. */
const REFUSED_MS = 1_000;
const MISDIRECTED = 421;
/** A small limit is enough, because every plain HTTP request to this address is rejected immediately. */
const HTTP_REQUESTS_MAX = 16;
/** The interval for checking the certificate files, and for finding connections that do not read their responses. */
const CHECK_MS = 250;

/** Limits on the resources that connections to the peer address may use (C7). */
export interface AcceptorLimits {
  /** The time allowed from connecting until the peer's first message, the hello, is complete. */
  readonly handshakeMs: number;
  /** The most connections that have not sent a hello yet. */
  readonly waiting: number;
  /** The largest frame from a member. Before the hello, the limit is `PEER_HELLO_BYTES_MAX`. */
  readonly frameBytes: number;
}

/** Sends replies over a connection that a peer has dialled. */
export interface ReplyChannel {
  readonly closed: boolean;
  /** Drops the frame if the connection is closed. */
  send(frame: PackedFrame): void;
}

export interface AcceptorOptions {
  readonly listen: HostPort;
  /** Null if TLS is off. */
  readonly certificates: LiveCertificates | null;
  readonly limits: AcceptorLimits;
  readonly logRepeatMs: number;
  readonly logger: Logger;
  readonly identity: () => PeerIdentity;
  /** Checks and stores the identity in a peer's hello. Returns the reason to reject the peer, or null. */
  readonly meet: (peer: PeerIdentity) => PeerRefusal | null;
  /** Called when a peer connects that expected a different member at this address. */
  readonly onMisdirected: (peer: PeerIdentity) => void;
  readonly onGreeted: (peer: PeerHello) => void;
  /** Handles a frame from an accepted peer. If it throws, the connection is closed (C6). */
  readonly onFrame: (peer: PeerHello, bytes: Buffer, back: ReplyChannel) => void;
  /** Takes over the upgrade of a client whose connection a member relays (C13). */
  readonly onRelayed: (request: IncomingMessage, socket: Socket, head: Buffer, client: ClientOrigin) => void;
  /** Sees each connection of a member before it is accepted, and may destroy it. */
  readonly onSocket?: ((caller: string | null, socket: Socket) => void) | undefined;
  readonly onPing: (peer: PeerHello, data: Buffer) => void;
  /** Called when this peer's last connection of one kind ("lane", such as control or bulk) has closed. */
  readonly onLost: (peer: PeerHello) => void;
}

/** Listens on the peer address and accepts the connections that other members dial. */
export class PeerAcceptor {
  readonly #options: AcceptorOptions;
  readonly #http: Server;
  readonly #sockets: WebSocketServer;
  readonly #gate: ConnectionGate;
  readonly #lines: RepeatedLines;
  /** Counts open connections per peer and lane. A new one often arrives before the old one is known to be dead. */
  readonly #connectionCounts = new Map<string, number>();
  readonly #peers = new Map<WebSocket, PeerHello>();
  readonly #relayedSockets = new Set<Socket>();
  #checkTimer: Periodic | null = null;
  #cutCount = 0;
  #refused = 0;

  constructor(options: AcceptorOptions) {
    this.#options = options;
    const { certificates, limits, logRepeatMs, logger } = options;
    this.#lines = new RepeatedLines(logger, logRepeatMs);
    this.#gate = new ConnectionGate({
      who: "members",
      handshakeMs: limits.handshakeMs,
      waitingMax: limits.waiting,
      requestsMax: HTTP_REQUESTS_MAX,
      unreadMs: limits.handshakeMs,
      lines: this.#lines,
      onTurnedAway: () => (this.#refused += 1),
      onRequest: (_request, response) => misdirected(response),
      onUpgrade: (request, socket, head) => this.#upgrade(request, socket, head),
      wantsCertificates: certificates?.areWanted ?? false,
    });
    this.#http = createHttpServer(limits.handshakeMs, certificates);
    this.#gate.guard(this.#http);
    this.#sockets = new WebSocketServer({
      noServer: true,
      perMessageDeflate: false,
      maxPayload: limits.frameBytes,
    });
  }

  get waiting(): number {
    return this.#gate.waiting;
  }

  /** The number of connections closed because of invalid data or a timeout. */
  get cutCount(): number {
    return this.#cutCount;
  }

  /** The number of connections that were rejected, or evicted to make room for others. */
  get refused(): number {
    return this.#refused;
  }

  /** The expiry of this node's peer certificate in milliseconds since 1970, or null without TLS. */
  get certificateExpiresAtMs(): number | null {
    return this.#options.certificates?.expiresAtMs ?? null;
  }

  async listen(): Promise<HostPort> {
    const bound = await listen(this.#http, this.#options.listen);
    this.#checkTimer = new Periodic(() => {
      const nowMs = performance.now();
      this.#options.certificates?.look(nowMs);
      this.#gate.look(nowMs);
    }, CHECK_MS);
    return bound;
  }

  async close(): Promise<void> {
    this.#checkTimer?.stop();
    for (const socket of this.#sockets.clients) socket.terminate();
    for (const socket of this.#relayedSockets) socket.destroy();
    this.#sockets.close();
    this.#gate.close();
    this.#lines.close();
    await new Promise<void>((resolve) => {
      this.#http.close(() => resolve());
      this.#http.closeAllConnections();
    });
  }

  /** Whether the server has dialled this node and is still connected. */
  has(serverId: string, lane: PeerHello["lane"]): boolean {
    return this.#connectionCounts.has(`${serverId}/${lane}`);
  }

  /** Closes the connections of the peers that match `isCut`. The peers learn the reason when they reconnect. */
  cut(isCut: (peer: PeerHello) => boolean): void {
    for (const [socket, peer] of this.#peers) if (isCut(peer)) socket.terminate();
  }

  #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    const claimedName = request.headers[PEER_NAME_HEADER]?.toString() ?? null;
    if (request.url === RELAY_PATH) {
      this.#acceptRelayed(request, socket, head);
    } else if (request.url !== PEER_PATH) {
      refuseWithStatus(socket, `${MISDIRECTED} Misdirected Request`);
    } else if (claimedName !== null && !isMemberName(claimedName)) {
      refuseWithStatus(socket, "400 Bad Request");
    } else {
      this.#options.onSocket?.(claimedName, socket);
      if (socket.destroyed) return;
      this.#sockets.handleUpgrade(request, socket, head, (webSocket) =>
        this.#connected(webSocket, socket, claimedName),
      );
    }
  }

  /** Only a member of this cluster may vouch for a client, as only a member may forward a user's write (R25). */
  #acceptRelayed(request: IncomingMessage, socket: Socket, head: Buffer): void {
    const relayed = decodeRelayed(request.headers[RELAYED_HEADER]?.toString() ?? "");
    const { clusterId, members } = this.#options.identity();
    const member = members.find(({ serverId }) => serverId === relayed?.serverId);
    if (relayed?.clusterId !== clusterId || member === undefined) {
      this.#refused += 1;
      refuseWithStatus(socket, "502 the leader does not know the relaying node as a member");
      return;
    }
    this.#options.onSocket?.(member.name, socket);
    if (socket.destroyed) return;
    this.#gate.admitted(socket);
    socket.once("close", () => this.#relayedSockets.delete(socket));
    this.#relayedSockets.add(socket);
    this.#options.onRelayed(request, socket, head, relayed.client);
  }

  /** @param claimedName the peer's name from the upgrade request, or null if the peer's version does not send its name. */
  #connected(socket: WebSocket, stream: Socket, claimedName: string | null): void {
    // `peer` is null until the hello is accepted. `isOver` is set when the peer is refused or cut off, and its later
    // messages are ignored.
    let peer: PeerHello | null = null;
    let isOver = false;
    const { handshakeMs } = this.#options.limits;
    const name = (): string => peer?.name ?? claimedName ?? `an unidentified peer at ${remoteOf(stream)}`;
    const cut = (why: string): void => {
      if (isOver) return;
      isOver = true;
      this.#cut(socket, name(), why);
    };
    const deadline = setTimeout(() => cut("no hello came in time"), handshakeMs);
    const back = replyChannel(socket, stream);
    const bytesBefore = stream.bytesRead;
    // `ws` only delivers complete frames, so the size of a partial hello is limited here.
    const limitHelloSize = (): void => {
      if (stream.bytesRead - bytesBefore > PEER_HELLO_BYTES_MAX)
        cut(`its hello is larger than ${PEER_HELLO_BYTES_MAX} bytes`);
    };
    const onHello = (data: Buffer): void => {
      clearTimeout(deadline);
      stream.off("data", limitHelloSize);
      peer = this.#answerHello(socket, data, claimedName);
      isOver = peer === null;
      if (peer !== null) this.#admit(peer, socket, stream);
    };
    stream.on("data", limitHelloSize);
    socket.on("message", (data) => {
      if (isOver) return;
      try {
        if (peer === null) onHello(data as Buffer);
        else this.#options.onFrame(peer, data as Buffer, back);
      } catch (error) {
        cut((error as Error).message);
      }
    });
    socket.on("ping", (data) => {
      if (peer !== null && !isOver) this.#options.onPing(peer, data);
    });
    socket.on("error", (error) => cut(error.message));
    socket.on("close", () => {
      clearTimeout(deadline);
      this.#peers.delete(socket);
      if (peer !== null) this.#count(peer, -1);
    });
  }

  /** Sends a welcome and returns the hello, or sends a refusal and returns null. */
  #answerHello(socket: WebSocket, data: Buffer, claimedName: string | null): PeerHello | null {
    const hello = decodePeerHello(data);
    if (claimedName !== null && claimedName !== hello.name)
      throw new ProtocolError(`the upgrade request names ${claimedName}, but the hello names another member`);
    const refusal = this.#refusalOf(hello);
    if (refusal !== null) {
      const { code, message } = refusal;
      this.#refused += 1;
      this.#lines.warn(
        `refused a member: ${code}`,
        { peer: hello.name, code },
        `refused ${hello.name}: ${message}`,
      );
      socket.send(encodePeerRefusal(code, message));
      socket.close(CLOSE_REFUSED);
      setTimeout(() => socket.terminate(), REFUSED_MS).unref();
      return null;
    }
    // The welcome confirms that this node has stored the peer's identity, so it must come after `meet` (R25).
    socket.send(encodePeerWelcome(this.#options.identity(), Math.min(hello.versionMax, PEER_VERSION_MAX)));
    return hello;
  }

  #admit(peer: PeerHello, socket: WebSocket, stream: Socket): void {
    this.#gate.admitted(stream);
    this.#peers.set(socket, peer);
    this.#count(peer, 1);
    this.#options.onGreeted(peer);
  }

  #refusalOf(hello: PeerHello): { readonly code: PeerRefusalCode; readonly message: string } | null {
    const { name } = this.#options.identity();
    if (hello.versionMin > PEER_VERSION_MAX || hello.versionMax < PEER_VERSION_MIN) {
      return {
        code: "UNSUPPORTED_VERSION",
        message:
          `${hello.name} speaks peer protocol ${hello.versionMin} to ${hello.versionMax}, ` +
          `${name} speaks ${PEER_VERSION_MIN} to ${PEER_VERSION_MAX}: ${STOP_ALL}`,
      };
    }
    if (hello.to === name) return this.#options.meet(hello);
    this.#options.onMisdirected(hello);
    return { code: "WRONG_NODE", message: `this is ${name}, not ${hello.to}` };
  }

  #count(peer: PeerHello, change: 1 | -1): void {
    const key = `${peer.serverId}/${peer.lane}`;
    const count = (this.#connectionCounts.get(key) ?? 0) + change;
    if (count > 0) {
      this.#connectionCounts.set(key, count);
      return;
    }
    this.#connectionCounts.delete(key);
    this.#options.onLost(peer);
  }

  #cut(socket: WebSocket, name: string, why: string): void {
    this.#cutCount += 1;
    this.#lines.warn(
      "cut a member's connection",
      { peer: name, error: why },
      `cut the connection of ${name}: ${why}`,
    );
    socket.terminate();
  }
}

function replyChannel(socket: WebSocket, stream: Socket): ReplyChannel {
  return {
    get closed() {
      return socket.readyState !== WebSocket.OPEN;
    },
    send(frame) {
      // Write the header and the frame together. `ws` would use two writes.
      if (!this.closed) stream.write(withHead(frame, false));
    },
  };
}

/** Answers a client that mistook the peer address for the client address. */
function misdirected(response: ServerResponse): void {
  response.writeHead(MISDIRECTED, { "content-type": "text/plain" });
  response.end("this is raftkv's address for other nodes; connect to the client address instead\n");
}
