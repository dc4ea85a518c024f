import type { LookupAddress } from "node:dns";
import type { LookupFunction, Socket } from "node:net";
import { WebSocket } from "ws";
import { LinkProgress, withHead, isHangUp, tlsFaultOf } from "@raftkv/protocol";
import {
  PEER_NAME_HEADER,
  PEER_PATH,
  PEER_VERSION_MAX,
  PEER_VERSION_MIN,
  decodePeerWelcome,
  encodePeerHello,
} from "@raftkv/protocol/peer";
import type { PackedFrame } from "@raftkv/protocol";
import type { AnyLane, PeerAcceptance, PeerIdentity } from "@raftkv/protocol/peer";
import { lookupBy } from "@raftkv/protocol/internal/names";
import type { NameBook } from "@raftkv/protocol/internal/names";
import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/base/timers";
import { Periodic } from "../scheduling/periodic.js";
import type { Logger } from "../log-lines/logger.js";
import { refusalOf, whyNotDialled } from "../net/tls/dial-errors.js";
import type { LiveCertificates } from "../net/tls/live-certificates.js";
import { hostNameIn } from "./member-names.js";
import { decodeReason } from "./reason.js";
import type { Reason } from "./reason.js";

const HANDSHAKE_MS = 3_000;
/** RFC 6455 gives this code to a connection that ends without a close frame. */
const CLOSE_ABNORMAL = 1006;
const PING_MS = 1_000;
const PINGS_UNANSWERED_MAX = 3;
/** While data moves, the count of unanswered pings restarts here, which gives the kernel's buffers time to drain. */
const PINGS_UNANSWERED_AFTER_DATA = -PINGS_UNANSWERED_MAX;
/** An unused connection *rests*: it sends only every tenth ping, enough to keep firewalls from dropping it (R34). */
const RESTING_PINGS = 10;
/** The round trip is the shortest of the latest few, because a busy moment says nothing about distance. */
const TRIPS = { least: 3, most: 10 };
const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 1_000;
/** Frames are dropped while more than this many bytes are buffered. Raft's own window is much smaller. */
const BUFFERED_BYTES_MAX = 64 * 1024 * 1024;

export interface LaneOptions {
  readonly lane: AnyLane;
  /** This node's name. */
  readonly name: string;
  readonly peerName: string;
  readonly address: string;
  readonly frameBytesMax: number;
  /** Null if TLS is off. */
  readonly certificates: LiveCertificates | null;
  readonly names: NameBook;
  readonly logger: Pick<Logger, "warn">;
  readonly identity: () => PeerIdentity;
  /** Checks the peer's welcome. Returns the reason to reject the peer, or null. */
  readonly meet: (peer: PeerIdentity) => string | null;
  readonly onRefused: (reason: Reason, address: string) => void;
  readonly onUp: (peer: PeerAcceptance) => void;
  /** Handles the frames that follow the welcome. If it throws, the connection is closed (C6). */
  readonly onFrame?: (bytes: Buffer) => void;
  readonly onDown: () => void;
  /** Called when an attempt has ended without a connection. */
  readonly onMissed?: (address: string) => void;
  readonly retryAfter?: (dial: () => void, delayMs: number) => Timer;
}

/** Sets an all-zero WebSocket mask, so both ends can skip masking. Masking only protects proxies from browsers. */
function zeroMask(mask: Buffer): void {
  mask.fill(0);
}

/**
 * An outgoing connection to one peer, for one kind of traffic ("lane"). Until it is closed, it goes round
 * these states, and a failure or rejection in any of them leads to the last:
 * 1. Looking up, if the address has a host name. The handshake's time limit begins only afterwards (C25).
 * 2. Dialling (`#socket` is set): it connects, sends this node's hello, and waits for the peer's welcome.
 * 3. Up (`#up`): it sends frames, and pings to notice a dead peer.
 * 4. Waiting (`#retryTimer` is set): it dials again after an exponential backoff.
 *
 * The *control* lane carries heartbeats and votes, *bulk* carries entries, *snapshot* carries snapshots, and *forward*
 * carries clients' requests to the leader.
 */
