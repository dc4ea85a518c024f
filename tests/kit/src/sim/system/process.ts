import type { Random } from "@raftkv/node/internal/random";
import { Heap } from "../../heap.js";
import type { Timed } from "../../heap.js";
import type { Machine } from "./machine.js";
import type { World } from "./world.js";

const CALLBACK_MS_MIN = 0.005;
const CALLBACK_MS_MAX = 0.05;
const CLOCK_READING_MS = 0.001;
const PREEMPTION_MS_MAX = 8;
/** The share of turns in which ready sockets and finished disk operations are handled in a random order. */
const SHUFFLED_SHARE = 0.3;

type Callback = () => void;

/** A callback that waits for its time. Clearing `run` cancels it. */
export interface Pending {
  run: Callback | null;
}

type PendingTimer = Pending & Timed;

/** A simulated process: the event loop of Node.js, with its three phases of timers, I/O and immediates. */
export class Process {
  readonly machine: Machine;
  readonly world: World;
  readonly random: Random;
  /** The world's time as this process has reached it. While a callback works, this is ahead of `world.nowMs`. */
  nowMs: number;
  isAlive = true;
  /** The processor time that the callbacks have taken. */
  ranMs = 0;
  /** The sockets and listeners that the operating system closes when the process ends. */
  readonly resources = new Set<{ processEnded(): void }>();
  readonly #onCrash: (error: unknown) => void;
  /** A suspend moves this time forward, so that the monotonic clock skips it. */
  #startedAtMs: number;
  readonly #timerSalt: number;
  readonly #timers = new Heap<PendingTimer>();
  readonly #locals = new Map<() => unknown, unknown>();
  #ready: Pending[] = [];
  #immediates: Pending[] = [];
  #phase: "timers" | "io" | "immediates" = "immediates";
  #batch: Pending[] = [];
  #batchAt = 0;
  /** The process's own clock at the start of the turn. Timers that become due later wait for the next turn. */
  #turnMs = 0;
  #timerOrder = 0;
  #wakeAtMs = Infinity;
  #stalledUntilMs = 0;

  constructor(machine: Machine, onCrash: (error: unknown) => void) {
    this.machine = machine;
    this.world = machine.world;
    this.random = this.world.random.fork();
    this.nowMs = this.#startedAtMs = this.world.current?.nowMs ?? this.world.nowMs;
    this.#timerSalt = this.random.next() | 1;
    this.#onCrash = onCrash;
  }

  /** Reads the monotonic clock, which starts with the process. Each reading takes a little time. */
  readClock(): number {
    const { preemptionChance } = this.machine;
    const isPreempted = preemptionChance > 0 && this.random.chance(preemptionChance);
    this.nowMs += isPreempted ? this.random.fraction() * PREEMPTION_MS_MAX : CLOCK_READING_MS;
    return this.#clockMs();
  }

