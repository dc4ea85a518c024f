import type { LatencyPairs } from "./protocol.js";

const SUB_BITS = 7;
const POWERS = 32;
const HALF = 2 ** SUB_BITS;
/** The largest latency that can be recorded is about 71 minutes. */
const MICROS_MAX = 2 ** 32 - 1;

/**
 * A histogram of latencies in microseconds. It is exact up to 255 and then has 128 buckets per power of two. The Go
 * loaders use the same buckets, so the histograms of several processes can be added.
 */
export class Latencies {
  readonly #counts = new Float64Array(POWERS * HALF);
  #total = 0;

  record(micros: number): void {
    this.#add(micros, 1);
  }

  add(pairs: LatencyPairs): void {
    for (const [micros, count] of pairs) this.#add(micros, count);
  }

  reset(): void {
    this.#counts.fill(0);
    this.#total = 0;
  }

  /** Returns microseconds, or 0 if nothing was recorded. */
  percentile(percent: number): number {
    const rank = Math.max(1, Math.ceil((percent / 100) * this.#total));
    let seen = 0;
    for (const [bucket, count] of this.#counts.entries()) {
      seen += count;
      if (count > 0 && seen >= rank) return middleOf(bucket);
    }
    return 0;
  }

  pairs(): LatencyPairs {
    const pairs: [number, number][] = [];
    for (const [bucket, count] of this.#counts.entries()) {
      if (count > 0) pairs.push([middleOf(bucket), count]);
    }
    return pairs;
  }

  #add(micros: number, count: number): void {
    const whole = Math.min(Math.max(0, Math.round(micros)), MICROS_MAX);
    const shift = Math.max(0, 31 - Math.clz32(whole) - SUB_BITS);
    const bucket = shift * HALF + (whole >>> shift);
    this.#counts[bucket] = (this.#counts[bucket] as number) + count;
    this.#total += count;
  }
}

function middleOf(bucket: number): number {
  const shift = Math.floor(bucket / HALF) - 1;
  if (shift <= 0) return bucket;
  return (bucket - shift * HALF) * 2 ** shift + 2 ** shift / 2;
}
