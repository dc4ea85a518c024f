import type { Socket } from "node:net";
import type { CommandResult } from "@raftkv/fsm";
import {
  CLOSE_PROTOCOL_ERROR,
  CLOSE_REFUSED,
  CLOSE_TRY_LATER,
  Op,
  ProtocolError,
  WORDING,
  answerHello,
  decodeHello,
  encodeLeaderNotice,
  encodeWarning,
  replyBytes,
} from "@raftkv/protocol";
import type {
  ClientRequest,
  WireEvent,
  LeaderHint,
  LoginRequest,
  PackedFrame,
  WireReply,
} from "@raftkv/protocol";
import type { ClientOrigin } from "@raftkv/protocol/peer";
import { WebSocket } from "ws";
import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/base/timers";
import { clientLabel, processLabel } from "../auth/client-label.js";
import { loginOfOrigin } from "../auth/login.js";
import type { Login } from "../auth/login.js";
import { isDenial, toldTo } from "../auth/refusals.js";
import { overloaded } from "../base/refusals.js";
import type { RequestRefusal } from "../base/refusals.js";
import type { ClientTraffic } from "../metrics/client-traffic.js";
import type { ClientAddress } from "../net/client-address.js";
import type { KeptAccount } from "../scheduling/kept-bytes.js";
import type { NativeSink } from "./watches.js";
import type { Requester } from "./requester.js";
import type { Scheduler, ThrottledSocket } from "../scheduling/scheduler.js";
import { ClientAdmission, counted } from "../service/scheduling/client-admission.js";
import type { RatedApplicant } from "../service/scheduling/client-admission.js";
import { Meter } from "../service/vitals/load-ledger.js";
import type { LoadLedger } from "../service/vitals/load-ledger.js";
import { isWrite, ratedBytes } from "./commands.js";
import { Inbox, bytesOf } from "./inbox.js";
import type { Arrival, InboxOwner } from "./inbox.js";
import { KeepAlive } from "./keep-alive.js";
import { KeptRequests, detach } from "./kept-requests.js";
import type { NativeDispatcher } from "./dispatcher.js";
import { Outbox } from "./outbox.js";
import { resultReply } from "./replies.js";
import { refusalReply } from "../service/refusals.js";
import type { Holders } from "../service/holders/holders.js";
import { NODE_FULL } from "../service/holders/seat.js";
import type { Seat } from "../service/holders/seat.js";
import { withTimeLeft } from "../service/time-left.js";

/** How long a client has to complete the close handshake. */
const CLOSE_HANDSHAKE_MS = 1_000;
/** The maximum size of the reason in a close frame (RFC 6455, 5.5). `ws` throws on a longer one. */
const CLOSE_REASON_BYTES_MAX = 123;
/** A refusal that waits must still arrive before the client gives up. */
const REFUSAL_DEADLINE_PART = 3 / 4;
const TOO_MANY_PINGS = "it sent too many pings";
/** Once this many reply bytes are buffered, they are sent without waiting for the end of the event-loop turn. */
const FLUSH_BYTES = 1024 * 1024;
/** Buffered frames are copied into one socket write, unless their average size exceeds this limit. */
const JOINED_BYTES_MAX = 8 * 1024;

const TOO_LATE: RequestRefusal = {
  code: "OVERLOADED",
  message:
    "the deadline passed while the request was queued behind this client's other requests: it had no effect",
  retryAfterMs: 100,
};

export interface ConnectionHost {
  readonly address: ClientAddress;
  readonly dispatcher: NativeDispatcher;
  readonly traffic: ClientTraffic;
  readonly ledger: LoadLedger;
  readonly holders: Holders;
  readonly scheduler: Scheduler;
  /** Called after a valid hello. Returns false if the node has too many clients. */
  readonly onGreeted: (connection: ClientConnection) => boolean;
  /** Schedules one call of `turnEnded()` at the end of this event-loop turn. */
  readonly onReplies: (connection: ClientConnection) => void;
}

/**
 * One client's connection. It decodes requests, and sends the replies of each event-loop turn as one frame.
 *
 * The first frame must be the hello, and later frames go to `#inbox`. The node closes a misbehaving client's connection
 * in one of two ways: `#cut` sends a close frame with the reason, and `drop` destroys the socket.
 */
