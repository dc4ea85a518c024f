import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/protocol/timers";
import { pauseFor } from "../../pace/pause.js";

/** A slice has so many requests, and so many bytes of their frames, but at least one request. */
const SLICE_REQUESTS = 64;
const SLICE_BYTES = 64 * 1024;
/** A slice ends after this time even if some of its requests are not answered. */
const SLICE_MS = 500;
/** Other clients count as present for so long after their last request. */
const OTHERS_MS = 100;

/** A connection that waits at the throttle. */
export interface Throttled {
  /** Begins its waiting requests, as far as it may. */
  goOn(): void;
}

/**
 * Slows down connections that have sent more than their share (see `RequestScheduler`), but only while other clients are
 * present. Their requests then begin in slices, and each answered slice is followed by a pause at least as long as it took. So
 * a light client waits for one slice at most, and finds half of the node free, with its log and its followers (C5, C7).
 */
export class RequestThrottle {
  readonly #waiting = new Set<Throttled>();
  #othersAtMs = -Infinity;
  #lastOther: object | null = null;
  /** The current slice has so many requests and bytes left. */
  #requests = SLICE_REQUESTS;
  #bytes = SLICE_BYTES;
  /** The start of the current slice; null before its first request. */
  #beganAtMs: number | null = null;
  #underWay = 0;
  /** Earlier slices left so many requests unanswered, and the current slice does not wait for them. */
  #leftOver = 0;
  #isPaused = false;
  #timer: Timer | null = null;

  /** A connection that is not busy has begun a request. */
  otherBegan(other: object, cameMs: number): void {
    this.#lastOther = other;
    this.#othersAtMs = cameMs;
  }

  /** The connection has become busy, so its earlier requests were no sign of other clients. */
  isNoOther(connection: object): void {
    if (this.#lastOther !== connection) return;
    this.#lastOther = null;
    this.#othersAtMs = -Infinity;
  }

  get othersAreThere(): boolean {
    // This runs for each request and there seldom are others, so the clock is read only if there were some.
    return this.#othersAtMs !== -Infinity && performance.now() - this.#othersAtMs <= OTHERS_MS;
  }

  get isOpen(): boolean {
    return (!this.#isPaused && this.#requests > 0 && this.#bytes > 0) || !this.othersAreThere;
  }

  /** The connection has more to begin; its `goOn` is called when the throttle opens. */
  wait(connection: Throttled): void {
    this.#waiting.add(connection);
  }

  leave(connection: Throttled): void {
    this.#waiting.delete(connection);
  }

  began(bytes: number, weight: number): void {
    this.#requests -= weight;
    this.#bytes -= bytes;
    this.#underWay += 1;
    if (this.#beganAtMs !== null) return;
    this.#beganAtMs = performance.now();
    this.#timer = setTimeout(() => this.#over(), SLICE_MS);
  }

  ended(requests: number): void {
    this.#underWay -= requests;
    // The slice of a request is not recorded: at worst the current slice ends a little too early.
    if (this.#underWay <= this.#leftOver && this.#beganAtMs !== null) this.#over();
    this.#leftOver = Math.min(this.#leftOver, this.#underWay);
  }

  /** Large requests earn a longer pause, because the log's disk and the store work on them after they are answered. */
  get #pauseFactor(): number {
    const slices = (SLICE_BYTES - this.#bytes) / SLICE_BYTES;
    return 1 + Math.max(0, slices) + Math.max(0, slices - 1);
  }

  #over(): void {
    const tookMs = performance.now() - (this.#beganAtMs ?? 0);
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#beganAtMs = null;
    this.#leftOver = this.#underWay;
    // A connection that passed while no others were present may have begun a slice during the pause.
    if (this.#isPaused) return;
    if (!this.othersAreThere) {
      this.#next();
      return;
    }
    this.#isPaused = true;
    pauseFor(tookMs * this.#pauseFactor, () => {
      this.#isPaused = false;
      this.#next();
    });
  }

  #next(): void {
    this.#requests = SLICE_REQUESTS;
    this.#bytes = SLICE_BYTES;
    // A connection that goes on may queue again at once, behind the others.
    for (let left = this.#waiting.size; left > 0 && this.isOpen; left -= 1) {
      const [connection] = this.#waiting;
      if (connection === undefined) return;
      this.#waiting.delete(connection);
      connection.goOn();
    }
  }
}
