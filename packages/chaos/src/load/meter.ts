import { createHistogram } from "node:perf_hooks";
import type { Histogram, RecordableHistogram } from "node:perf_hooks";

/** The total rate leaves out this start, in which the command is still compiling itself, unless the run is short. */
const WARM_UP_MS = 2_000;

export type Figures = ReturnType<typeof figuresOf>;

function newSpan(): { fromMs: number; put: RecordableHistogram; get: RecordableHistogram } {
  return { fromMs: performance.now(), put: createHistogram(), get: createHistogram() };
}

function figuresOf({ fromMs, get, put }: ReturnType<typeof newSpan>) {
  const seconds = Math.ceil(performance.now() - fromMs) / 1_000;
  const latencies = (micros: Histogram) => {
    const at = (percent: number) => (micros.count === 0 ? null : micros.percentile(percent) / 1_000);
    return { count: micros.count, p50Ms: at(50), p99Ms: at(99) };
  };
  const requestsPerSecond = Math.round((put.count + get.count) / seconds);
  return { seconds, requestsPerSecond, puts: latencies(put), gets: latencies(get) };
}

/** Measures requests in constant memory. A pause is a time in which puts, or gets, waited and none was answered. */
export class Meter {
  readonly #whole = newSpan();
  readonly #latest = newSpan();
  readonly #open = { put: { count: 0, silentFromMs: 0 }, get: { count: 0, silentFromMs: 0 } };
  #longestPauseMs = 0;
  #warmRequests = 0;

  /** Returns the time to pass to `answered`. */
  sent(kind: "put" | "get"): number {
    const nowMs = performance.now();
    if (this.#open[kind].count++ === 0) this.#open[kind].silentFromMs = nowMs;
    return nowMs;
  }

  answered(kind: "put" | "get", sentMs: number): void {
    const nowMs = performance.now();
    const micros = Math.max(1, Math.round((nowMs - sentMs) * 1_000));
    this.#whole[kind].record(micros);
    this.#latest[kind].record(micros);
    if (nowMs - this.#whole.fromMs >= WARM_UP_MS) this.#warmRequests += 1;
    this.#longestPauseMs = Math.max(this.#longestPauseMs, nowMs - this.#open[kind].silentFromMs);
    this.#open[kind].silentFromMs = nowMs;
    this.#open[kind].count -= 1;
  }

  /** Returns the figures since the previous call. */
  takeLatest(): Figures {
    const figures = figuresOf(this.#latest);
    this.#latest.fromMs = performance.now();
    this.#latest.put.reset();
    this.#latest.get.reset();
    return figures;
  }

  totals(): Figures & { readonly longestPauseMs: number } {
    const openMs = Object.values(this.#open).map((open) =>
      open.count === 0 ? 0 : performance.now() - open.silentFromMs,
    );
    const warmMs = performance.now() - this.#whole.fromMs - WARM_UP_MS;
    return {
      ...figuresOf(this.#whole),
      ...(warmMs >= WARM_UP_MS && { requestsPerSecond: Math.round((1_000 * this.#warmRequests) / warmMs) }),
      longestPauseMs: Math.round(Math.max(this.#longestPauseMs, ...openMs)),
    };
  }
}
