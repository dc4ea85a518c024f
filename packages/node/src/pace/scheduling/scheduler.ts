import { clearTimeout, performance, setImmediate, setTimeout, type Timer } from "@raftkv/protocol/timers";
import { ACTIVE_MS_MIN, ActiveClients, Activity, LIGHT_COST } from "./active-clients.js";
import { Anticipation } from "./anticipation.js";
import { Counters } from "./counters.js";
import { FairQueue, Flow } from "./fair-queue.js";

/** The fixed part of a request's cost. A small put takes as long as this many bytes of a large one. */
export const REQUEST_COST = 1024;
/** A client is heavy if it has lately asked for more than this at once. */
export const HEAVY_COST = 64 * REQUEST_COST;
/** A job is large if it takes every node milliseconds. */
export const LARGE_COST = 128 * 1024;
/** Beside a smaller client, the heavy ones together may have this many times its demand in progress. */
const TIMES_THE_SMALLEST = 16;
/** From this long before a light request is expected, they may have only `HEAVY_COST`, so that the log drains. */
const DRAIN_MS = 40;
/** These bounds suit commits of up to this time. Where even the quickest takes longer, they grow in proportion. */
const NEAR_COMMIT_MS = 3;
/** While all clients are heavy, the node has this much capacity for each, whatever its limits are. */
const REQUESTS_MIN = 64;
const BYTES_MIN = 256 * 1024;
/** One turn of the event loop reads this much from sockets, and makes as much in replies. Each takes about 0.5 ms. */
const TURN_COST = 512 * 1024;
/** Each running read holds its result in memory (C7). */
const READS_MAX = 8;
/** One step of a scan costs this much, and a scan that takes `LONG_SCAN_STEPS` lets others begin beside it. */
const STEP_COST = 4 * 1024;
const LONG_SCAN_STEPS = 256;
/** A socket that delivers at most this much in a turn is never paused. A resumed one is expected to deliver as much. */
const SMALL_INPUT_BYTES = 32 * 1024;

export interface ThrottledSocket {
  /** The last event-loop turn in which the socket delivered data. The node maintains this and `turnBytes`. */
  turn: number;
  turnBytes: number;
  /** Pauses or resumes reading from the socket. */
  hold(isHeld: boolean): void;
}

/** A large read that the scheduler has let run. */
export interface RunningRead {
  /** The estimate that was charged for it, and the cost of the keys that it has visited so far. */
  readonly paid: number;
  scanCost: number;
  readonly beganMs: number;
  countScanStep(): void;
}

type YieldingQueue = "input" | "payloads" | "reads";

interface Limits {
  readonly requests: number;
  readonly bytes: number;
}

/**
 * Decides how much of the clients' work may run, and whose is next (C5). docs/internals/waiting.md describes it.
 * Work waits in one of four queues, and begins when other work ends or when the event loop turns. A *turn* is
 * always one of the event loop. `Counters` has the invariants.
 */