export class ClientConnection implements Requester, InboxOwner, ThrottledSocket, NativeSink {
  readonly socket: Socket;
  readonly kept: KeptAccount;
  readonly admission: ClientAdmission;
  login: Login;
  label = "";
  /** `turn` and `turnBytes` are the scheduler's bookkeeping (see `ThrottledSocket`). */
  turn = 0;
  turnBytes = 0;
  /** See `MonitoredConnection`. Input, output and a pause each reset it. */
  quietUntilMs = 0;
  readonly #host: ConnectionHost;
  readonly #webSocket: WebSocket;
  readonly #remote: string;
  readonly #helloTimer: Timer;
  readonly #keepAlive: KeepAlive;
  readonly #inbox: Inbox;
  readonly #keptRequests: KeptRequests;
  readonly #seat: Seat;
  #isHelloAccepted = false;
  /** Counts this client's requests and bytes. Null until the hello has named the client. */
  #meter: Meter | null = null;
  /** Buffers output until the end of the turn, because one socket write costs as much as a dozen small frames. */
  readonly #outbox: Outbox;
  #isTurnEndWanted = false;
  /** The counted sizes of the requests in progress by their ids, without those that count as 0. */
  readonly #sizes = new Map<number, number>();
  /** The number of replies in this event-loop turn, and the counted size of their requests. */
  #repliesInTurn = 0;
  #answeredBytes = 0;
  #closed = false;
  /** True while the scheduler has paused this connection, so that others are read first. */
  #isHeld = false;

