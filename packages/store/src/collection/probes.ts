import { hashKey } from "../tables/key-order.js";

/** The multiples of this number, modulo 1, spread evenly. They vary the stride, so it matches no periodic workload. */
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
 * Estimates the size of removed changes, which the collector knows only by revision and key.
 *
 * Remembering every size would take too much memory. Instead, about one change per `strideBytes` of history is sampled.
 * Such a change is a "probe", and its weight is the whole stride. A change of at least `strideBytes` is always a probe,
 * and weighs its own size. The weights of any large set of changes thus add up to about its size on disk.
 */
export class Probes {
  readonly #strideBytes: number;
  readonly #byRevision = new Map<number, Probe[]>();
  #strides = 0;
  /** The bytes of small changes that remain until the next probe. */
  #leftBytes = 0;

  constructor(strideBytes: number) {
    this.#strideBytes = strideBytes;
  }

  /** Counts a change of `bytes`. Returns its weight, which is 0 unless it becomes a probe. */
  add(revision: number, bytes: number, change?: Keyed): number {
    let weight = bytes < this.#strideBytes ? 0 : bytes;
    for (this.#leftBytes -= bytes - weight; this.#leftBytes < 0; weight += this.#strideBytes)
      this.#leftBytes += this.#strideBytes * (0.5 + ((++this.#strides * GOLDEN_RATIO) % 1));
    if (weight === 0) return 0;
    const others = this.#byRevision.get(revision) ?? [];
    this.#byRevision.set(revision, [...others, { keyHash: hashOf(change), bytes: weight }]);
    return weight;
  }

  /** Returns the weight that `add` gave the change, and forgets the change. */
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