export class Scheduler {
  /** A heavy client's request waits here if the client has its share in progress, and the node has no spare capacity. */
  readonly requests: FairQueue = new FairQueue(
    () =>
      this.#totals.heavyRequests < Math.min(this.#limits.requests, this.bound / REQUEST_COST) ||
      this.#noCapacity(),
  );
  /** It then waits here for capacity for its bytes, unless it is small. Slow small requests thus hold up nobody else. */
  readonly payloads: FairQueue = new FairQueue(() => this.#hasCapacityForPayload());
  /** Large reads wait here for the thread, once they are confirmed. */
  readonly reads: FairQueue = new FairQueue(() => this.#hasCapacityForQueuedRead());
  /** Paused sockets and HTTP pages wait here for the thread. */
  readonly input: FairQueue = new FairQueue(() => this.#inputCost < TURN_COST && !this.#yields("input"));
  readonly counters = new Counters();
  readonly #totals = this.counters.totals;
  readonly #limits: Limits;
  readonly #commitMs: () => number;
  readonly #hasOverdueWork: () => boolean;
  readonly #sockets = new Flow();
  readonly #pages = new Flow();
  readonly #clients = new ActiveClients();
  /** This stands for the light clients of all other members. */
  readonly #remoteClient = new Activity();
  /** A follower cannot see who writes, so its large reads treat the leader's entries as a light client's requests. */
  readonly #leaders = new ActiveClients();
  readonly #leader = new Activity();
  readonly #anticipations = {
    input: new Anticipation(() => this.#clients.dueMs),
    payloads: new Anticipation(() => this.#clients.dueMs),
    reads: new Anticipation(() => Math.min(this.#clients.dueMs, this.#leaders.dueMs)),
  };
  /** The number of this event-loop turn, and what it has cost so far. */
  #turn = 1;
  #inputCost = 0;
  #inputBeganMs = 0;
  #readsCost = 0;
  #isTurnEndWanted = false;
  #poll: { readonly timer: Timer; readonly atMs: number } | null = null;

  /** @param commitMs returns the least time that a write spends on distance and not on work. */
  constructor(limits: Limits, commitMs = (): number => 0, hasOverdueWork = (): boolean => false) {
    this.#hasOverdueWork = hasOverdueWork;
    this.#commitMs = commitMs;
    this.#limits = limits;
  }

  /** Heavy clients may have this cost in progress, in requests and again in bytes. A smaller client waits behind it. */
  get bound(): number {
    const near =
      this.hasLightClients || this.#hasOverdueWork()
        ? HEAVY_COST
        : TIMES_THE_SMALLEST * this.#clients.leastDemand;
    return near * Math.max(1, this.#commitMs() / NEAR_COMMIT_MS);
  }

  /** The number of requests that each heavy client may have in progress, whatever the others have. */
  get share(): number {
    const clients = Math.max(1, this.#totals.heavyClients);
    return Math.min(
      Math.max(REQUESTS_MIN, this.#limits.requests / clients),
      this.bound / REQUEST_COST / clients,
    );
  }

  /** Is true if a light request is in progress or near. Other members are told, since all writes share the leader's log. */
  get hasLightClients(): boolean {
    const { dueMs } = this.#clients;
    return dueMs < Infinity && dueMs <= performance.now() + DRAIN_MS;
  }

  get hasCapacityForRead(): boolean {
    return this.#totals.reads < READS_MAX && this.#readsCost < TURN_COST;
  }

  /** Notes a request of a client that has lately asked for `demand` at once. */
  asked(client: Activity, demand: number, nowMs: number): void {
    if (demand > HEAVY_COST) this.#clients.forget(client);
    else this.#clients.asked(client, Math.max(demand, LIGHT_COST), nowMs);
  }

  /** Notes that a client has nothing in progress any more. */
  idle(client: Activity): void {
    this.#clients.idle(client, performance.now());
    this.#advance();
  }

  /** Notes that another member has forwarded a light request. */
  askedElsewhere(nowMs: number): void {
    this.#clients.asked(this.#remoteClient, LIGHT_COST, nowMs);
    this.#clients.idle(this.#remoteClient, nowMs);
  }

  /** Notes the leader's `hasLightClients`, which holds until its next answer. */
  heardFromLeader(hasLightClients: boolean): void {
    if (hasLightClients) this.#clients.asked(this.#remoteClient, LIGHT_COST, performance.now());
    else this.#clients.idle(this.#remoteClient, Infinity);
  }

  /** Notes that this follower has applied entries. */
  followed(): void {
    const nowMs = performance.now();
    this.#leaders.asked(this.#leader, LIGHT_COST, nowMs);
    this.#leaders.idle(this.#leader, nowMs);
    if (this.reads.waiting > 0) this.#wantTurnEnd();
  }

  /** Notes the end of a large job, after which its queue may have to wait for light clients. */
  yieldToLightClients(queue: YieldingQueue, beganMs: number): void {
    const idleMs = queue === "payloads" ? this.#commitMs() : 0;
    this.#anticipations[queue].jobEnded(Math.max(0, performance.now() - beganMs - idleMs));
  }

  /** Runs a large read, which must not reject. */
  async read(paid: number, isHeavy: boolean, run: (read: RunningRead) => Promise<void>): Promise<void> {
    let counted = Number(isHeavy);
    const leave = (): void => {
      this.counters.addReads("heavyReads", -counted);
      counted = 0;
      this.#wantTurnEnd();
    };
    const countScanStep = (): void => {
      read.scanCost += STEP_COST;
      if (read.scanCost === LONG_SCAN_STEPS * STEP_COST) leave();
    };
    const read: RunningRead = { paid, scanCost: 0, beganMs: performance.now(), countScanStep };
    this.counters.addReads("reads", 1);
    this.counters.addReads("heavyReads", counted);
    this.replied(paid);
    await run(read);
    leave();
    this.counters.addReads("reads", -1);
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
      this.#countInput(SMALL_INPUT_BYTES);
      socket.hold(false);
    };
    this.input.add(this.#sockets, { cost: socket.turnBytes, begin });
  }

  /** Answers a request for an HTTP page. It gets a whole turn, since rendering the metrics takes milliseconds. */
  page(answer: () => void): void {
    const begin = (): void => {
      this.#countInput(TURN_COST);
      answer();
    };
    this.input.add(this.#pages, { cost: TURN_COST, begin });
  }

  #hasCapacityForPayload(): boolean {
    const { heavyBytes: bytes, heavyClients: clients } = this.#totals;
    // Background work takes one step for each commit, however long that takes, so less in each lets it gain (C29).
    const bound = this.#hasOverdueWork() ? HEAVY_COST : this.bound;
    const bytesMax = Math.min(Math.max(this.#limits.bytes, clients * BYTES_MIN), bound);
    return bytes < bytesMax ? !this.#yields("payloads") : this.#noCapacity();
  }

  /** Beside a smaller client, heavy reads run one by one, so that a light request can run between two of them. */
  #hasCapacityForQueuedRead(): boolean {
    if (!this.hasCapacityForRead) return false;
    if (this.#totals.queuedSmallReads > 0) return true;
    return this.#totals.heavyReads > 0 && this.#hasSmallerClients
      ? this.#noCapacity()
      : !this.#yields("reads");
  }

  get #hasSmallerClients(): boolean {
    return Math.min(this.#clients.leastDemand, this.#leaders.leastDemand) < Infinity;
  }

  #yields(queue: YieldingQueue): boolean {
    const yieldMs = this.#anticipations[queue].yieldMs(this[queue].dueSinceMs);
    if (yieldMs > 0) this.#pollWithin(Math.min(yieldMs, ACTIVE_MS_MIN));
    return yieldMs > 0;
  }

  /** Returns false. The capacity grows when the smaller clients fall silent, which no event shows, so a timer polls. */
  #noCapacity(): false {
    if (this.#poll === null && this.#hasSmallerClients) this.#pollWithin(ACTIVE_MS_MIN);
    return false;
  }

  #pollWithin(waitMs: number): void {
    const atMs = performance.now() + waitMs;
    if (this.#poll !== null && this.#poll.atMs < atMs + 1) return;
    if (this.#poll !== null) clearTimeout(this.#poll.timer);
    const poll = (): void => {
      this.#poll = null;
      this.#advance();
    };
    this.#poll = { timer: setTimeout(poll, Math.ceil(waitMs)).unref(), atMs };
  }

  #advance(): void {
    this.payloads.advance();
    this.requests.advance();
    this.input.advance();
    this.reads.advance();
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
    if (this.#inputCost >= TURN_COST) this.yieldToLightClients("input", this.#inputBeganMs);
    this.#turn += 1;
    this.#inputCost = 0;
    this.#readsCost = 0;
    this.input.advance();
    this.reads.advance();
  };
}
