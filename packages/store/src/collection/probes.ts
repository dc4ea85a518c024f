import { hashKey } from "../tables/key-order.js";

/** The multiples of this number spread evenly over [0, 1), so the probes fall into step with no workload. */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

/** A change whose key is read only if needed. The key may be left empty if the revision has no other change. */
export interface Keyed {
  readonly key: Buffer;
}

interface Probe {
  readonly keyHash: number | null;
  readonly bytes: number;
}

/**
 * Estimates the size of removed changes, which the collector knows only by revision and key. It remembers a sample in
 * which a change's chance follows its size, so large values weigh what they take on disk, whatever lies between them.
 */
export class Probes {
  readonly #strideBytes: number;
  readonly #byRevision = new Map<number, Probe[]>();
  #strides = 0;
  #leftBytes = 0;

  constructor(strideBytes: number) {
    this.#strideBytes = strideBytes;
  }

  /** Returns the bytes that the change stands for, which is 0 unless it becomes a probe. */
  add(revision: number, bytes: number, change?: Keyed): number {
    let weight = bytes < this.#strideBytes ? 0 : bytes;
    for (this.#leftBytes -= bytes - weight; this.#leftBytes < 0; weight += this.#strideBytes)
      this.#leftBytes += this.#strideBytes * (0.5 + ((++this.#strides * GOLDEN_RATIO) % 1));
    if (weight === 0) return 0;
    const others = this.#byRevision.get(revision) ?? [];
    this.#byRevision.set(revision, [...others, { keyHash: hashOf(change), bytes: weight }]);
    return weight;
  }

  /** Returns what `add` has returned for the change, and forgets it. */
  remove(revision: number, change?: Keyed): number {
    const probes = this.#byRevision.get(revision);
    if (probes === undefined) return 0;
    const hash = hashOf(change);
    const at = probes.findIndex(({ keyHash }) => keyHash === hash || keyHash === null || hash === null);
    if (at < 0) return 0;
    if (probes.length === 1) this.#byRevision.delete(revision);
    return (probes.splice(at, 1)[0] as Probe).bytes;
  }
}

function hashOf(change: Keyed | undefined): number | null {
  const key = change?.key;
  return key === undefined || key.length === 0 ? null : hashKey(key, 0, key.length);
}
