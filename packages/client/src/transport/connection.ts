import type { Socket } from "node:net";
import {
  ByNumber,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
  ProtocolError,
  RaftKvError,
  decodeHelloAnswer,
  decodeNodeFrame,
  encodeHello,
  encodeRequests,
  requestBytes,
  requestWeight,
  sessionCloseRequest,
  watchCancelRequest,
  withHead,
} from "@raftkv/protocol";
import type {
  LeaderHint,
  MemberAddress,
  NodeFrame,
  Refusal,
  Reply,
  WatchEvents,
  Welcome,
  WireRequest,
} from "@raftkv/protocol";
import type { NameBook } from "@raftkv/protocol/internal/names";
import { keepSocketsGoing, performance } from "@raftkv/base/timers";
import type { RawData } from "ws";
import { closeErrorOf, dialErrorOf, refusedUpgrade, unfitRuntime } from "./dial-errors.js";
import { FrameBuilder } from "./frame-builder.js";
import type { FrameSession, Outgoing } from "./frame-builder.js";
import type { Settings } from "../options/options.js";
import { SilenceDetector } from "./silence-detector.js";
import { WebSocket, closeSocket, openSocket } from "./web-socket.js";
import { HANDSHAKE_TURNS, giveUpAfter } from "../base/give-up.js";

export interface DialTarget {
  readonly address: string;
  /** The cluster that the node must belong to, or null for any. */
  readonly clusterId: string | null;
  readonly isRelayed: boolean;
}

/** Receives a node's replies and watch events. */
export interface Requester {
  replied(connection: Connection, replies: readonly Reply[]): void;
  watched(connection: Connection, events: WatchEvents): void;
  watchEnded(watchId: number, refusal: Refusal): void;
  /** Logs in, or is null without a user. The connection opens once this resolves, even if the login failed. */
  readonly logIn: ((connection: Connection) => Promise<unknown>) | null;
  /** Returns the ticket to send in the hello, or null. If the node accepts the ticket, `logIn` is skipped. */
  ticket(): string | null;
  /** Called when a congested connection can take requests again. */
  drained(): void;
}

/** Receives news about which nodes are reachable and which one is the leader. */
export interface TopologyListener {
  /** Called once when the handshake completes, before `leaderChanged` and `membersChanged`. */
  opened(connection: Connection, welcome: Welcome): void;
  leaderChanged(connection: Connection, leader: LeaderHint | null): void;
  membersChanged(connection: Connection, members: readonly MemberAddress[]): void;
  /** Called when the last in-flight request is answered, so that a spare connection can be dropped. */
  idle(connection: Connection): void;
  /** Returns whether the silent connection may go without its next ping. */
  mayRest(connection: Connection): boolean;
  /** Called at most once when the connection fails, even if it never opened. It is not called after `close`. */
  down(connection: Connection, error: RaftKvError): void;
}

/**
 * A connection to one node. It handles the handshake, framing and liveness checks. It never calls its two listeners
 * synchronously, except that `fail` calls `down`.
 *
 * Its phases are:
 * - connecting, while `welcome` is null;
 * - logging in, if that is needed, while `#deferredFrames` is set;
 * - open (`isOpen`);
 * - ended (`#ended`), which can follow any other phase.
 *
 * `keepSocketsGoing` matters only if a test fakes `process.nextTick`, which would otherwise stall the socket.
 */
export class Connection {
  readonly address: string;
  /** Whether the node at `address` was asked to relay the connection. The node that answers is then the leader. */
  readonly isRelayed: boolean;
  /** The unanswered requests on this socket, by id. The dispatcher removes them. */
  readonly inFlight = new ByNumber<Outgoing>();
  /** The node's handshake reply, or null until it arrives. */
  welcome: Welcome | null = null;
  /**
   * After the node rejects a request, requests that need a leader avoid the node until this `performance.now()` time.
   * The value is 0 if there is no such pause.
   */
  askAgainAt = 0;
  /** Whether this node has missed a leader change that another node reported. Such a node may never answer. */
  isSuperseded = false;
  /** Whether the node knows of no leader. */
  isLeaderless = false;
  /** The number of pauses (see `askAgainAt`) since the last successful reply. It determines the backoff. */
  refusals = 0;
  /** The number of replies that the open connection has received. */
  answers = 0;
  /** Whether the node, a follower, left range reads unanswered. It gets no more of them until it replies again. */
  isSlow = false;

