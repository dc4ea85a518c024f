import type { Streams } from "../http2/streams.js";

/** The minimum round-trip time for a wide window. A nearer client loses little by waiting for a WINDOW_UPDATE. */
const FAR_MS = 5;
/** A connection that has sent no long message for this time leaves its permit to others. */
const UNUSED_MS = 60_000;

/**
 * Saves a distant client the round trip in which a "long" message, one larger than the stream's flow-control window,
 * waits for a WINDOW_UPDATE. The states are:
 * - narrow: streams start with the usual window. A long message leads to "wide" if the server has a free permit.
 * - wide: streams start with a window for a whole message, until requests pile up or long messages stop.
 * - draining: the usual window has been announced again. Once the client has acknowledged that and its requests no
 *   longer pile up, the permit is returned and the state is "narrow".
 *
 * The client learns of the narrowing before it gets more of the connection's window, so it can send at most that window
 * in excess. The server has only as many permits as it has memory for such excess (E5).
 */
export class WideWindow {
  readonly #streams: Streams;
  readonly #wideBytes: number;
  readonly #permits: { free: number };
  #state: "narrow" | "wide" | "draining" | "closed" = "narrow";
  #usedAtMs = 0;
  /** Since when `isIgnored` has seen the narrowing unacknowledged while the server reads, or Infinity. */
  #unansweredSinceMs = Infinity;

  constructor(streams: Streams, bytes: number, permits: { free: number }) {
    this.#streams = streams;
    this.#wideBytes = bytes;
    this.#permits = permits;
  }

  /** Call this when a long message has arrived and none waits to be admitted. */
  use(nowMs: number): void {
    this.#usedAtMs = nowMs;
    if (this.#state !== "narrow" || this.#permits.free === 0 || this.#streams.roundTripMs < FAR_MS) return;
    if (!this.#streams.widen(this.#wideBytes)) return;
    this.#permits.free -= 1;
    this.#state = "wide";
  }

  narrow(): void {
    if (this.#state !== "wide") return;
    this.#state = "draining";
    this.#streams.resize();
  }

  /**
   * Runs periodically. The permit stands for the memory of the excess data, so it is kept while requests pile up
   * (`isCrowded`), and until the client acknowledges the narrowing, which clears `streams.isWide`.
   */
  look(nowMs: number, isCrowded: boolean): void {
    if (nowMs - this.#usedAtMs > UNUSED_MS) this.narrow();
    if (this.#state !== "draining" || this.#streams.isWide || isCrowded) return;
    this.#permits.free += 1;
    this.#state = "narrow";
  }

  /** Returns whether the client has ignored the narrowing for too long (RFC 9113, 6.5.3). */
  isIgnored(nowMs: number, silenceMs: number, isReading: boolean): boolean {
    this.#unansweredSinceMs =
      isReading && this.#state === "draining" && this.#streams.isWide
        ? Math.min(this.#unansweredSinceMs, nowMs)
        : Infinity;
    return nowMs - this.#unansweredSinceMs > silenceMs;
  }

  close(): void {
    if (this.#state === "wide" || this.#state === "draining") this.#permits.free += 1;
    this.#state = "closed";
  }
}