  /** Node.js counts a delay from the last whole millisecond, so a timer can fire up to a millisecond early. */
  setTimer(run: Callback, delayMs: number): Pending {
    const wholeMs = delayMs >= 1 && delayMs < 2 ** 31 ? Math.trunc(delayMs) : 1;
    // Timers with different delays that are due in the same millisecond fire in an order that the seed decides.
    const tieMs = (Math.imul(wholeMs, this.#timerSalt) >>> 24) / 2 ** 16;
    this.#timerOrder += 1;
    const timer = { atMs: Math.floor(this.#clockMs()) + wholeMs + tieMs, order: this.#timerOrder, run };
    this.#timers.add(timer);
    return timer;
  }

  setImmediate(run: Callback): Pending {
    const immediate = { run };
    this.#immediates.push(immediate);
    return immediate;
  }

  /** Queues a callback for the I/O phase. The world and other processes may call this method. */
  post(run: Callback): void {
    if (!this.isAlive) return;
    this.#ready.push({ run });
    if (this.world.current !== this) this.#wakeAt(Math.max(this.nowMs, this.world.nowMs));
  }

  /** Runs no callback for `ms`, like a process that got SIGSTOP. */
  stall(ms: number): void {
    this.#stalledUntilMs = Math.max(this.#stalledUntilMs, this.world.nowMs + ms);
  }

  /** Suspends the machine for `ms`, as Linux does: the wall clock and the uptime count that time, and timers do not. */
  suspend(ms: number): void {
    this.post(() => {
      this.#startedAtMs += ms;
      this.nowMs += ms;
      this.#stalledUntilMs = Math.max(this.#stalledUntilMs, this.nowMs);
    });
  }

  /** Ends the process as SIGKILL does. Its promises never settle. */
  kill(): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    this.machine.process = null;
    for (const resource of this.resources) resource.processEnded();
  }

  crash(error: unknown): void {
    if (!this.isAlive) return;
    this.kill();
    this.#onCrash(error);
  }

  /** Returns this process's own result of `create`, for a module whose variables belong to a process. */
  local<T>(create: () => T): T {
    if (!this.#locals.has(create)) this.#locals.set(create, create());
    return this.#locals.get(create) as T;
  }

  /** The world calls this method once the microtasks of a callback have run. */
  callbackEnded(): void {
    const { longCallbackChance, longCallbackMs } = this.machine;
    const draw = this.random.fraction();
    this.nowMs +=
      draw < longCallbackChance
        ? this.random.magnitude(1, longCallbackMs)
        : CALLBACK_MS_MIN + draw * (CALLBACK_MS_MAX - CALLBACK_MS_MIN);
    this.ranMs += this.nowMs - this.world.nowMs;
    this.#wakeAt(this.nowMs);
  }

  #clockMs(): number {
    return (this.nowMs - this.#startedAtMs) * this.machine.clockRate;
  }

  #wakeAt(atMs: number): void {
    if (atMs >= this.#wakeAtMs) return;
    this.#wakeAtMs = atMs;
    this.world.at(atMs, this.#wake);
  }

  readonly #wake = (): void => {
    const { world } = this;
    // An earlier wake-up has replaced this one.
    if (world.nowMs < this.#wakeAtMs || !this.isAlive) return;
    this.#wakeAtMs = Infinity;
    if (world.nowMs < this.#stalledUntilMs) return this.#wakeAt(this.#stalledUntilMs);
    this.nowMs = world.nowMs;
    const run = this.#nextCallback();
    if (run === null) return this.#sleep();
    world.current = this;
    try {
      run();
    } catch (error) {
      this.crash(error);
    }
  };

  #sleep(): void {
    this.stall(this.machine.crowdedMs);
    const timer = this.#firstTimer();
    if (timer !== undefined)
      this.#wakeAt(this.#startedAtMs + timer.atMs / this.machine.clockRate + CLOCK_READING_MS);
  }

  #firstTimer(): PendingTimer | undefined {
    while (this.#timers.first?.run === null) this.#timers.take();
    return this.#timers.first;
  }

  #nextCallback(): Callback | null {
    for (;;) {
      const isTimerDue = this.#phase === "timers" && (this.#firstTimer()?.atMs ?? Infinity) <= this.#turnMs;
      if (isTimerDue || this.#batchAt < this.#batch.length) {
        const { run } = (isTimerDue ? this.#timers.take() : this.#batch[this.#batchAt++]) as Pending;
        if (run !== null) return run;
      } else if (!this.#nextPhase()) return null;
    }
  }

  /** Returns false if the turn is over and nothing is ready for another. */
  #nextPhase(): boolean {
    if (this.#phase === "timers") {
      this.#phase = "io";
      if (this.#ready.length === 0) return true;
      const isShuffled = this.#ready.length > 1 && this.random.chance(SHUFFLED_SHARE);
      this.#begin(isShuffled ? this.random.shuffled(this.#ready) : this.#ready);
      this.#ready = [];
    } else if (this.#phase === "io") {
      this.#phase = "immediates";
      if (this.#immediates.length === 0) return true;
      this.#begin(this.#immediates);
      this.#immediates = [];
    } else {
      this.#turnMs = this.#clockMs();
      const isTimerDue = (this.#firstTimer()?.atMs ?? Infinity) <= this.#turnMs;
      if (!isTimerDue && this.#ready.length === 0 && this.#immediates.length === 0) return false;
      this.#phase = "timers";
    }
    return true;
  }

  #begin(batch: Pending[]): void {
    this.#batch = batch;
    this.#batchAt = 0;
  }
}