  readonly #settings: Settings;
  readonly #topology: TopologyListener;
  readonly #requester: Requester;
  readonly #socket: WebSocket;
  /** The TCP or TLS socket under the WebSocket, or null before the upgrade. */
  #stream: Socket | null = null;
  #ended = false;
  #congested = false;
  #hasSentSinceHeard = false;
  readonly #frame = new FrameBuilder();
  #lastError: Error | null = null;
  #stopHandshakeTimer = (): void => {};
  #silence: SilenceDetector | null = null;
  /** The node's latest leader and member updates, held back until the first login completes. */
  #deferredFrames: Map<string, NodeFrame> | null = null;
  #pendingLogin: { readonly id: number; readonly resolve: (reply: Reply | null) => void } | null = null;
  readonly #names: NameBook;
  #hostName = "";

  constructor(
    { address, clusterId, isRelayed }: DialTarget,
    settings: Settings,
    topology: TopologyListener,
    requester: Requester,
    names: NameBook,
  ) {
    this.address = address;
    this.isRelayed = isRelayed;
    this.#settings = settings;
    this.#topology = topology;
    this.#requester = requester;
    keepSocketsGoing();
    this.#names = names;
    this.#socket = openSocket(address, isRelayed, settings, (host, options, done) => {
      this.#hostName = host;
      names.lookup(host, options, (...found) => {
        // The handshake gets its whole time after the lookup (C25).
        if (!this.#ended) this.#startHandshakeTimer();
        done(...found);
      });
    });
    // An attempt that ends during its lookup loses nothing, because the next one takes over that lookup.
    this.#startHandshakeTimer();
    this.#listen(clusterId);
  }

  get isOpen(): boolean {
    return this.welcome !== null && !this.#ended && this.#deferredFrames === null;
  }

  /** Says that the connection waits for a name server, or is null if it does not. */
  get missingLookup(): string | null {
    return this.#names.waitsFor(this.#hostName) ? `no answer to the lookup of ${this.#hostName}` : null;
  }

  isDirectTo(address: string | null): boolean {
    return !this.isRelayed && this.address === address;
  }

  /** Whether requests that need a leader may be sent here. */
  get mayAsk(): boolean {
    return this.askAgainAt === 0;
  }

  /** Whether the node owes a reply. A request that has timed out counts until the node's next sign of life. */
  get isAwaited(): boolean {
    return this.#hasSentSinceHeard || this.inFlight.size > 0;
  }

  get hasRested(): boolean {
    return this.#silence?.hasRested === true;
  }

  /** The count also grows while a large reply is still arriving. */
  get bytesRead(): number {
    return this.#stream?.bytesRead ?? 0;
  }

  /** Whether the socket's buffer is over its limit. Senders must then wait for `drained` (J). */
  get congested(): boolean {
    return this.#congested;
  }

  /**
   * Queues a request, which counts as sent from now on. It goes out no later than the next `flush`, in a frame shared
   * with other requests where possible. Only a renewal may be sent while the connection is `congested`.
   */
  send(request: Outgoing, now: number): void {
    if (this.welcome === null || this.#ended) return;
    const wire = request.toWire(now);
    const bytes = requestBytes(wire);
    const weight = requestWeight(wire);
    if (!this.#frame.fits(request, weight, bytes, this.welcome.limits)) this.flush();
    this.#frame.add(request, wire, weight, bytes);
    request.connection = this;
    this.inFlight.set(request.id, request);
    // Send a large frame at once. It may fill the socket, and the caller must see `congested` before it sends more.
    if (this.#frame.bytes >= this.#settings.maxBufferedBytes) this.flush();
  }

  flush(): void {
    const { requests, session } = this.#frame;
    if (requests.length === 0) return;
    this.#frame.clear();
    this.#sendFrame(requests, session);
  }

  /** Closes the session without waiting for the reply, because the session would expire anyway. */
  leaveSession(session: FrameSession, requestId: number): void {
    if (this.isWritable) this.#sendFrame([sessionCloseRequest(requestId, 0)], session);
  }

  cancelWatch(watchId: number, requestId: number): void {
    if (this.isWritable) this.#sendFrame([watchCancelRequest(requestId, 0, watchId)], null);
  }

  /** Sends a login, even before the connection is open. Resolves with the reply, or null if the connection closes. */
  logIn(id: number, request: WireRequest): Promise<Reply | null> {
    if (this.#ended || this.welcome === null) return Promise.resolve(null);
    return new Promise((resolve) => {
      this.#pendingLogin = { id, resolve };
      this.#sendFrame([request], null);
    });
  }

  /** Whether the socket still accepts frames. A closing socket would drop them silently. */
  get isWritable(): boolean {
    return this.isOpen && this.#socket.readyState === WebSocket.OPEN;
  }

  /** Terminates the connection and reports `error` through `down`. */
  fail(error: RaftKvError): void {
    if (this.#ended) return;
    this.#end();
    this.#socket.terminate();
    // Another cluster at an address that is only remembered says nothing about the name (C25).
    const isStaleAddress = error.code === "WRONG_CLUSTER" && this.#names.isOnlyRemembered(this.#hostName);
    const why = `the lookup of ${this.#hostName} fails, and another cluster has its last known address`;
    this.#topology.down(this, isStaleAddress ? new RaftKvError("UNAVAILABLE", why) : error);
  }

  /** Closes gracefully without calling `down`. Resolves when the socket is closed. */
  close(): Promise<void> {
    this.#end();
    return closeSocket(this.#socket);
  }

  #listen(clusterId: string | null): void {
    const socket = this.#socket;
    socket.on("upgrade", (response) => {
      this.#stream = response.socket ?? null;
    });
    socket.on("open", () => {
      if (this.#stream === null) this.fail(unfitRuntime());
      else this.#sendHello(clusterId);
    });
    socket.on("message", (data, isBinary) => this.#received(data, isBinary));
    socket.on("ping", (data) => {
      // A node that keeps pinging without reading the pongs must not exhaust this process's memory (C7).
      if (socket.bufferedAmount < this.#settings.maxBufferedBytes) socket.pong(data);
    });
    socket.on("pong", () => this.#heard());
    socket.on("unexpected-response", (request, response) => {
      request.destroy();
      this.fail(refusedUpgrade(response, this.isRelayed));
    });
    // This listener is never removed, because an unhandled "error" event would crash the process.
    socket.on("error", (error) => {
      this.#lastError = error;
    });
    socket.on("close", (code, reason) => {
      if (this.#lastError === null) this.fail(closeErrorOf(code, reason.toString("utf8")));
      else this.fail(dialErrorOf(this.#lastError, this.#settings.secureDial !== null));
    });
  }

  #sendHello(clusterId: string | null): void {
    const ticket = this.#requester.ticket();
    this.#socket.send(
      encodeHello({
        versionMin: PROTOCOL_VERSION_MIN,
        versionMax: PROTOCOL_VERSION_MAX,
        clusterId,
        clientName: this.#settings.clientName,
        ...(ticket === null ? {} : { ticket }),
      }),
    );
  }

  #end(): void {
    this.#ended = true;
    keepSocketsGoing();
    this.#stopHandshakeTimer();
    this.#silence?.stop();
    this.#pendingLogin?.resolve(null);
  }

  #startHandshakeTimer(): void {
    const { connectTimeoutMs: ms } = this.#settings;
    const giveUp = (): void =>
      this.fail(new RaftKvError("UNAVAILABLE", `${this.missingLookup ?? "no welcome"} within ${ms} ms`));
    this.#stopHandshakeTimer();
    this.#stopHandshakeTimer = giveUpAfter(ms, giveUp, HANDSHAKE_TURNS);
  }

  #sendFrame(frame: readonly WireRequest[], session: FrameSession | null): void {
    const socket = this.#socket;
    const { maxBufferedBytes } = this.#settings;
    const bytes = encodeRequests(frame, session === null ? null : session.header);
    // A closing socket accepts no data, so the frame is dropped. The requester finds out shortly, when the connection
    // goes down.
    if (socket.readyState !== WebSocket.OPEN) return;
    keepSocketsGoing();
    this.#hasSentSinceHeard = true;
    // Write to the socket directly, so that the WebSocket header and the payload take one write. `ws` would use two.
    this.#stream?.write(withHead(bytes, true), () => {
      if (!this.#congested || this.#ended || socket.bufferedAmount >= maxBufferedBytes) return;
      this.#congested = false;
      this.#requester.drained();
    });
    if (socket.bufferedAmount >= maxBufferedBytes) this.#congested = true;
  }

  #heard(): void {
    this.#hasSentSinceHeard = false;
    this.#silence?.heard(performance.now());
  }

  #received(data: RawData, isBinary: boolean): void {
    if (this.#ended) return;
    this.#heard();
    if (!isBinary || !Buffer.isBuffer(data))
      this.fail(new ProtocolError("the node sent text, where only binary messages are spoken"));
    else if (this.welcome === null) this.#receivedHelloAnswer(data);
    else this.#receivedFrame(data);
  }

  #receivedHelloAnswer(data: Buffer): void {
    const answer = this.#decode(decodeHelloAnswer, data);
    if (answer === null) return;
    if (!answer.accepted) this.fail(answer.error);
    else if (answer.limits.frameBytes > this.#settings.maxFrameBytes) this.fail(this.#framesTooLarge(answer));
    else this.#welcomed(answer);
  }

  #receivedFrame(data: Buffer): void {
    const frame = this.#decode(decodeNodeFrame, data);
    if (frame === null) return;
    if (this.#pendingLogin !== null && frame.kind === "replies") this.#settleLogin(frame.replies);
    if (this.#deferredFrames === null) this.#handleFrame(frame);
    else if (frame.kind === "leader" || frame.kind === "members") this.#deferredFrames.set(frame.kind, frame);
  }

  #settleLogin(replies: readonly Reply[]): void {
    const reply = replies.find(({ requestId }) => requestId === this.#pendingLogin?.id);
    if (reply === undefined) return;
    this.#pendingLogin?.resolve(reply);
    this.#pendingLogin = null;
  }

  #handleFrame(frame: NodeFrame): void {
    switch (frame.kind) {
      case "replies":
        this.#replied(frame.replies);
        break;
      case "leader":
        this.#topology.leaderChanged(this, frame.leader);
        break;
      case "members":
        this.#topology.membersChanged(this, frame.members);
        break;
      case "warning":
        process.emitWarning(frame.message, { type: "RaftKvWarning", code: frame.code });
        break;
      case "events":
        this.#requester.watched(this, frame);
        break;
      case "watchEnd":
        this.#requester.watchEnded(frame.watchId, frame.refusal);
        break;
    }
  }

  #replied(replies: readonly Reply[]): void {
    this.answers += replies.length;
    this.isSlow = false;
    this.#requester.replied(this, replies);
    if (this.inFlight.size === 0) this.#topology.idle(this);
  }

  /** Fails the connection and returns null if the node violated the protocol. */
  #decode<T>(decode: (bytes: Buffer) => T, data: Buffer): T | null {
    try {
      return decode(data);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.fail(error);
      return null;
    }
  }

  #framesTooLarge(welcome: Welcome): RaftKvError {
    return new RaftKvError(
      "PROTOCOL",
      `the node's frames may have ${welcome.limits.frameBytes} bytes, ` +
        `maxFrameBytes is ${this.#settings.maxFrameBytes}`,
    );
  }

  #welcomed(welcome: Welcome): void {
    this.welcome = welcome;
    this.#stopHandshakeTimer();
    this.#silence = new SilenceDetector(this.#stream, this.#settings.silenceTimeoutMs, {
      mayRest: () => this.#topology.mayRest(this),
      ping: () => {
        if (this.#socket.readyState === WebSocket.OPEN) this.#socket.ping();
      },
      gone: (silentMs) => {
        this.fail(new RaftKvError("UNAVAILABLE", `the node was silent for ${Math.round(silentMs)} ms`));
      },
    });
    const { logIn } = this.#requester;
    const needsLogin = logIn !== null && welcome.tookTicket !== true;
    if (needsLogin) void this.#openAfterLogin(logIn(this), welcome);
    else this.#topology.opened(this, welcome);
  }

  async #openAfterLogin(login: Promise<unknown>, welcome: Welcome): Promise<void> {
    const deferredFrames = new Map<string, NodeFrame>();
    this.#deferredFrames = deferredFrames;
    await login;
    this.#deferredFrames = null;
    if (!this.#ended) this.#topology.opened(this, welcome);
    for (const frame of deferredFrames.values()) if (!this.#ended) this.#handleFrame(frame);
  }
}
