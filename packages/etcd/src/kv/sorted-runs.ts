import { nextTurn } from "@raftkv/base/timers";

/** The number of elements merged per event-loop turn (C5). */
const MERGED_PER_TURN = 16_384;

/** A run ends with the element that reaches `count` or `bytes`. */
export interface RunLimit<Element> {
  readonly count: number;
  readonly bytes: number;
  readonly bytesOf: (element: Element) => number;
}

interface Run<Element> {
  readonly elements: Element[];
  readonly bytes: number;
}

/** A stable merge sort of paged input that yields to the event loop. It keeps only the first elements, up to a limit. */
export class SortedRuns<Element> {
  readonly #compare: (a: Element, b: Element) => number;
  readonly #limit: RunLimit<Element>;
  /** The sorted runs in arrival order. Each is more than twice as large as the next. */
  readonly #runs: Run<Element>[] = [];
  /** The last element of a run that has reached the limit, if any has. Nothing that sorts after it is needed. */
  #cutoff: Element | undefined;

  constructor(compare: (a: Element, b: Element) => number, limit: RunLimit<Element>) {
    this.#compare = compare;
    this.#limit = limit;
  }

  get bytes(): number {
    return this.#runs.reduce((sum, run) => sum + run.bytes, 0);
  }

  get isFull(): boolean {
    return this.#cutoff !== undefined;
  }

  /** Returns false if the element would sort beyond the limit. */
  mayKeep(element: Element): boolean {
    return this.#cutoff === undefined || this.#compare(element, this.#cutoff) < 0;
  }

  async add(page: Element[]): Promise<void> {
    let run = await this.#merge([], page.sort(this.#compare));
    while ((this.#runs.at(-1)?.bytes ?? Infinity) <= 2 * run.bytes)
      run = await this.#merge(this.#runs.pop()?.elements ?? [], run.elements);
    this.#runs.push(run);
  }

  async finish(): Promise<Element[]> {
    let elements = this.#runs.pop()?.elements ?? [];
    while (this.#runs.length > 0)
      ({ elements } = await this.#merge(this.#runs.pop()?.elements ?? [], elements));
    return elements;
  }

  async #merge(earlier: readonly Element[], later: readonly Element[]): Promise<Run<Element>> {
    const elements: Element[] = [];
    let bytes = 0;
    let i = 0;
    let j = 0;
    while (i < earlier.length || j < later.length) {
      // A tie goes to the earlier run, which keeps the sort stable.
      const takesEarlier =
        j === later.length ||
        (i < earlier.length && this.#compare(earlier[i] as Element, later[j] as Element) <= 0);
      const element = (takesEarlier ? earlier[i++] : later[j++]) as Element;
      elements.push(element);
      bytes += this.#limit.bytesOf(element);
      const isAtLimit = elements.length >= this.#limit.count || bytes >= this.#limit.bytes;
      if (isAtLimit) {
        if (this.mayKeep(element)) this.#cutoff = element;
        break;
      }
      if (elements.length % MERGED_PER_TURN === 0) await nextTurn();
    }
    return { elements, bytes };
  }
}
