import { randomBytes } from "node:crypto";
import type { Client } from "@raftkv/client";
import type { Job } from "./protocol.js";

/** All values are cut from this many random bytes, one after another. Snappy looks back only 64 KiB. */
const POOL_BYTES = 8 * 1024 * 1024;
const pool = randomBytes(POOL_BYTES);
let taken = 0;
let laps = 0;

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

/** One simulated client, with its connection. */
export class Caller {
  readonly job: Job;
  readonly target: Client;
  readonly index: number;

  constructor(job: Job, target: Client, index: number) {
    this.job = job;
    this.target = target;
    this.index = index;
  }

  randomKey(): string {
    return keyOf(this.job.firstKey + Math.floor(Math.random() * this.job.keys));
  }

  /** Returns a value that does not compress, alone or with its neighbours. The caller must not change it. */
  nextValue(): Uint8Array {
    const { valueBytes } = this.job;
    if (taken + valueBytes > POOL_BYTES) {
      // Each lap starts one byte later, so that its values differ from those of the laps before.
      laps += 1;
      taken = laps % (POOL_BYTES - valueBytes);
    }
    taken += valueBytes;
    return pool.subarray(taken - valueBytes, taken);
  }
}
