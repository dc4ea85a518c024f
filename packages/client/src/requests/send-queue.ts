import { Op, RaftKvError } from "@raftkv/protocol";
import type { Reply } from "@raftkv/protocol";
import { performance, setImmediate } from "@raftkv/base/timers";
import { brokenError } from "./chain.js";
import type { Connection } from "../transport/connection.js";
import type { LeaderFinder, Route } from "../transport/leader-finder.js";
import type { PendingRequest } from "./pending-request.js";
import type { SessionKeeper } from "./session-keeper.js";
import type { Session } from "./session.js";
import { isRenewal } from "./renewal-hedge.js";
import { SendPriority } from "./send-priority.js";

/** A page below both sizes costs the leader less than to confirm a follower's read, unless many are in flight. */
const SHORT_PAGE = { keys: 256, bytes: 128 * 1024, inFlight: 16 };

export type Routes = Pick<LeaderFinder, "connectionFor" | "lessBusy" | "seek">;

/**
 * Holds requests until a socket can take them, and sends the requests of one event-loop turn together. The queue
 * assigns each request a connection and an id, and adds writes to the session (F3). The dispatcher handles replies.
 */
export class SendQueue {
  readonly #finder: Routes;
  readonly #sessions: Pick<SessionKeeper, "currentAt" | "open">;
  readonly #usesSessions: boolean;
  readonly #fail: (request: PendingRequest, error: RaftKvError) => void;
  /** The requests that are ready to send. A request that settles meanwhile stays here until the next flush. */
  #waiting: PendingRequest[] = [];
  readonly #priority = new SendPriority();
  #flushScheduled = false;
  #wasPageShort = false;
  // Writes get odd ids and reads get even ids, from separate counters. A session limits the span between the ids of its
  // unanswered writes, and reads must not use up that span.
  #lastWriteId = -1;
  #lastReadId = 0;

  /** @param usesSessions whether writes use a session. An appender's writes always do. */
  constructor(
    finder: Routes,
    sessions: Pick<SessionKeeper, "currentAt" | "open">,
    usesSessions: boolean,
    fail: (request: PendingRequest, error: RaftKvError) => void,
  ) {
    this.#finder = finder;
    this.#sessions = sessions;
    this.#usesSessions = usesSessions;
    this.#fail = fail;
  }

  add(request: PendingRequest): void {
    if (request.ended) return;
    this.#waiting.push(request);
    this.schedule();
  }

  /** Takes the size of a range's page as the estimate for the next. */
  pageArrived({ count, entries: { length, numbers } }: Extract<Reply, { op: typeof Op.range }>): void {
    // The page reaches from the start of its first key to the end of its last value, which four numbers follow.
    const bytes = (numbers.at(-5) ?? 0) - (numbers[0] ?? 0);
    this.#wasPageShort = (count ?? length) < SHORT_PAGE.keys && bytes < SHORT_PAGE.bytes;
  }

  clear(): void {
    this.#waiting = [];
  }

  withoutSession(): readonly PendingRequest[] {
    return this.#waiting.filter((request) => this.wantsSession(request));
  }

  schedule(): void {
    if (this.#flushScheduled || this.#waiting.length === 0) return;
    this.#flushScheduled = true;
    // One frame of replies wakes many callers. Deferring the flush lets all their next requests share one frame.
    setImmediate(() => this.flush());
  }

  /** Returns the next id for a read. */
  nextRead(): number {
    this.#lastReadId += 2;
    return this.#lastReadId;
  }

  #nextWrite(): number {
    this.#lastWriteId += 2;
    return this.#lastWriteId;
  }

  /** Returns whether a write has yet to join a session. A `chain` links the batches that must be applied in order. */
  wantsSession({ call, session, chain }: PendingRequest): boolean {
    if (!call.isWrite || call.isIdempotent || call.isOutsideSessions === true || session !== null)
      return false;
    return this.#usesSessions || chain !== null;
  }

  /** Sends each waiting request that has a usable connection. The others go back into `#waiting`. */
  flush(): void {
    this.#flushScheduled = false;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#priority.sort(waiting);
    const now = performance.now();
    let lastSentRequest: PendingRequest | null = null;
    const connections: Record<Exclude<Route, "range">, Connection | null> = {
      write: this.#writable("write"),
      linearizable: this.#writable("linearizable"),
      serializable: this.#writable("serializable"),
    };
    const usedConnections = new Set<Connection>();
    const rangeReadCounts = new Map<Connection, number>();
    const rangesOf = (candidate: Connection): number => {
      const count = rangeReadCounts.get(candidate) ?? rangeReadsInFlight(candidate);
      rangeReadCounts.set(candidate, count);
      return count;
    };
    for (const request of waiting) {
      if (request.isOver(now)) continue;
      const { op, route } = request.call;
      const connection =
        route === "range"
          ? this.#finder.lessBusy(
              connections.linearizable,
              rangesOf,
              this.#wasPageShort ? SHORT_PAGE.inFlight : 0,
            )
          : connections[route];
      if (connection === null || (connection.congested && !isRenewal(request))) {
        if (connection !== null) this.#priority.noteCongestion(lastSentRequest);
        this.#waiting.push(request);
        continue;
      }
      // The id 0 means that the request has none yet. A resent write keeps its id, by which the session recognizes it.
      if (request.id === 0 && !this.#assignId(request, now)) continue;
      if (op === Op.range) rangeReadCounts.set(connection, rangesOf(connection) + 1);
      connection.send(request, now);
      if (!isRenewal(request)) lastSentRequest = request;
      usedConnections.add(connection);
    }
    for (const connection of usedConnections) connection.flush();
    if (this.#waiting.length > 0) this.#finder.seek();
  }

  /** Assigns the request's id and adds a write to the session. Returns false if the request cannot be sent now. */
  #assignId(request: PendingRequest, now: number): boolean {
    if (!request.call.isWrite || request.call.isIdempotent) {
      request.id = this.nextRead();
      return true;
    }
    if (!this.wantsSession(request)) {
      request.id = this.#nextWrite();
      return true;
    }
    const session = this.#sessions.currentAt(now);
    if (session === null || session.isFull) {
      this.#waiting.push(request);
      if (session === null) this.#sessions.open();
      return false;
    }
    if (request.chain !== null && !this.#isInOrder(request, session)) return false;
    request.id = this.#nextWrite();
    session.add(request);
    return true;
  }

  /**
   * Returns whether a batch can be sent in this session now. If not, it waits for its predecessor or fails.
   *
   * `request.after` is the batch that it must follow. The cluster can enforce that order only within one session.
   */
  #isInOrder(request: PendingRequest, session: Session): boolean {
    const { chain, after } = request;
    if (chain !== null && chain.failure !== null) {
      this.#fail(request, brokenError(chain.failure));
      return false;
    }
    if (after !== null && !after.ended && after.session !== session) {
      after.waiter = request;
      return false;
    }
    request.predecessor = after !== null && after.session === session ? after.id : 0;
    return true;
  }

  #writable(route: Route): Connection | null {
    const connection = this.#finder.connectionFor(route);
    if (connection === null || connection.isWritable) return connection;
    // The node is closing the connection, so new data would be lost silently. Failing the connection now lets the
    // unsent requests go to another node.
    connection.fail(new RaftKvError("UNAVAILABLE", "the node is closing the connection"));
    return null;
  }
}

function rangeReadsInFlight({ inFlight }: Connection): number {
  return inFlight.values(({ call }) => call.op === Op.range).length;
}
