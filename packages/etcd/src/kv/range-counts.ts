import type { KeyRange } from "@raftkv/protocol";

const COUNTS_MAX = 1_024;
const BOUNDS_BYTES_MAX = 2_048;

/**
 * Caches the number of keys in a range at a given revision. etcd returns this count with every page, and Kubernetes
 * relies on it. Serving a page also caches the count of the rest of the range, which the client requests next. A
 * paginated list therefore counts the keys only once.
 */
export class RangeCounts {
  readonly #counts = new Map<string, number>();

  get(range: KeyRange, revision: number): number | null {
    return this.#counts.get(nameOf(range, revision)) ?? null;
  }

  set(range: KeyRange, revision: number, count: number): void {
    if (range.start.length + (range.end?.length ?? 0) > BOUNDS_BYTES_MAX) return;
    this.#counts.set(nameOf(range, revision), count);
    const [oldest = ""] = this.#counts.keys();
    if (this.#counts.size > COUNTS_MAX) this.#counts.delete(oldest);
  }
}

function nameOf({ end, start }: KeyRange, revision: number): string {
  const bounds = Buffer.concat(end === null ? [start] : [start, end]).toString("latin1");
  return `${revision} ${start.length} ${bounds}`;
}
