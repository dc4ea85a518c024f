import type { Socket } from "node:net";
import { WebSocket } from "ws";
import {
  LinkProgress,
  PEER_NAME_HEADER,
  PEER_PATH,
  PEER_VERSION_MAX,
  PEER_VERSION_MIN,
  decodePeerWelcome,
  encodePeerHello,
  withHead,
} from "@raftkv/protocol";
import type { AnyLane, PackedFrame, PeerAcceptance, PeerIdentity } from "@raftkv/protocol";
import { clearInterval, clearTimeout, setInterval, setTimeout, type Timer } from "@raftkv/protocol/timers";
import type { Logger } from "../log-lines/logger.js";
import { refusalOf, whyNotDialled } from "../net/tls/dial-errors.js";
import type { LiveCertificates } from "../net/tls/live-certificates.js";

const HANDSHAKE_MS = 3_000;
const PING_MS = 1_000;
/** Pings without an answer after which a connection counts as dead: the other end may be gone without a word. */
const PINGS_UNANSWERED_MAX = 3;
const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 1_000;
/** Raft's own window is far below; what goes over it is dropped, and Raft sends it again. */
const BUFFERED_BYTES_MAX = 64 * 1024 * 1024;

export interface LaneOptions {
  readonly lane: AnyLane;
  /** Of this node. */
  readonly name: string;
  readonly peerName: string;
  readonly address: string;
  readonly frameBytesMax: number;
  /** Null: without TLS. */
  readonly certificates: LiveCertificates | null;
  readonly logger: Logger;
  readonly identity: () => PeerIdentity;
  /** Judges the other's answer; null takes it. */
  readonly meet: (peer: PeerIdentity) => string | null;
  /** The other does not take this node. */
  readonly onRefused: (code: string) => void;
  readonly onUp: (peer: PeerAcceptance) => void;
  /** Takes what the other sends behind its welcome. An exception cuts the connection (C6). */
  readonly onFrame?: (bytes: Buffer) => void;
  readonly onDown: () => void;
  /** Sets the timer for the next try; `setTimeout` unless given. */
  readonly retryAfter?: (dial: () => void, delayMs: number) => Timer;
}

/** A zero mask leaves the bytes as they are, and both ends skip the work. Masks guard proxies against browsers only. */
function zeroMask(mask: Buffer): void {
  mask.fill(0);
}

/** One dialled connection, over which this node sends to one peer; it dials again for as long as it is open. */
export class LaneConnection {
  readonly #options: LaneOptions;
  #socket: WebSocket | null = null;
  /** What is below that one, once it is there. */
  #stream: Socket | null = null;
  #up = false;
  #closed = false;
  #retryMs = RETRY_MS_MIN;
  #retryTimer: Timer | null = null;
  /** The last try ended by a word of one of the two ends. */
  #wasRefused = false;
  #pingTimer: Timer | null = null;
  #pingsUnanswered = 0;
  /** The last complaint that was logged: the same one is not told twice in a row. */
  #complaint: string | null = null;

  constructor(options: LaneOptions) {
    this.#options = options;
  }

  get address(): string {
    return this.#options.address;
  }

  get up(): boolean {
    return this.#up;
  }

