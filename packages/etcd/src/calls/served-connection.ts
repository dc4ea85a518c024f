import type { Socket } from "node:net";
import type { ProtocolConnection, ProtocolHost, KeptAccount } from "@raftkv/node";
import { LinkProgress } from "@raftkv/protocol";
import { performance, setImmediate } from "@raftkv/base/timers";
import { Roster } from "../http2/roster.js";
import { Election, KV, Lease, Lock } from "../wire/index.js";
import type { CallHost, ServedCall, Shared } from "./served-call.js";
import { hasSmallReply } from "./small-replies.js";
import { DEADLINE_EXCEEDED, SERVER_STOPPED, STATUS } from "../wire/status.js";
import type { Status } from "../wire/status.js";

/**
 * The node throttles a connection by its CPU cost ("work"), measured as an equivalent number of received bytes. Work is
 * added up and reported only once it reaches this amount, because less would never trigger the throttle.
 */
const WORK_STEP_BYTES = 32 * 1024;
/** A client with more queued calls than this is flooding the node, so each further call is charged extra work. */
const USUAL_WAITING_CALLS = 2048;
const WAITING_WORK_BYTES = 2048;
/** The stricter limit on `backlogBytes` that applies while all clients together have too much unread data. */
const CROWDED_BACKLOG_BYTES = 64 * 1024;

export const CANCELED: Status = { code: STATUS.canceled, message: "context canceled" };

/**
 * The base class of gRPC and gateway connections. It tracks the calls, their deadlines and their dispatch order.
 *
 * A call asks `admits` before it dispatches a request to its service. Dispatching stops while the services have marked
 * the connection as full (`setFull`), and while the node's scheduler holds it (`hold`). A refused call joins
 * `#waiting`. While the client has too much left to read (`backlogBytes`), a call whose reply may be large steps aside
 * into `#deferred`. Once dispatching may go on, `wake` "pumps" the calls in order, which lets each dispatch its
 * buffered requests. A lease's renewal joins neither queue, because its stream has its own backpressure.
 */
export abstract class ServedConnection implements CallHost, ProtocolConnection {
  abstract readonly unsentBytes: number;
  abstract readonly partialBytes: number;
  readonly socket: Socket;
  readonly remote: string;
  readonly shared: Shared;
  readonly host: ProtocolHost;
  readonly kept: KeptAccount;
  context: unknown = null;
  /** The node's scheduler keeps its count for this connection here: an event-loop turn, and the bytes in that turn. */
  turn = 0;
  turnBytes = 0;
  /** A cached clock reading, updated when bytes arrive and when waiting calls are dispatched. */
  nowMs = performance.now();
  protected readonly calls = new Roster<ServedCall>();
  protected isHeld = false;
  /** The calls that are waiting to dispatch a request, in arrival order. */
  readonly #waiting = new Set<ServedCall>();
  readonly #deferred = new Set<ServedCall>();
  /** No write passes these deferred calls, which may write too, or begin a watch that must see it. */
  readonly #barriers = new Set<ServedCall>();
  readonly #progress = new LinkProgress();
  /** The last time that the socket made progress or had nothing to send. */
  #stuckSinceMs = this.nowMs;
  /** Null once the connection has closed. */
  #closeListeners: (() => void)[] | null = [];
  /** The call that `#pumpWaiting` is letting dispatch its requests. It need not queue behind the other calls. */
  #callBeingPumped: ServedCall | null = null;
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

  /** The unsent bytes that backpressure cannot limit, such as those of responses that are already complete. */
  protected abstract readonly backlogBytes: number;

  /** Whether a short call is in progress, for which a stopping node waits. Locks and campaigns may wait for ever. */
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

  /** Pauses or resumes dispatching. The node's scheduler calls this. */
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

  /**
   * The periodic check drops a client that reads nothing, and cancels calls that are past their deadline. `wasAsleep`
   * means that this process has stalled, so the silence is not held against the client.
   */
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

  /** Cancels the streaming calls, which would never end on their own. Unary calls may still complete. */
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
    if (this.#deferred.size > 0 && this.#deferred.delete(call)) this.#barriers.delete(call);
  }

  /** Returns whether the call may dispatch a request now. If not, the call is queued and pumped later. */
  admits(call: ServedCall): boolean {
    if (call.method === Lease.LeaseKeepAlive) return true;
    const isPumped = this.#callBeingPumped === call;
    if ((this.#waiting.size === 0 || isPumped) && this.#mayDispatch) {
      if ((this.#deferred.size === 0 || isPumped) && this.#canBufferReplies) return true;
      // A call is deferred before its request can be inspected, and asks again once that is buffered.
      const [firstBarrier = call] = this.#barriers;
      if (firstBarrier === call && hasSmallReply(call)) {
        this.#barriers.delete(call);
        this.#deferred.delete(call);
        return true;
      }
      this.#deferred.add(call);
      if (call.method !== KV.Range) this.#barriers.add(call);
    } else this.#waiting.add(call);
    if (this.#waiting.size + this.#deferred.size > USUAL_WAITING_CALLS) this.worked(WAITING_WORK_BYTES);
    return false;
  }

  pumpSoon(call: ServedCall): void {
    if (call.method === Lease.LeaseKeepAlive) setImmediate(() => call.isOver || call.pump());
    else this.#waiting.add(call);
    this.wake();
  }

  protected wake(): void {
    const hasWork = this.#waiting.size > 0 || (this.#deferred.size > 0 && this.#canBufferReplies);
    if (!hasWork || this.#isWakeScheduled || !this.#mayDispatch) return;
    this.#isWakeScheduled = true;
    setImmediate(() => this.#pumpWaiting());
  }

  get #mayDispatch(): boolean {
    return !this.#isFull && !this.isHeld;
  }

  get #canBufferReplies(): boolean {
    const { backlogBytes } = this;
    if (backlogBytes < CROWDED_BACKLOG_BYTES) return true;
    return backlogBytes < this.shared.limits.backlogBytes && !this.host.isCrowded;
  }

  #pumpWaiting(): void {
    this.#isWakeScheduled = false;
    this.nowMs = performance.now();
    for (const queue of [this.#deferred, this.#waiting]) {
      // A call that is queued again during this loop waits for the next round.
      let callsLeft = queue.size;
      for (const call of queue) {
        if (callsLeft-- === 0 || !this.#mayDispatch) break;
        if (queue === this.#deferred && !this.#canBufferReplies) break;
        queue.delete(call);
        if (queue === this.#deferred) this.#barriers.delete(call);
        this.#callBeingPumped = call;
        call.pump();
      }
    }
    this.#callBeingPumped = null;
    this.wake();
  }

  #closed(): void {
    for (const call of this.calls.all()) call.cancel(CANCELED);
    const listeners = this.#closeListeners ?? [];
    this.#closeListeners = null;
    for (const listener of listeners) listener();
  }
}
