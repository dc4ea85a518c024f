import { performance, setImmediate } from "@raftkv/protocol/timers";
import { FairQueue, Line } from "./fair-queue.js";
import { RightOfWay } from "./right-of-way.js";

/** The fixed part of a request's cost. A small put takes as long as this many bytes of a large one. */
export const REQUEST_COST = 1024;
/** A client is heavy if it has lately asked for more than this at once. */
export const HEAVY_COST = 64 * REQUEST_COST;
/** A job is large if it takes every node milliseconds. */
export const LARGE_COST = 128 * 1024;
/** Beside a smaller client, the heavy ones together may have this many times its demand in progress, or `BOUND_MIN`. */
const TIMES_THE_SMALLEST = 16;
const BOUND_MIN = 256 * REQUEST_COST;
/** A client counts as active for this long after its last request. */
const ACTIVE_MS = 100;
/** One turn of the event loop reads this much from sockets, and makes as much in replies. Each takes about 0.5 ms. */
const TURN_COST = 512 * 1024;
/** Each running read holds its result in memory (C7). */
const READS_MAX = 8;
/** One step of a scan costs this much, and a scan that takes `LONG_SCAN_STEPS` lets others begin beside it. */
const STEP_COST = 4 * 1024;
const LONG_SCAN_STEPS = 256;
/** A socket that delivers at most this much in a turn is never paused. */
const SMALL_INPUT_BYTES = 32 * 1024;
/** The size of one read from a socket whose client sends at full speed. */
const CHUNK_BYTES = 64 * 1024;

export interface ThrottledSocket {
  /** The last event-loop turn in which the socket delivered data. The node maintains this and `turnBytes`. */
  turn: number;
  turnBytes: number;
  /** Pauses or resumes reading from the socket. */
  hold(isHeld: boolean): void;
}

/** A large read that the scheduler has let run. */
export interface ReadTurn {
  /** The estimate that was charged for it, and the cost of the keys that it has visited so far. */
  readonly paid: number;
  scanCost: number;
  readonly beganMs: number;
  stepped(): void;
}

/** An amount of requests in progress. */
export interface Load {
  requests: number;
  bytes: number;
}

/**
 * Decides how much of the clients' work may run, and whose is next (C5). docs/internals/waiting.md describes it.
 * Work waits in one of three queues, and begins when other work ends or when the event loop turns.
 */