  constructor(webSocket: WebSocket, socket: Socket, origin: ClientOrigin, host: ConnectionHost) {
    this.#host = host;
    this.#webSocket = webSocket;
    this.socket = socket;
    this.login = loginOfOrigin(origin);
    this.#remote = `${origin.address}:${origin.port}`;
    this.#keepAlive = new KeepAlive(webSocket, socket);
    this.#outbox = new Outbox(host.dispatcher.limits.frameBytes);
    this.kept = host.address.kept.account();
    this.#keptRequests = new KeptRequests(this.kept);
    this.#seat = host.holders.seatOf(socket, this.kept);
    this.#inbox = new Inbox(this, host.dispatcher.limits);
    this.admission = new ClientAdmission(host.scheduler, (isFull) => {
      if (!isFull) this.#cutOnProtocolError(() => this.#inbox.resume());
      this.#pauseOrResume();
    });
    this.#helloTimer = setTimeout(
      () => this.#cut("no hello came in time", null),
      host.address.limits.handshakeMs,
    );
    this.#listen();
  }

  get isFull(): boolean {
    return this.admission.isWaiting;
  }

  offer(request: ClientRequest, arrival: Arrival): void {
    const { dispatcher, holders } = this.#host;
    const { admission, login } = this;
    const { arrivedMs } = arrival;
    const bytes = bytesOf(request, arrival);
    this.#meter?.of(login).request(isWrite(request));
    const rate = holders.rateOf(login);
    const writtenBytes = rate === null ? null : ratedBytes(request, holders.store);
    if (rate === null || writtenBytes === null) {
      if (admission.tryStart(bytes, arrivedMs)) this.#serve(request, arrival, null);
      else admission.wait({ bytes, begin: () => this.#serve(request, arrival, null) });
      return;
    }
    // A connection that may not stay must not use up its user's rate.
    const unseated = this.#seat.claim(login, this.label);
    if (unseated !== null) return this.refuseInTurn(request.requestId, unseated);
    // The copy leaves out the frame's other requests, which a long wait would keep in memory.
    const own = {
      session: arrival.session,
      arrivedMs,
      bytesEach: arrival.bytesEach,
      pinsFrame: arrival.pinsFrame,
    };
    admission.admitAt(
      rate,
      this.#rated(request, own, writtenBytes, request.deadlineMs || dispatcher.requestTimeoutMs),
    );
  }

  refuseInTurn(requestId: number, refusal: RequestRefusal): void {
    this.admission.admit({ bytes: 0, begin: () => this.refused(requestId, refusal) });
  }

  #rated(request: ClientRequest, arrival: Arrival, writtenBytes: number, deadlineMs: number): RatedApplicant {
    const { login } = this;
    return {
      bytes: bytesOf(request, arrival),
      writtenBytes,
      deadlineMs,
      keep: () => detach(request),
      begin: () => this.#serve(request, arrival, login),
      refuse: (refusal) => this.refuseInTurn(request.requestId, refusal),
    };
  }

  /** Serves an admitted request. `sender` is the login at whose rate it was admitted. */
  #serve(request: ClientRequest, arrival: Arrival, sender: Login | null): void {
    const { deadlineMs, requestId } = request;
    const { arrivedMs, pinsFrame, session } = arrival;
    const bytes = counted(bytesOf(request, arrival));
    // Requests that share an id give back their sizes with the first answer.
    if (bytes > 0) this.#sizes.set(requestId, bytes + (this.#sizes.get(requestId) ?? 0));
    const waitedMs = performance.now() - arrivedMs;
    if (deadlineMs > 0 && waitedMs > deadlineMs) return this.refused(requestId, TOO_LATE);
    // A request must not run as a user who has logged in after it was sent (A5).
    if (sender !== null && this.login.proof !== sender.proof)
      return this.refused(requestId, overloaded("the connection's user has changed"));
    const refusal =
      (request.op === Op.login ? null : this.#seat.claim(this.login, this.label)) ??
      (pinsFrame ? this.#keptRequests.keep(request) : null);
    if (refusal !== null) this.refused(requestId, refusal);
    else this.#host.dispatcher.serve(withTimeLeft(request, waitedMs), session, this);
  }

  loggedIn({ deadlineMs, requestId }: LoginRequest): boolean {
    const refusal = this.#claimSeat();
    if (refusal === null) return true;
    if (refusal === NODE_FULL) return false;
    const { dispatcher, holders } = this.#host;
    const waitMs = Math.min(
      holders.refusalWaitMs(this.login),
      (deadlineMs || dispatcher.requestTimeoutMs) * REFUSAL_DEADLINE_PART,
    );
    setTimeout(() => this.refused(requestId, refusal), waitMs).unref();
    return false;
  }

  #claimSeat(): RequestRefusal | null {
    const refusal = this.#seat.claim(this.login, this.label);
    if (refusal === NODE_FULL) this.#cut(`there are ${WORDING.tooManyClients}`, null, CLOSE_TRY_LATER);
    return refusal;
  }

  whyNoWatch(): RequestRefusal | null {
    const { tenant } = this.#seat;
    return tenant && this.#host.holders.whyNoMore(tenant, "watches");
  }

  watched(change: 1 | -1): void {
    this.#seat.watched(change);
  }

  #listen(): void {
    const host = this.#host;
    const webSocket = this.#webSocket;
    this.socket.on("data", (bytes: Buffer) => {
      this.quietUntilMs = 0;
      host.scheduler.received(this, bytes.length);
      host.address.received(bytes.length);
    });
    webSocket.on("message", (data, isBinary) => {
      if (this.#pauseIfClosed()) return;
      this.#keepAlive.heardMessage();
      if (isBinary) this.#received(data as Buffer);
      else this.#cut("it broke the protocol", "text frames are not supported");
    });
    webSocket.on("pong", (data: Buffer) => {
      if (this.#pauseIfClosed()) return;
      if (!this.#keepAlive.heardPong(data)) this.#cut(TOO_MANY_PINGS, null);
    });
    webSocket.on("ping", (data: Buffer) => {
      if (this.#pauseIfClosed()) return;
      if (this.#keepAlive.heardPing(data)) this.#wantTurnEnd();
      else this.#cut(TOO_MANY_PINGS, null);
    });
    webSocket.on("error", (error: NodeJS.ErrnoException) => {
      const isTooLarge = error.code === "WS_ERR_UNSUPPORTED_MESSAGE_LENGTH";
      this.#cut(isTooLarge ? "its frame is too large" : "it broke the protocol", error.message);
    });
    webSocket.on("close", () => {
      this.#markClosed();
      clearTimeout(this.#helloTimer);
      host.dispatcher.disconnected(this);
    });
  }

  /** Sends this event-loop turn's replies, and starts the queued requests for which there is now capacity. */
  turnEnded(): void {
    this.#isTurnEndWanted = false;
    this.flush();
    if (!this.#closed) this.#keepAlive.answerPing();
    const answers = this.#repliesInTurn;
    const bytes = this.#answeredBytes;
    this.#repliesInTurn = 0;
    this.#answeredBytes = 0;
    if (answers > 0) this.admission.ended(answers, bytes);
  }

  flush(): void {
    if (this.#outbox.isEmpty) return;
    this.#write();
    if (this.#webSocket.bufferedAmount > this.#host.address.limits.unreadBytes)
      this.drop("it does not read its replies");
  }

  reportLeader(leader: LeaderHint | null): void {
    if (this.#isHelloAccepted && !this.#closed) this.#sendNow(encodeLeaderNotice(leader));
  }

  reportMembers(notice: PackedFrame): void {
    if (this.#isHelloAccepted && !this.#closed) this.#sendNow(notice);
  }

  warn(code: string, message: string): void {
    this.#host.address.lines.warn(code, { remote: this.#remote, code }, message);
    if (this.#isHelloAccepted && !this.#closed) this.#sendNow(encodeWarning(code, message));
  }

  get closed(): boolean {
    return this.#closed;
  }

  get isBehind(): boolean {
    return this.#host.address.isBehind(this.unsentBytes);
  }

  get unsentBytes(): number {
    return this.#webSocket.bufferedAmount + this.#outbox.bytes;
  }

  get partialBytes(): number {
    return this.isFull ? 0 : this.#keepAlive.partialBytes;
  }

  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.#pauseOrResume();
  }

  answer(reply: WireReply, bytes: number): void {
    if (this.#closed) return;
    this.#host.traffic.replied(reply);
    this.#keptRequests.answered(reply[0]);
    this.#wantTurnEnd();
    this.#repliesInTurn += 1;
    if (this.#sizes.size > 0) {
      this.#answeredBytes += this.#sizes.get(reply[0]) ?? 0;
      this.#sizes.delete(reply[0]);
    }
    this.#outbox.reply(reply, bytes);
    this.#flushIfLarge();
  }

  /** Queues events for one of the client's watches. */
  tell(watchId: number, events: readonly WireEvent[], moreOfRevision: boolean): void {
    if (this.#closed) return;
    this.#wantTurnEnd();
    this.#outbox.events(watchId, events, moreOfRevision);
    this.#flushIfLarge();
  }

  send(frame: PackedFrame): void {
    if (this.#closed) return;
    this.#wantTurnEnd();
    this.#outbox.frame(frame);
    this.#flushIfLarge();
  }

  applied(requestId: number, result: CommandResult): void {
    if (result.kind === "refused") this.#host.dispatcher.authority.audit.applied(this.login, result);
    const reply = resultReply(requestId, result);
    this.answer(reply, result.kind === "put" && result.previous === null ? 0 : replyBytes(reply));
  }

  refused(requestId: number, refusal: RequestRefusal): void {
    if (isDenial(refusal.code)) this.#host.dispatcher.authority.audit.refused(this.login, refusal);
    this.answer(refusalReply(requestId, toldTo(this.login, refusal)), 0);
  }

  /** Runs the periodic liveness check, and drops the connection if the client has been silent for too long. */
  look(nowMs: number, wasAsleep: boolean, silenceMs: number): void {
    this.#keepAlive.allowPings();
    if (this.#closed || !this.#isHelloAccepted) return;
    if (this.#isPaused) {
      this.#keepAlive.notListening(nowMs);
      return;
    }
    const silence = this.#keepAlive.silence(nowMs, wasAsleep, silenceMs);
    if (silence !== null) this.drop(silence.why, silence.kind);
    else if (this.unsentBytes + this.partialBytes === 0)
      this.quietUntilMs = this.#keepAlive.pingDueMs(silenceMs);
  }

  /** Destroys the connection without a close handshake, which the client would not read. */
  drop(why: string, kind = why): void {
    if (this.#closed) return;
    this.#logCut(kind, why);
    this.#markClosed();
    this.#webSocket.terminate();
  }

  get #isPaused(): boolean {
    return this.isFull || this.#isHeld;
  }

  #pauseOrResume(): void {
    this.quietUntilMs = 0;
    if (this.#isPaused) this.#webSocket.pause();
    else this.#webSocket.resume();
  }

  #wantTurnEnd(): void {
    this.quietUntilMs = 0;
    if (this.#isTurnEndWanted) return;
    this.#isTurnEndWanted = true;
    this.#host.onReplies(this);
  }

  /** Returns true if the connection is closed. It also pauses the socket, in case the client keeps sending (C5). */
  #pauseIfClosed(): boolean {
    if (this.#closed) this.#webSocket.pause();
    return this.#closed;
  }

  #received(bytes: Buffer): void {
    this.#meter?.of(this.login).received(bytes.length);
    this.#cutOnProtocolError(() => {
      if (this.#isHelloAccepted) this.#inbox.add(bytes);
      else this.#handleHello(bytes);
    });
  }

  #cutOnProtocolError(act: () => void): void {
    try {
      act();
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#cut("it broke the protocol", error.message);
    }
  }

  /** Handles the client's first frame, the hello, and accepts or refuses the client. */
  #handleHello(bytes: Buffer): void {
    const hello = decodeHello(bytes);
    clearTimeout(this.#helloTimer);
    const { address, dispatcher, onGreeted } = this.#host;
    const login =
      hello.ticket === undefined ? null : dispatcher.authority.ofTicketAtOnce(this.login, hello.ticket);
    const { answer, bytes: reply } = answerHello(hello, dispatcher.identity(), login !== null);
    if (!answer.accepted) {
      const { code, message } = answer.error;
      address.lines.warn(
        `refused a client: ${code}`,
        { remote: this.#remote, code },
        `refused a client: ${message}`,
      );
      this.#sendNow(reply);
      this.#startCloseHandshake(CLOSE_REFUSED, "");
      return;
    }
    this.label = clientLabel(hello.clientName, this.login.address);
    if (!onGreeted(this)) {
      this.#cut(`there are ${WORDING.tooManyClients}`, null, CLOSE_TRY_LATER);
      return;
    }
    if (login !== null) this.login = login;
    else if (hello.ticket !== undefined) dispatcher.auth.passedOver(hello.ticket, this);
    // A user beyond its quota is greeted all the same, since the refusal of its first request can name the quota.
    if (this.#claimSeat() === NODE_FULL) return;
    this.#sendNow(reply);
    this.#isHelloAccepted = true;
    this.#meter = new Meter(this.#host.ledger, processLabel(hello.clientName, this.login.address));
  }

  #sendNow(frame: PackedFrame): void {
    this.quietUntilMs = 0;
    this.#outbox.frame(frame);
    this.#write();
  }

  #flushIfLarge(): void {
    if (this.#outbox.bytes > FLUSH_BYTES) this.flush();
  }

  #write(): void {
    const { frames, bytes } = this.#outbox.take();
    const [first] = frames;
    if (first === undefined || this.#webSocket.readyState !== WebSocket.OPEN) return;
    if (bytes / frames.length > JOINED_BYTES_MAX) for (const frame of frames) this.socket.write(frame);
    else this.socket.write(frames.length === 1 ? first : Buffer.concat(frames));
    this.#host.address.sent(bytes);
    this.#meter?.of(this.login).sent(bytes);
  }

  /** Logs why the connection is being closed, and closes it with a close handshake. */
  #cut(kind: string, detail: string | null, code = CLOSE_PROTOCOL_ERROR): void {
    if (this.#closed) return;
    const why = detail ?? kind;
    this.#logCut(kind, why);
    // The reason may quote the client's multi-byte text, so it is truncated at a character boundary.
    const { read } = new TextEncoder().encodeInto(why, new Uint8Array(CLOSE_REASON_BYTES_MAX));
    this.#startCloseHandshake(code, why.slice(0, read));
  }

  /** Starts the close handshake and ignores further input. The socket is destroyed within `CLOSE_HANDSHAKE_MS`. */
  #startCloseHandshake(code: number, why: string): void {
    this.#markClosed();
    // A paused socket would never read the client's close frame.
    this.#isHeld = false;
    this.#pauseOrResume();
    this.#webSocket.close(code, why);
    setTimeout(() => this.#webSocket.terminate(), CLOSE_HANDSHAKE_MS).unref();
  }

  #markClosed(): void {
    this.#closed = true;
    this.#outbox.clear();
    this.#inbox.close();
    this.admission.close();
    this.#keptRequests.close();
  }

  #logCut(kind: string, why: string): void {
    const { address } = this.#host;
    address.lines.warn(
      `cut a client's connection: ${kind}`,
      { remote: this.#remote, why },
      `cut a client's connection: ${why}`,
    );
    address.cutCount += 1;
  }
}
