/** Receives the answer to one `take`. Exactly one method is called, once, and possibly synchronously. */
export interface ItemConsumer<Item> {
  /** Receives at least one item, or null at the end. */
  took(items: readonly Item[] | null): void;
  failed(error: unknown): void;
}

export interface ItemSource<Item> {
  /** Requests the next items. It is not called again until they have arrived. */
  readonly take: (consumer: ItemConsumer<Item>) => void;
  /** Reports that all items of the last `take` have been passed on. */
  readonly gave: () => void;
  readonly close: () => void;
}

interface Waiting<Item> {
  readonly resolve: (result: IteratorResult<Item, void>) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Flattens batches into single items. This class creates one promise per item, whereas nested async generators create a
 * dozen. With a thousand watches in a process, the extra promises would be the largest cost.
 */
export class EventIterator<Item> implements AsyncIterableIterator<Item, void, undefined>, ItemConsumer<Item> {
  readonly #source: ItemSource<Item>;
  #items: readonly Item[] = [];
  #nextIndex = 0;
  #hasEnded = false;
  /** The pending `next` calls, in order. */
  readonly #waiting: Waiting<Item>[] = [];
  /** Whether a `take` is waiting for its answer. */
  #isTakePending = false;
  #isInRequestLoop = false;

  constructor(source: ItemSource<Item>) {
    this.#source = source;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Item, void>> {
    if (this.#nextIndex < this.#items.length || this.#hasEnded) return Promise.resolve(this.#takeResult());
    const answer = new Promise<IteratorResult<Item, void>>((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
    });
    this.#requestItems();
    return answer;
  }

  return(): Promise<IteratorResult<Item, void>> {
    this.#end();
    return Promise.resolve({ done: true, value: undefined });
  }

  took(items: readonly Item[] | null): void {
    this.#isTakePending = false;
    if (items === null) this.#end();
    if (this.#hasEnded || items === null) return;
    this.#items = items;
    this.#nextIndex = 0;
    while (this.#nextIndex < items.length && this.#waiting.length > 0)
      this.#waiting.shift()?.resolve(this.#takeResult());
    this.#requestItems();
  }

  failed(error: unknown): void {
    this.#isTakePending = false;
    this.#waiting.shift()?.reject(error);
    this.#end();
  }

  /** Requests items while a `next` is pending. The loop avoids recursion when the source answers synchronously. */
  #requestItems(): void {
    if (this.#isInRequestLoop) return;
    this.#isInRequestLoop = true;
    while (this.#waiting.length > 0 && !this.#isTakePending) {
      this.#isTakePending = true;
      this.#source.take(this);
    }
    this.#isInRequestLoop = false;
  }

  #takeResult(): IteratorResult<Item, void> {
    if (this.#hasEnded) return { done: true, value: undefined };
    const value = this.#items[this.#nextIndex] as Item;
    this.#nextIndex += 1;
    if (this.#nextIndex === this.#items.length) this.#source.gave();
    return { done: false, value };
  }

  #end(): void {
    this.#hasEnded = true;
    this.#items = [];
    for (const { resolve } of this.#waiting.splice(0)) resolve({ done: true, value: undefined });
    this.#source.close();
  }
}