export class LaneConnection {
  /** Whether an attempt has failed although something listens at the address. */
  wasReached = false;
  /** The cause of the peer's refusal, if that is the `lastError`. */
  lastCause: Reason["cause"] = null;
  readonly #options: LaneOptions;
  readonly #hostName: string | null;
  /** The host name's addresses in the current attempt. */
  #dialled: readonly LookupAddress[] = [];
  /** The socket of the current attempt or connection. It is null between attempts. */
  #socket: WebSocket | null = null;
  /** The socket underneath the WebSocket, once the upgrade has completed. */
  #rawSocket: Socket | null = null;
  /** Whether the welcome on the current socket has been accepted. */
  #up = false;
  /** Whether `close` was called, which ends the reconnecting. */
  #closed = false;
  #retryMs = RETRY_MS_MIN;
  #retryTimer: Timer | null = null;
  /** Whether the last attempt ended because one side rejected the other. */
  #wasRefused = false;
  #pingTimer: Periodic | null = null;
  #pingsUnanswered = 0;
  /** When the ping that is being timed was sent, or null. */
  #pingedAtMs: number | null = null;
  #tripsMs: number[] = [];
  /** The number of ping periods since data last moved. */
  #unusedPeriods = 0;
  /** Whether the connection has rested since the last pong. */
  #hasSkippedPings = false;
  /** The last warning logged, kept so that it is not logged twice in a row. */
  #lastWarning: string | null = null;

  constructor(options: LaneOptions) {
    this.#options = options;
    this.#hostName = hostNameIn(options.address);
  }

  get address(): string {
    return this.#options.address;
  }

  get up(): boolean {
    return this.#up;
  }

  /** The time of a round trip, or null while too few pings have been answered. */
  get tripMs(): number | null {
    return this.#tripsMs.length < TRIPS.least ? null : Math.min(...this.#tripsMs);
  }

  /** Why the connection is down, or null if it is up or no attempt has failed yet. */
  get lastError(): string | null {
    return this.#lastWarning;
  }