export class Scheduler {
  /** The requests of heavy clients wait here while `heavy` is at its bound. */
  readonly requests: FairQueue = new FairQueue(() => this.#hasRoomForRequest());
  /** Large reads wait here for the thread, once they are confirmed. */
  readonly reads: FairQueue = new FairQueue(() => this.#hasRoomForQueuedRead());
  /** Paused sockets and HTTP pages wait here for the thread. */
  readonly #input: FairQueue = new FairQueue(
    () => this.#inputCost < TURN_COST && !this.way.holdsBack(this.#input),
  );
  readonly way = new RightOfWay();
  /** What the heavy clients have in progress together. Their admissions keep it up to date. */
  readonly heavy: Load = { requests: 0, bytes: 0 };
  readonly #limits: Readonly<Load>;
  readonly #sockets = new Line();
  readonly #pages = new Line();
  /** The active client that asks for least, unless all are heavy. */
  #smallest: object | null = null;
  #smallestDemand = 0;
  #smallestAtMs = 0;
  #runningReads = 0;
  /** The running reads of heavy clients, without the long scans. */
  #heavyReads = 0;
  /** The number of this event-loop turn, and what it has cost so far. */
  #turn = 1;
  #inputCost = 0;
  #inputBeganMs = 0;
  #readsCost = 0;
  #isTurnEndWanted = false;

  constructor(limits: Readonly<Load>) {
    this.#limits = limits;
  }

  /** The most cost that heavy clients may have in progress, which is what a smaller client's write may wait behind. */
  get bound(): number {
    if (this.#smallest !== null && performance.now() - this.#smallestAtMs > ACTIVE_MS) this.#smallest = null;
    return this.#smallest === null
      ? Infinity
      : Math.max(BOUND_MIN, TIMES_THE_SMALLEST * this.#smallestDemand);
  }

  /** Other members are told this, since all writes share the leader's log. */
  get hasLightClients(): boolean {
    return this.bound === BOUND_MIN;
  }

  get hasRoomForRead(): boolean {
    return this.#runningReads < READS_MAX && this.#readsCost < TURN_COST;
  }

  /** Notes a request of a client that has lately asked for `demand` at once. */
  active(client: object, demand: number, nowMs: number): void {
    const isSmallest = client === this.#smallest;
    if (demand > HEAVY_COST) {
      if (isSmallest) this.#smallest = null;
    } else if (
      isSmallest ||
      this.#smallest === null ||
      demand <= this.#smallestDemand ||
      nowMs - this.#smallestAtMs > ACTIVE_MS
    ) {
      this.#smallest = client;
      this.#smallestDemand = demand;
      this.#smallestAtMs = nowMs;
    }
  }

  /** Runs a large read, which must not reject. */
  async read(paid: number, isHeavy: boolean, run: (turn: ReadTurn) => Promise<void>): Promise<void> {
    let share = Number(isHeavy);
    const leave = (): void => {
      this.#heavyReads -= share;
      share = 0;
      this.#wantTurnEnd();
    };
    const stepped = (): void => {
      turn.scanCost += STEP_COST;
      if (turn.scanCost === LONG_SCAN_STEPS * STEP_COST) leave();
    };
    const turn: ReadTurn = { paid, scanCost: 0, beganMs: performance.now(), stepped };
    this.#runningReads += 1;
    this.#heavyReads += share;
    this.replied(paid);
    await run(turn);
    this.#runningReads -= 1;
    leave();
    this.reads.advance();
  }

  /** Counts the cost of a reply towards this turn. */
  replied(cost: number): void {
    this.#readsCost += cost;
    this.#wantTurnEnd();
  }

  /**
   * Counts what a socket has delivered, and pauses it if the turn is full. libuv reads up to two megabytes from each
   * socket before it moves on, so a few hundred fast clients could make one turn take seconds.
   */
  received(socket: ThrottledSocket, bytes: number): void {
    this.#countInput(bytes);
    socket.turnBytes = (socket.turn === this.#turn ? socket.turnBytes : 0) + bytes;
    socket.turn = this.#turn;
    if (this.#inputCost <= TURN_COST || socket.turnBytes <= SMALL_INPUT_BYTES) return;
    socket.hold(true);
    const begin = (): void => {
      this.#countInput(CHUNK_BYTES / 2);
      socket.hold(false);
    };
    this.#input.add(this.#sockets, { cost: socket.turnBytes, begin });
  }

  /** Answers a request for an HTTP page. It gets a whole turn, since rendering the metrics takes milliseconds. */
  page(answer: () => void): void {
    const begin = (): void => {
      this.#countInput(TURN_COST);
      answer();
    };
    this.#input.add(this.#pages, { cost: TURN_COST, begin });
  }

  #hasRoomForRequest(): boolean {
    const { bytes, requests } = this.heavy;
    if (requests >= this.#limits.requests || bytes >= this.#limits.bytes) return false;
    return requests * REQUEST_COST + bytes < this.bound && !this.way.holdsBack(this.requests);
  }

  /** Beside a smaller client, heavy reads run one by one, so that there is an end at which it can take the way. */
  #hasRoomForQueuedRead(): boolean {
    if (!this.hasRoomForRead || (this.#heavyReads > 0 && this.bound !== Infinity)) return false;
    return !this.way.holdsBack(this.reads);
  }

  #countInput(cost: number): void {
    if (this.#inputCost === 0) this.#inputBeganMs = performance.now();
    this.#inputCost += cost;
    this.#wantTurnEnd();
  }

  #wantTurnEnd(): void {
    if (this.#isTurnEndWanted) return;
    this.#isTurnEndWanted = true;
    setImmediate(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    this.#isTurnEndWanted = false;
    if (this.#inputCost >= TURN_COST) this.way.owe(this.#input, this.#inputBeganMs);
    this.#turn += 1;
    this.#inputCost = 0;
    this.#readsCost = 0;
    this.#input.advance();
    this.reads.advance();
  };
}
