import type { KeyRange } from "@raftkv/protocol";

const COUNTS_MAX = 1_024;
const BOUNDS_BYTES_MAX = 2_048;

/**
 * How many keys ranges had at their revisions, which never changes. etcd tells the count of the whole range with every page, and
 * Kubernetes relies on it. Each page leaves the count of the rest here, so that a paged list counts once and not once a page.
 */
export class RangeCounts {
  /** The oldest comes first. */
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
