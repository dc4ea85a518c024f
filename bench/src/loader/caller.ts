import { randomBytes } from "node:crypto";
import type { Job } from "./protocol.js";
import type { Target } from "./target.js";

const COUNTER_BYTES = 8;
const COUNTERS_APART = 65_536;

/** At most this many key strings are cached. */
const KEPT_KEYS = 1_048_576;
const kept: (string | undefined)[] = [];

/** Returns a key whose number is zero-padded, so that keys sort in numeric order. */
export function keyOf(number: number): string {
  const known = kept[number];
  if (known !== undefined) return known;
  const key = `bench/${String(number).padStart(8, "0")}`;
  if (number < KEPT_KEYS) {
    while (kept.length <= number) kept.push(undefined);
    kept[number] = key;
  }
  return key;
}

/** One simulated client, with its connection and its value buffer. */
export class Caller {
  readonly job: Job;
  readonly target: Target;
  readonly index: number;
  readonly #value: Buffer;
  #others: Buffer[] | null = null;
  #count = 0;

  constructor(job: Job, target: Target, index: number) {
    this.job = job;
    this.target = target;
    this.index = index;
    this.#value = randomBytes(job.valueBytes);
  }

  randomKey(): string {
    return keyOf(Math.floor(Math.random() * this.job.keys));
  }

  /**
   * Returns a unique value, so that no layer can deduplicate writes. The next call overwrites the same buffer, so a
   * caller with several puts in flight must copy the value.
   */
  nextValue(): Uint8Array {
    this.#count += 1;
    const value = this.#value;
    if (value.length >= COUNTER_BYTES) value.writeDoubleLE(this.#count + this.index / COUNTERS_APART);
    return value;
  }

  /** Returns the values of one batch. As with `nextValue`, the buffers are reused. */
  nextValues(): Uint8Array[] {
    const { opsPerBatch, valueBytes } = this.job;
    this.#others ??= Array.from({ length: opsPerBatch - 1 }, () => randomBytes(valueBytes));
    return [this.nextValue(), ...this.#others];
  }
}
