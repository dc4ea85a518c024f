import { randomBytes } from "node:crypto";
import type { Job } from "./protocol.js";
import type { Target } from "./target.js";

const COUNTER_BYTES = 8;
const COUNTERS_APART = 65_536;

/** So many keys are made once and kept. */
const KEPT_KEYS = 1_048_576;
const kept: (string | undefined)[] = [];

/** Where the keys of all loads are; numbers of one length, so that their order is that of the numbers. */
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

/** One caller of a load: its connection, its keys, its values. */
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
   * Every value differs, so that nothing between here and the disk can make one of two. They take each other's place: one that is passed in must not change until its
   * put is answered, and a caller mostly has one. Who has several copies them.
   */
  nextValue(): Uint8Array {
    this.#count += 1;
    const value = this.#value;
    if (value.length >= COUNTER_BYTES) value.writeDoubleLE(this.#count + this.index / COUNTERS_APART);
    return value;
  }

  /** The values of one batch, on the same terms. */
  nextValues(): Uint8Array[] {
    const { opsPerBatch, valueBytes } = this.job;
    this.#others ??= Array.from({ length: opsPerBatch - 1 }, () => randomBytes(valueBytes));
    return [this.nextValue(), ...this.#others];
  }
}
