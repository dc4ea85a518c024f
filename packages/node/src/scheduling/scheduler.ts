// The scheduler keeps a flood from delaying a client that asks for little (C5).
//
// - *Cost* is counted in bytes. Work of another kind counts as the bytes that take as long.
// - A client's *demand* is the most cost that it has lately asked for at once. Above `HEAVY_COST` the client is
//   *heavy*, and up to `LIGHT_COST` it is *light*. Only heavy clients wait to be admitted.
// - A *turn* is one round of the event loop.
//
// Nothing can overtake a write that is in the log, or a reply that the thread is making. The only way to keep a light
// request quick is therefore to have little in progress when it arrives. Four rules do that:
//
// 1. Waiting work begins in fair order: the client that has been served least is next (`FairQueue`).
// 2. The heavy clients together may have the operator's limits in progress, and at most `bound`, though each may always
//    fill its `share` of the requests. The bound shrinks while a smaller client is active. It shrinks further just
//    before a light one is expected (`ActiveClients`), and while background work is overdue. Beside a smaller client,
//    their large reads also run one by one, long scans apart.
// 3. A large value or reply waits if an expected light request would run into it (`Anticipation`). For a
//    follower's reads, the leader's entries count as such requests.
// 4. A turn that has read `TURN_COST` pauses the fast sockets. One that has made as much in replies begins no large read.
//
// Waiting work is looked at again when other work ends, when a turn ends, and on a timer, because no event shows that
// a client has fallen silent. Queries change nothing: they answer as of the last `refresh`.
// docs/internals/decisions/0012-scheduler.md says what rules 2 and 3 gain.
import { clearTimeout, performance, setImmediate, setTimeout, type Timer } from "@raftkv/base/timers";
import { ACTIVE_MS_MIN, ActiveClients, Activity, LIGHT_COST } from "./active-clients.js";
import { Anticipation } from "./anticipation.js";
import { Counters } from "./counters.js";
import { FairQueue, Flow } from "./fair-queue.js";

/** The fixed part of a request's cost. A small put takes as long as this many bytes of a large one. */
export const REQUEST_COST = 1024;
export const HEAVY_COST = 64 * REQUEST_COST;
/** A value or reply is large if it takes every node milliseconds. */
export const LARGE_COST = 128 * 1024;
/** Beside a smaller client, the heavy ones together may have this many times its demand in progress. */
const HEAVY_TO_SMALLEST_RATIO = 16;
/** From this long before a light request is expected, they may have only `HEAVY_COST`, so that the log drains. */
const DRAIN_MS = 40;
/** The bounds assume a commit of 3 ms. They grow in proportion where even the quickest commit takes longer. */
const NEAR_COMMIT_MS = 3;
/** While all clients are heavy, the node has this much capacity for each, whatever its limits are. */
const REQUESTS_MIN = 64;
const BYTES_MIN = 256 * 1024;
/** This much input takes about 0.5 ms, and so does this much in replies. */
const TURN_COST = 512 * 1024;
/** Each running read holds its result in memory (C7). */
const READS_MAX = 8;
/** A scan that has taken this many steps lets another heavy read begin beside it. */
const LONG_SCAN_STEPS = 256;
/** A socket that delivers at most this much in a turn is never paused. A resumed one is expected to deliver as much. */
const SMALL_INPUT_BYTES = 32 * 1024;

export interface ThrottledSocket {
  /** The last turn in which the socket delivered data. The scheduler maintains this and `turnBytes`. */
  turn: number;
  turnBytes: number;
  /** Pauses or resumes reading from the socket. */
  hold(isHeld: boolean): void;
}

/** A large read that the scheduler has let run. */
export interface RunningRead {
  /** The estimate that was charged for the read. */
  readonly paid: number;
  readonly beganMs: number;
  /** The steps of its scan so far. They count as cost, because a small reply can take a long scan. */
  scanSteps: number;
  countScanStep(): void;
}

type YieldingQueue = "payloads" | "reads";

interface Limits {
  readonly requests: number;
  readonly bytes: number;
}