  dial(): void {
    this.#retryTimer = null;
    this.#wasRefused = false;
    if (this.#hostName === null) this.#connect({});
    else void this.#lookUp(this.#hostName);
  }

  async #lookUp(host: string): Promise<void> {
    const { names } = this.#options;
    const sayWhy = (): void => this.#warn(names.troubleWith(host) ?? `the lookup of ${host} is not answered`);
    const timer = setTimeout(sayWhy, HANDSHAKE_MS).unref();
    const addresses = await names.find(host).catch(sayWhy);
    clearTimeout(timer);
    if (this.#closed) return;
    this.#dialled = addresses ?? [];
    if (addresses) this.#connect({ lookup: lookupBy(() => addresses) });
    else this.#missed();
  }

  #connect(route: { readonly lookup?: LookupFunction }): void {
    const socket = this.#open(route);
    if (socket === null) return;
    this.#socket = socket;
    socket.on("upgrade", (response) => {
      if (socket === this.#socket) this.#rawSocket = response.socket;
    });
    socket.on("open", () => {
      this.#sendHello(socket);
      this.#startPings(socket);
    });
    socket.on("message", (data) => this.#onMessage(socket, data as Buffer));
    socket.on("pong", (data) => {
      // A peer that never answers the hello must not keep the attempt alive.
      if (!this.#up) return;
      // A pong with data answers a report, and not the timed ping.
      if (data.length === 0 && this.#pingedAtMs !== null) {
        this.#tripsMs = [...this.#tripsMs.slice(1 - TRIPS.most), performance.now() - this.#pingedAtMs];
        this.#pingedAtMs = null;
      }
      this.#pingsUnanswered = 0;
      this.#hasSkippedPings = false;
      // Reset the backoff on a pong rather than on connecting. A peer that accepts every connection and closes it at
      // once would otherwise be dialled every 20 ms.
      this.#retryMs = RETRY_MS_MIN;
    });
    socket.on("unexpected-response", (_request, response) => this.#refused(socket, refusalOf(response)));
    socket.on("error", (error) => {
      // After a rejection, the error only reports that this side closed the socket.
      if (this.#wasRefused) return;
      this.wasReached ||= isHangUp(error) || tlsFaultOf(error) !== null;
      const why = whyNotDialled(error, this.#options.certificates !== null);
      const trouble = this.#options.names.troubleWith(this.#hostName ?? "");
      this.#warn(trouble === null ? why : `${trouble}, and at its last known address: ${why}`);
    });
    socket.on("close", (code) => {
      // An orderly close before the welcome is reported too, since a proxy with nothing behind it closes like that.
      if (!this.#up && !this.#wasRefused && code !== CLOSE_ABNORMAL)
        this.#warn("it closed the connection before its welcome");
      this.#lost(socket);
    });
  }

  /** Returns null if the address is invalid. A bad address in the Raft log must not crash the nodes that read it. */
  #open(route: object): WebSocket | null {
    const { address, certificates, frameBytesMax, name } = this.#options;
    try {
      return new WebSocket(`${certificates === null ? "ws" : "wss"}://${address}${PEER_PATH}`, {
        ...certificates?.memberDial,
        ...route,
        headers: { [PEER_NAME_HEADER]: name },
        perMessageDeflate: false,
        maxPayload: frameBytesMax,
        handshakeTimeout: HANDSHAKE_MS,
        generateMask: zeroMask,
      });
    } catch (error) {
      this.#warn((error as Error).message);
      return null;
    }
  }

  #sendHello(socket: WebSocket): void {
    const { identity, lane, peerName } = this.#options;
    const versions = { versionMin: PEER_VERSION_MIN, versionMax: PEER_VERSION_MAX };
    const doubt = this.#isOnlyRemembered ? { dialsFromMemory: true as const } : {};
    socket.send(encodePeerHello({ ...identity(), ...doubt, ...versions, to: peerName, lane }));
  }

  get #isOnlyRemembered(): boolean {
    return this.#hostName !== null && this.#options.names.isOnlyRemembered(this.#hostName, this.#dialled);
  }

  /** Returns false if the frame was dropped. Raft tolerates lost messages. */
  send(frame: PackedFrame): boolean {
    if (!this.#up || this.#socket === null || this.#rawSocket === null) return false;
    if (this.#socket.readyState !== WebSocket.OPEN || this.#socket.bufferedAmount > BUFFERED_BYTES_MAX)
      return false;
    this.#unusedPeriods = 0;
    // Write the header and the frame together. `ws` would use two writes.
    if (frame.tail !== undefined) this.#rawSocket.cork();
    this.#rawSocket.write(withHead(frame, true));
    if (frame.tail === undefined) return true;
    this.#rawSocket.write(frame.tail);
    this.#rawSocket.uncork();
    return true;
  }

  ping(data: Buffer): void {
    if (this.#up && this.#socket?.readyState === WebSocket.OPEN) this.#socket.ping(data);
  }

  /** Drops the current connection, if any, to force a new handshake. */
  redial(): void {
    this.#retryMs = RETRY_MS_MIN;
    this.#socket?.terminate();
  }

  /** Redials if pings were skipped since the last pong, because a dead peer would then be noticed late. */
  redialIfResting(): void {
    if (this.#hasSkippedPings) this.redial();
  }

  /**
   * Dials now instead of waiting up to 1.5 s for the next attempt. Call this when the peer has just dialled this node,
   * which proves that it is up. After a rejection, that helps only if the peer `hasAccepted` another lane since.
   */
  hurry(hasAccepted = false): void {
    if (this.#retryTimer === null || this.#wasRefused !== hasAccepted) return;
    clearTimeout(this.#retryTimer);
    this.dial();
  }

  close(): void {
    this.#closed = true;
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer);
    this.#retryTimer = null;
    this.#socket?.terminate();
  }

  #onMessage(socket: WebSocket, data: Buffer): void {
    if (socket !== this.#socket || this.#closed || this.#wasRefused) return;
    try {
      if (this.#up) this.#options.onFrame?.(data);
      else this.#onWelcome(socket, data);
    } catch (error) {
      this.#refused(socket, (error as Error).message);
    }
  }

  #onWelcome(socket: WebSocket, data: Buffer): void {
    const welcome = decodePeerWelcome(data);
    if (this.#isUnrelatedNode(welcome))
      return this.#refused(
        socket,
        `another server has its last known address, and no lookup of ${this.#hostName} confirms that`,
      );
    if (!welcome.accepted) {
      const reason = decodeReason(welcome);
      this.#refused(socket, reason.message, reason.cause);
      this.#options.onRefused(reason, this.address);
      return;
    }
    const refusal = this.#options.meet(welcome);
    if (refusal !== null) {
      this.#refused(socket, refusal);
      return;
    }
    // `meet` may have adopted the peer's member list, which can close this connection.
    if (this.#closed) return;
    this.#up = true;
    this.#lastWarning = null;
    this.lastCause = null;
    const reached = this.#rawSocket?.remoteAddress;
    if (this.#hostName !== null && reached !== undefined) this.#options.names.worked(this.#hostName, reached);
    this.#options.onUp(welcome);
  }

  /** Returns whether another node than the member answers at an address that is only remembered, not resolved (C25). */
  #isUnrelatedNode(welcome: ReturnType<typeof decodePeerWelcome>): boolean {
    const { identity, peerName } = this.#options;
    if (!this.#isOnlyRemembered) return false;
    if (!welcome.accepted) return welcome.code === "WRONG_CLUSTER" || welcome.code === "RECOVERED";
    return identity().members.find(({ name }) => name === peerName)?.serverId !== welcome.serverId;
  }

  #refused(socket: WebSocket, message: string, cause: Reason["cause"] = null): void {
    // Only a refusal in favour of another incarnation is retried soon, because a clone serves clients until it is told (R41).
    if (cause !== "otherRun") this.#retryMs = RETRY_MS_MAX;
    this.#wasRefused = true;
    this.wasReached = true;
    this.#warn(message, cause);
    socket.terminate();
  }

  #warn(message: string, cause: Reason["cause"] = null): void {
    this.lastCause = cause;
    if (message === this.#lastWarning || this.#closed) return;
    this.#lastWarning = message;
    const { address, lane, logger, peerName } = this.#options;
    logger.warn({ peer: peerName, address, lane }, `no connection to ${peerName}: ${message}`);
  }

  #startPings(socket: WebSocket): void {
    this.#pingsUnanswered = 0;
    this.#unusedPeriods = 0;
    const progress = new LinkProgress();
    this.#pingTimer = new Periodic(() => this.#pingOrGiveUp(socket, progress), PING_MS);
  }

  #pingOrGiveUp(socket: WebSocket, progress: LinkProgress): void {
    this.#unusedPeriods += 1;
    if (this.#mayRest && this.#unusedPeriods % RESTING_PINGS !== 0) {
      this.#hasSkippedPings = true;
      return;
    }
    // On a slow link a ping may be stuck behind data, so missing pongs do not count while data is moving.
    if (this.#rawSocket !== null && progress.hasMoved(this.#rawSocket)) {
      this.#pingsUnanswered = PINGS_UNANSWERED_AFTER_DATA;
      this.#unusedPeriods = 0;
    }
    if (this.#pingsUnanswered >= PINGS_UNANSWERED_MAX) {
      this.#warn("it stopped answering pings");
      socket.terminate();
      return;
    }
    this.#pingsUnanswered += 1;
    this.#pingedAtMs ??= performance.now();
    socket.ping();
  }

  /**
   * Only idle bulk and snapshot lanes rest. The control lane detects a dead peer for all lanes, and a caller may be
   * waiting for an answer on the forward lane.
   */
  get #mayRest(): boolean {
    const { lane } = this.#options;
    const isIdleAndAlive = this.#unusedPeriods > PINGS_UNANSWERED_MAX + 1 && this.#pingsUnanswered === 0;
    return isIdleAndAlive && this.#up && (lane === "bulk" || lane === "snapshot");
  }

  #lost(socket: WebSocket): void {
    if (socket !== this.#socket) return;
    this.#socket = null;
    this.#rawSocket = null;
    this.#hasSkippedPings = false;
    this.#pingedAtMs = null;
    this.#tripsMs = [];
    this.#pingTimer?.stop();
    const wasUp = this.#up;
    this.#up = false;
    if (this.#closed) return;
    if (!wasUp) return this.#missed();
    this.#options.onDown();
    // `onDown` may have closed this connection.
    if (!this.#closed) this.#retryLater();
  }

  #missed(): void {
    this.#retryLater();
    this.#options.onMissed?.(this.address);
  }

  #retryLater(): void {
    // Jitter keeps the members from all dialling at the same time.
    const delay = this.#retryMs * (0.5 + Math.random());
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX);
    this.#retryTimer = (this.#options.retryAfter ?? setTimeout)(() => this.dial(), delay);
  }
}
