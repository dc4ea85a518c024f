import { performance, setImmediate, setTimeout } from "@raftkv/protocol/timers";
import { FairQueue, Line } from "./fair-queue.js";
import { RightOfWay } from "./right-of-way.js";
import { ACTIVE_MS, SmallestClient } from "./smallest-client.js";

/** The fixed part of a request's cost. A small put takes as long as this many bytes of a large one. */
export const REQUEST_COST = 1024;
/** A client is heavy if it has lately asked for more than this at once. */
export const HEAVY_COST = 64 * REQUEST_COST;
/** A job is large if it takes every node milliseconds. */
export const LARGE_COST = 128 * 1024;
/** Beside a smaller client, the heavy ones together may have this many times its demand in progress, or `BOUND_MIN`. */
const TIMES_THE_SMALLEST = 16;
const BOUND_MIN = 256 * REQUEST_COST;
/** While all clients are heavy, the node has this much room for each, whatever its limits are. */
const REQUESTS_MIN = 64;
const BYTES_MIN = 256 * 1024;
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

interface Limits {
  readonly requests: number;
  readonly bytes: number;
}

/**
 * Decides how much of the clients' work may run, and whose is next (C5). docs/internals/waiting.md describes it.
 * Work waits in one of four queues, and begins when other work ends or when the event loop turns.
 */
export class Scheduler {
  /** A heavy client's request waits here if the client has its share in progress, and the node has no spare room. */
  readonly requests: FairQueue = new FairQueue(
    () => this.heavy.requests < Math.min(this.#limits.requests, this.bound / REQUEST_COST) || this.#noRoom(),
  );
  /** It then waits here for room for its bytes, unless it is small. Slow small requests thus hold up nobody else. */
  readonly payloads: FairQueue = new FairQueue(() => this.#hasRoomForPayload());
  /** Large reads wait here for the thread, once they are confirmed. */
  readonly reads: FairQueue = new FairQueue(() => this.#hasRoomForQueuedRead());
  /** Paused sockets and HTTP pages wait here for the thread. */
  readonly #input: FairQueue = new FairQueue(
    () => this.#inputCost < TURN_COST && !this.way.holdsBack(this.#input),
  );
  readonly way = new RightOfWay();
  /** A follower cannot see who writes, so its large reads give way to entries that follow each other closely. */
  readonly #entriesWay = new RightOfWay();
  /** The heavy clients that have requests, and what they have in progress. Their admissions keep this up to date. */
  readonly heavy = { clients: 0, requests: 0, bytes: 0 };
  /** The waiting reads of clients that are not heavy. While there are any, `reads` gives way to nobody. */
  smallReads = 0;
  readonly #limits: Limits;
  readonly #sockets = new Line();
  readonly #pages = new Line();
  /** The active client that asks for least, unless all are heavy. */
  readonly #smallest = new SmallestClient();
  #entriesAtMs = -Infinity;
  #runningReads = 0;
  /** The running reads of heavy clients, without the long scans. */
  #heavyReads = 0;
  /** The number of this event-loop turn, and what it has cost so far. */
  #turn = 1;
  #inputCost = 0;
  #inputBeganMs = 0;
  #readsCost = 0;
  #isTurnEndWanted = false;
  #isLookWanted = false;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** Heavy clients may have this cost in progress, in requests and again in bytes. A smaller client waits behind it. */
  get bound(): number {
    return TIMES_THE_SMALLEST * this.#smallest.demand;
  }

  /** The number of requests that each heavy client may have in progress, whatever the others have. */
  get share(): number {
    const { bound, heavy } = this;
    const { requests } = this.#limits;
    const share = Math.max(REQUESTS_MIN, requests / Math.max(1, heavy.clients));
    return Math.min(share, bound / REQUEST_COST / Math.max(1, heavy.clients));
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
    if (demand > HEAVY_COST) this.#smallest.forget(client);
    else this.#smallest.note(client, Math.max(demand, BOUND_MIN / TIMES_THE_SMALLEST), nowMs);
  }

  /** Notes that this follower has applied entries. */
  followed(): void {
    this.#entriesAtMs = performance.now();
    this.#entriesWay.began(this, this.#entriesAtMs);
    this.#entriesWay.ended(this);
  }

  /** Notes the end of a read that has turned out to be a large job. */
  readLarge(beganMs: number): void {
    this.way.owe(this.reads, beganMs);
    this.#entriesWay.owe(this.reads, beganMs);
  }

  /** Runs a large read, which must not reject. */
  async read(paid: number, isHeavy: boolean, run: (turn: ReadTurn) => Promise<void>): Promise<void> {
    let counted = Number(isHeavy);
    const leave = (): void => {
      this.#heavyReads -= counted;
      counted = 0;
      this.#wantTurnEnd();
    };
    const stepped = (): void => {
      turn.scanCost += STEP_COST;
      if (turn.scanCost === LONG_SCAN_STEPS * STEP_COST) leave();
    };
    const turn: ReadTurn = { paid, scanCost: 0, beganMs: performance.now(), stepped };
    this.#runningReads += 1;
    this.#heavyReads += counted;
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

  #hasRoomForPayload(): boolean {
    const { bytes, clients } = this.heavy;
    const bytesMax = Math.min(Math.max(this.#limits.bytes, clients * BYTES_MIN), this.bound);
    return bytes < bytesMax ? !this.way.holdsBack(this.payloads) : this.#noRoom();
  }

  /** Beside a smaller client, heavy reads run one by one, so that there is an end at which it can take the way. */
  #hasRoomForQueuedRead(): boolean {
    if (!this.hasRoomForRead) return false;
    if (this.smallReads > 0) return true;
    const hasOthers = this.bound !== Infinity || performance.now() - this.#entriesAtMs <= ACTIVE_MS;
    if (hasOthers && this.#heavyReads > 0) return this.#noRoom();
    return !this.way.holdsBack(this.reads) && !this.#entriesWay.holdsBack(this.reads);
  }

  /** Returns false. The room grows when the smaller clients fall silent, which no event shows, so a timer looks again. */
  #noRoom(): false {
    const { silentAtMs } = this.#smallest;
    if (this.#isLookWanted || (silentAtMs === Infinity && this.#heavyReads === 0)) return false;
    const waitMs = Math.min(ACTIVE_MS, Math.max(0, silentAtMs - performance.now()));
    this.#isLookWanted = true;
    setTimeout(() => {
      this.#isLookWanted = false;
      for (const queue of [this.payloads, this.requests, this.reads]) queue.advance();
    }, waitMs + 1).unref();
    return false;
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