export class Scheduler {
  /** A heavy client's request waits here if the client has its share in progress, and the node has no spare capacity. */
  readonly requests: FairQueue = new FairQueue({
    before: () => this.refresh(),
    hasCapacity: () =>
      this.#totals.heavyRequests < Math.min(this.#limits.requests, this.bound / REQUEST_COST),
    after: () => this.#retryLater(this.requests, 0),
  });
  /** It then waits here for capacity for its bytes, unless it is small. Slow small requests thus hold up nobody else. */
  readonly payloads: FairQueue = this.#yieldingQueue("payloads", () => this.#canStartPayload);
  /** Large reads wait here for the thread, once they are confirmed. */
  readonly reads: FairQueue = this.#yieldingQueue("reads", () => this.#canStartRead);
  /** Paused sockets and HTTP pages wait here for the thread. */
  readonly input: FairQueue = new FairQueue({ hasCapacity: () => this.#inputCost < TURN_COST });
  readonly counters = new Counters();
  readonly #totals = this.counters.totals;
  readonly #limits: Limits;
  readonly #commitMs: () => number;
  readonly #hasOverdueWork: () => boolean;
  readonly #sockets = new Flow();
  readonly #pages = new Flow();
  readonly #clients = new ActiveClients();
  /** This stands for the light clients of all other members, since all writes share the leader's log. */
  readonly #remoteClient = new Activity();
  /** A follower cannot see who writes, so its large reads treat the leader's entries as a light client's requests. */
  readonly #leaders = new ActiveClients();
  readonly #leader = new Activity();
  readonly #anticipations = { payloads: new Anticipation(), reads: new Anticipation() };
  /** The number of this turn, and what it has cost so far. */
  #turn = 1;
  #inputCost = 0;
  #readsCost = 0;
  #isTurnEndWanted = false;
  #retry: { readonly timer: Timer; readonly atMs: number } | null = null;

  /** @param commitMs returns the least time that a write spends on distance and not on work. */
  constructor(limits: Limits, commitMs = (): number => 0, hasOverdueWork = (): boolean => false) {
    this.#hasOverdueWork = hasOverdueWork;
    this.#commitMs = commitMs;
    this.#limits = limits;
  }

  /** The cost that the heavy clients may have in progress, in requests and again in bytes (rule 2). */
  get bound(): number {
    const near =
      this.hasLightClients || this.#hasOverdueWork()
        ? HEAVY_COST
        : HEAVY_TO_SMALLEST_RATIO * this.#clients.leastDemand;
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

  /** Is true if a light request is in progress or near. The leader tells the other members. */
  get hasLightClients(): boolean {
    const { dueMs } = this.#clients;
    return dueMs < Infinity && dueMs <= performance.now() + DRAIN_MS;
  }

  get hasCapacityForRead(): boolean {
    return this.#totals.reads < READS_MAX && this.#readsCost < TURN_COST;
  }

  /** Brings what the queries say of the smaller clients up to date. */
  refresh(): void {
    this.#clients.refresh();
    this.#leaders.refresh();
  }

  /** Notes a request of a client that has lately asked for `demand` at once. */
  asked(client: Activity, demand: number, nowMs: number): void {
    if (demand <= HEAVY_COST) return this.#clients.asked(client, Math.max(demand, LIGHT_COST), nowMs);
    this.#clients.forget(client);
    this.refresh();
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
    // A pause that begins in the infinite future makes the remote client never due.
    else this.#clients.idle(this.#remoteClient, Infinity);
  }

  /** Notes that this follower has applied entries. */
  appliedAsFollower(): void {
    const nowMs = performance.now();
    this.#leaders.asked(this.#leader, LIGHT_COST, nowMs);
    this.#leaders.idle(this.#leader, nowMs);
    if (!this.reads.isEmpty) this.#wantTurnEnd();
  }

  /** Notes the end of a large job, which earns its queue the right to wait for light clients (rule 3). */
  largeJobEnded(queue: YieldingQueue, beganMs: number): void {
    this.refresh();
    const idleMs = queue === "payloads" ? this.#commitMs() : 0;
    const tookMs = Math.max(0, performance.now() - beganMs - idleMs);
    this.#anticipations[queue].jobEnded(tookMs, this.#dueMsFor(queue));
  }

  /** Runs a large read, which must not reject. */
  async read(paid: number, isHeavy: boolean, run: (read: RunningRead) => Promise<void>): Promise<void> {
    let counted = Number(isHeavy);
    const letNextBegin = (): void => {
      this.counters.addReads("heavyReads", -counted);
      counted = 0;
      this.#wantTurnEnd();
    };
    const countScanStep = (): void => {
      if (++read.scanSteps === LONG_SCAN_STEPS) letNextBegin();
    };
    const read: RunningRead = { paid, beganMs: performance.now(), scanSteps: 0, countScanStep };
    this.counters.addReads("reads", 1);
    this.counters.addReads("heavyReads", counted);
    this.replied(paid);
    await run(read);
    letNextBegin();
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
  serveHttp(answer: () => void): void {
    const begin = (): void => {
      this.#countInput(TURN_COST);
      answer();
    };
    this.input.add(this.#pages, { cost: TURN_COST, begin });
  }

  get #canStartPayload(): boolean {
    const { heavyBytes, heavyClients } = this.#totals;
    // Background work advances once per commit, so smaller commits let it catch up (C29).
    const bound = this.#hasOverdueWork() ? HEAVY_COST : this.bound;
    return heavyBytes < Math.min(Math.max(this.#limits.bytes, heavyClients * BYTES_MIN), bound);
  }

  /** Heavy reads that ran side by side would take all places, and a smaller client's read would wait for one to end. */
  get #canStartRead(): boolean {
    const { heavyReads, queuedSmallReads } = this.#totals;
    const isOneByOne = queuedSmallReads === 0 && this.#hasSmallerClients;
    return this.hasCapacityForRead && !(isOneByOne && heavyReads > 0);
  }

  get #hasSmallerClients(): boolean {
    return Math.min(this.#clients.leastDemand, this.#leaders.leastDemand) < Infinity;
  }

  #dueMsFor(queue: YieldingQueue): number {
    return Math.min(this.#clients.dueMs, queue === "reads" ? this.#leaders.dueMs : Infinity);
  }

  /** Returns a queue whose jobs wait for capacity, and then for the light request that they would be in the way of. */
  #yieldingQueue(name: YieldingQueue, hasCapacity: () => boolean): FairQueue {
    const yieldMs = (): number =>
      // The expected request may itself be waiting among the reads.
      name === "reads" && this.#totals.queuedSmallReads > 0
        ? 0
        : this.#anticipations[name].yieldMs(this.#dueMsFor(name), queue.dueSinceMs);
    const queue: FairQueue = new FairQueue({
      before: () => this.refresh(),
      hasCapacity: () => hasCapacity() && yieldMs() === 0,
      after: () => {
        const isYielding = !queue.isEmpty && hasCapacity();
        this.#anticipations[name].setYielding(isYielding);
        // The yield may have run out since `hasCapacity` saw it, and then the timer is needed all the more.
        this.#retryLater(queue, isYielding ? Math.max(yieldMs(), 1) : 0);
      },
    });
    return queue;
  }

  /** Sets the timer for the end of a yield. If `yieldMs` is 0, the queue waits for the smaller clients to fall silent. */
  #retryLater(queue: FairQueue, yieldMs: number): void {
    if (queue.isEmpty) return;
    if (yieldMs === 0 && (this.#retry !== null || !this.#hasSmallerClients)) return;
    const waitMs = Math.min(yieldMs || Infinity, ACTIVE_MS_MIN);
    const atMs = performance.now() + waitMs;
    if (this.#retry !== null && this.#retry.atMs < atMs + 1) return;
    if (this.#retry !== null) clearTimeout(this.#retry.timer);
    const retry = (): void => {
      this.#retry = null;
      this.#advance();
    };
    this.#retry = { timer: setTimeout(retry, Math.ceil(waitMs)).unref(), atMs };
  }

  #advance(): void {
    this.payloads.advance();
    this.requests.advance();
    this.reads.advance();
  }

  #countInput(cost: number): void {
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
    this.#turn += 1;
    this.#inputCost = 0;
    this.#readsCost = 0;
    this.input.advance();
    this.reads.advance();
  };
}
