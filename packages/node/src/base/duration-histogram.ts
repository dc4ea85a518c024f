import type { Registry } from "prom-client";
import { registerFamily } from "./metric-family.js";

/** The upper bounds of the buckets. Longer durations fall into the final `+Inf` bucket. */
const BOUNDS_SECONDS = [
  0.00005, 0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10,
];
export const BOUNDS_MS = BOUNDS_SECONDS.map((seconds) => seconds * 1000);

/** A Prometheus histogram of durations. It uses a plain array for speed, because it runs on every write. */
export class DurationHistogram {
  quickestMs = 0;
  readonly #counts = new Float64Array(BOUNDS_MS.length + 1);
  #sumMs = 0;

  get count(): number {
    return this.#counts.reduce((sum, inBucket) => sum + inBucket, 0);
  }

  /** A copy of the count in each bucket. Unlike Prometheus's buckets, these are not cumulative. */
  get buckets(): number[] {
    return Array.from(this.#counts);
  }

  observe(durationMs: number): void {
    if (this.#sumMs === 0 || durationMs < this.quickestMs) this.quickestMs = durationMs;
    let at = 0;
    while (durationMs > (BOUNDS_MS[at] ?? Infinity)) at += 1;
    this.#counts[at] = (this.#counts[at] ?? 0) + 1;
    this.#sumMs += durationMs;
  }

  register(registry: Registry, name: string, help: string): void {
    registerFamily(registry, { name, help, type: "histogram" }, () => this.#values(name));
  }

  #values(name: string) {
    let count = 0;
    const buckets = [...this.#counts].map((inBucket, at) => {
      count += inBucket;
      return { metricName: `${name}_bucket`, labels: { le: BOUNDS_SECONDS[at] ?? "+Inf" }, value: count };
    });
    return [
      ...buckets,
      { metricName: `${name}_sum`, labels: {}, value: this.#sumMs / 1000 },
      { metricName: `${name}_count`, labels: {}, value: count },
    ];
  }
}
