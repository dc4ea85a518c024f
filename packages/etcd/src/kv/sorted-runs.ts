import { nextTurn } from "@raftkv/protocol/timers";

/** The number of elements merged per event-loop turn (C5). */
const MERGED_PER_TURN = 16_384;

/** A stable merge sort of paged input that yields to the event loop. Each run keeps only its first `limit` elements. */
export class SortedRuns<Element> {
  readonly #compare: (a: Element, b: Element) => number;
  readonly #limit: number;
  /** The sorted runs in arrival order. Each is longer than the next. */
  readonly #runs: Element[][] = [];

  constructor(compare: (a: Element, b: Element) => number, limit: number) {
    this.#compare = compare;
    this.#limit = limit;
  }

  get size(): number {
    return this.#runs.reduce((sum, run) => sum + run.length, 0);
  }

  async add(page: Element[]): Promise<void> {
    let run = page.sort(this.#compare).slice(0, this.#limit);
    while ((this.#runs.at(-1)?.length ?? Infinity) <= 2 * run.length)
      run = await this.#merge(this.#runs.pop() ?? [], run);
    this.#runs.push(run);
  }

  async finish(): Promise<Element[]> {
    let run = this.#runs.pop() ?? [];
    while (this.#runs.length > 0) run = await this.#merge(this.#runs.pop() ?? [], run);
    return run;
  }

  async #merge(earlier: readonly Element[], later: readonly Element[]): Promise<Element[]> {
    const merged: Element[] = [];
    const length = Math.min(earlier.length + later.length, this.#limit);
    for (let i = 0, j = 0; merged.length < length;) {
      const [a, b] = [earlier[i] as Element, later[j] as Element];
      const takesEarlier = j === later.length || (i < earlier.length && this.#compare(a, b) <= 0);
      merged.push(takesEarlier ? a : b);
      if (takesEarlier) i += 1;
      else j += 1;
      if (merged.length % MERGED_PER_TURN === 0) await nextTurn();
    }
    return merged;
  }
}
