import type { Socket } from "node:net";
import type { ProtocolConnection, ProtocolHost, KeptAccount } from "@raftkv/node";
import { LinkProgress } from "@raftkv/protocol";
import { performance, setImmediate } from "@raftkv/protocol/timers";
import { Roster } from "../http2/roster.js";
import type { StreamCount } from "../http2/streams.js";
import { Election, Lock } from "../wire/index.js";
import type { Connection } from "./call.js";
import type { ServerLimits } from "./limits.js";
import type { ServedCall } from "./served-call.js";
import { DEADLINE_EXCEEDED, SERVER_STOPPED, STATUS } from "./status.js";
import type { Status } from "./status.js";

/** Work is told to the node in steps of this size, which is what it lets any socket do in a turn. */
const WORK_STEP_BYTES = 32 * 1024;
/** A client that has more calls waiting does not wait for answers, and is read more slowly. */
const USUAL_WAITING_CALLS = 2048;
const WAITING_WORK_BYTES = 2048;
/** When all clients together have much unread, this is a backlog already. */
const CROWDED_BACKLOG_BYTES = 64 * 1024;

export const CANCELED: Status = { code: STATUS.canceled, message: "context canceled" };

/** What the connections of one server have in common. */
export interface Shared {
  readonly limits: ServerLimits;
  readonly streams: StreamCount;
  onBug(error: unknown): void;
}

/** What a connection is by gRPC and through the gateway alike: it keeps its calls, their deadlines, and the order in which they wait. */
export abstract class ServedConnection implements Connection, ProtocolConnection {
  abstract readonly unsentBytes: number;
  abstract readonly partialBytes: number;
  readonly socket: Socket;
  readonly remote: string;
  readonly shared: Shared;
  readonly host: ProtocolHost;
  readonly kept: KeptAccount;
  context: unknown = null;
  turn = 0;
  turnBytes = 0;
  /** The clock as it was when bytes last came or waiting calls had their turn. */
  nowMs = performance.now();
  protected readonly calls = new Roster<ServedCall>();
  protected isHeld = false;
  /** Calls that have something to hand over, in the order in which they came. */
  readonly #waiting = new Set<ServedCall>();
  readonly #progress = new LinkProgress();
  /** Since when the socket has taken nothing of what waits for it. */
  #stuckSinceMs = this.nowMs;
  #closeListeners: (() => void)[] | null = [];
  #pumped: ServedCall | null = null;
  #earliestDeadlineMs = Infinity;
  #workBytes = 0;
  #isFull = false;
  #isWakeScheduled = false;

  constructor(socket: Socket, shared: Shared, host: ProtocolHost) {
    this.socket = socket;
    this.remote = `${socket.remoteAddress}:${socket.remotePort}`;
    this.shared = shared;
    this.host = host;
    this.kept = host.kept.account();
    socket.once("close", () => this.#closed());
  }

  /** Unsent bytes that no handler holds back for. */
  protected abstract readonly backlogBytes: number;

  /** See `ProtocolHandler.isAnswering`. */
  get isAnswering(): boolean {
    return [...this.calls.all()].some(
      ({ method }) => method.kind === "unary" && method !== Lock.Lock && method !== Election.Campaign,
    );
  }

  setFull(isFull: boolean): void {
    this.#isFull = isFull;
    this.wake();
  }

  whenClosed(listener: () => void): void {
    if (this.#closeListeners === null) setImmediate(listener);
    else this.#closeListeners.push(listener);
  }

  hold(isHeld: boolean): void {
    this.isHeld = isHeld;
    this.wake();
  }

  worked(bytes: number): void {
    this.#workBytes += bytes;
    if (this.#workBytes < WORK_STEP_BYTES || this.isHeld || this.socket.destroyed) return;
    const workBytes = this.#workBytes;
    this.#workBytes = 0;
    this.host.worked(this, workBytes);
  }

  look(nowMs: number, wasAsleep: boolean, silenceMs: number): void {
    const { socket } = this;
    if (this.#progress.hasMoved(socket) || socket.writableLength === 0 || wasAsleep)
      this.#stuckSinceMs = nowMs;
    else if (nowMs - this.#stuckSinceMs >= silenceMs) this.drop("its responses are not read");
    this.wake();
    if (nowMs < this.#earliestDeadlineMs) return;
    this.#earliestDeadlineMs = Infinity;
    for (const call of this.calls.all()) {
      if (call.deadlineMs <= nowMs) call.cancel(DEADLINE_EXCEEDED);
      else this.#earliestDeadlineMs = Math.min(this.#earliestDeadlineMs, call.deadlineMs);
    }
  }

  drop(why: string): void {
    if (this.socket.destroyed) return;
    this.host.cut(this, why, why);
    this.socket.destroy();
  }

  /** Ends the streams, which would not end by themselves. Calls with one response may still get it. */
  goAway(): void {
    for (const call of this.calls.all()) if (call.method.kind !== "unary") call.cancel(SERVER_STOPPED);
  }

  began(call: ServedCall): void {
    this.calls.add(call);
    if (call.deadlineMs < this.#earliestDeadlineMs) this.#earliestDeadlineMs = call.deadlineMs;
  }

  ended(call: ServedCall): void {
    this.calls.delete(call);
    if (this.#waiting.size > 0) this.#waiting.delete(call);
  }

  /** Whether a call may hand over a request now. If not, it is pumped in its turn. */
  admits(call: ServedCall): boolean {
    if ((this.#waiting.size === 0 || this.#pumped === call) && this.#isOpen) return true;
    this.#waiting.add(call);
    if (this.#waiting.size > USUAL_WAITING_CALLS) this.worked(WAITING_WORK_BYTES);
    return false;
  }

  pumpSoon(call: ServedCall): void {
    this.#waiting.add(call);
    this.wake();
  }

  /** Calls that wait may be able to go on. */
  protected wake(): void {
    if (this.#waiting.size === 0 || this.#isWakeScheduled || !this.#isOpen) return;
    this.#isWakeScheduled = true;
    setImmediate(() => this.#pumpWaiting());
  }

  get #isOpen(): boolean {
    if (this.#isFull || this.isHeld) return false;
    const { backlogBytes } = this;
    if (backlogBytes < CROWDED_BACKLOG_BYTES) return true;
    return backlogBytes < this.shared.limits.backlogBytes && !this.host.isCrowded;
  }

  #pumpWaiting(): void {
    this.#isWakeScheduled = false;
    this.nowMs = performance.now();
    // A call that comes to wait again meanwhile has its turn in the next round.
    let left = this.#waiting.size;
    for (const call of this.#waiting) {
      if (left-- === 0 || !this.#isOpen) break;
      this.#waiting.delete(call);
      this.#pumped = call;
      call.pump();
    }
    this.#pumped = null;
    this.wake();
  }

  #closed(): void {
    for (const call of this.calls.all()) call.cancel(CANCELED);
    const listeners = this.#closeListeners ?? [];
    this.#closeListeners = null;
    for (const listener of listeners) listener();
  }
}