  dial(): void {
    this.#retryTimer = null;
    this.#wasRefused = false;
    const socket = this.#open();
    if (socket === null) return;
    this.#socket = socket;
    socket.on("upgrade", (response) => {
      if (socket === this.#socket) this.#stream = response.socket;
    });
    socket.on("open", () => {
      const { identity, lane, peerName } = this.#options;
      socket.send(
        encodePeerHello({
          ...identity(),
          versionMin: PEER_VERSION_MIN,
          versionMax: PEER_VERSION_MAX,
          to: peerName,
          lane,
        }),
      );
      this.#startPings(socket);
    });
    socket.on("message", (data) => this.#answered(socket, data as Buffer));
    socket.on("pong", () => {
      this.#pingsUnanswered = 0;
      // It lasts. One that the other end cuts for whatever comes over it would be made anew fifty times a second.
      if (this.#up) this.#retryMs = RETRY_MS_MIN;
    });
    socket.on("unexpected-response", (_request, response) => this.#refused(socket, refusalOf(response)));
    socket.on("error", (error) => {
      // After a refusal it is only that this end gave up.
      if (!this.#wasRefused) this.#complain(whyNotDialled(error, this.#options.certificates !== null));
    });
    socket.on("close", () => this.#lost(socket));
  }

  /** Null when the address is none: it may stand in the log all the same, and must not end whoever reads it. */
  #open(): WebSocket | null {
    const { address, certificates, frameBytesMax, name } = this.#options;
    try {
      return new WebSocket(`${certificates === null ? "ws" : "wss"}://${address}${PEER_PATH}`, {
        ...certificates?.memberDial,
        headers: { [PEER_NAME_HEADER]: name },
        perMessageDeflate: false,
        maxPayload: frameBytesMax,
        handshakeTimeout: HANDSHAKE_MS,
        generateMask: zeroMask,
      });
    } catch (error) {
      this.#complain((error as Error).message);
      return null;
    }
  }

  /** Returns false when the bytes were dropped: Raft expects a network that loses. */
  send(frame: PackedFrame): boolean {
    if (!this.#up || this.#socket === null || this.#stream === null) return false;
    if (this.#socket.readyState !== WebSocket.OPEN || this.#socket.bufferedAmount > BUFFERED_BYTES_MAX)
      return false;
    // Head and frame in one piece; `ws` would write them as two.
    this.#stream.write(withHead(frame, true));
    return true;
  }

  /** Sends a ping with this data, if there is a connection. */
  ping(data: Buffer): void {
    if (this.#up && this.#socket?.readyState === WebSocket.OPEN) this.#socket.ping(data);
  }

  /** Gives up the connection, if there is one, for a new one with a new handshake. */
  redial(): void {
    this.#retryMs = RETRY_MS_MIN;
    this.#socket?.terminate();
  }

  /**
   * The other end has just dialled, so it is there: what waits for its next try, up to a second and a half, dials now. Not
   * behind a refusal, which would only come again.
   */
  hurry(): void {
    if (this.#retryTimer === null || this.#wasRefused) return;
    clearTimeout(this.#retryTimer);
    this.dial();
  }

  close(): void {
    this.#closed = true;
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer);
    this.#retryTimer = null;
    this.#socket?.terminate();
  }

  #answered(socket: WebSocket, data: Buffer): void {
    if (socket !== this.#socket || this.#closed || this.#wasRefused) return;
    try {
      if (this.#up) {
        this.#options.onFrame?.(data);
        return;
      }
      const welcome = decodePeerWelcome(data);
      if (!welcome.accepted) {
        this.#refused(socket, welcome.message);
        this.#options.onRefused(welcome.code);
        return;
      }
      const refusal = this.#options.meet(welcome);
      if (refusal !== null) {
        this.#refused(socket, refusal);
        return;
      }
      // What the other said of the members may have made this connection needless.
      if (this.#closed) return;
      this.#up = true;
      this.#complaint = null;
      this.#options.onUp(welcome);
    } catch (error) {
      this.#refused(socket, (error as Error).message);
    }
  }

  #refused(socket: WebSocket, message: string): void {
    this.#retryMs = RETRY_MS_MAX;
    this.#wasRefused = true;
    this.#complain(message);
    socket.terminate();
  }

  #complain(message: string): void {
    if (message === this.#complaint || this.#closed) return;
    this.#complaint = message;
    const { address, lane, logger, peerName } = this.#options;
    logger.warn({ peer: peerName, address, lane }, `no connection to ${peerName}: ${message}`);
  }

  #startPings(socket: WebSocket): void {
    this.#pingsUnanswered = 0;
    const progress = new LinkProgress();
    this.#pingTimer = setInterval(() => {
      // What the system holds of it comes on top.
      if (this.#stream !== null && progress.hasMoved(this.#stream))
        this.#pingsUnanswered = -PINGS_UNANSWERED_MAX;
      if (this.#pingsUnanswered >= PINGS_UNANSWERED_MAX) {
        this.#complain("it does not answer any more");
        socket.terminate();
        return;
      }
      this.#pingsUnanswered += 1;
      socket.ping();
    }, PING_MS);
  }

  #lost(socket: WebSocket): void {
    if (socket !== this.#socket) return;
    this.#socket = null;
    this.#stream = null;
    if (this.#pingTimer !== null) clearInterval(this.#pingTimer);
    const wasUp = this.#up;
    this.#up = false;
    if (wasUp && !this.#closed) this.#options.onDown();
    // Whoever was told may have closed it.
    if (this.#closed) return;
    // Jitter keeps the members from dialling in step.
    const delay = this.#retryMs * (0.5 + Math.random());
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX);
    this.#retryTimer = (this.#options.retryAfter ?? setTimeout)(() => this.dial(), delay);
  }
}
