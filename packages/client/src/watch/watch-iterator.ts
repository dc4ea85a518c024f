/** Who asked a source for items. One of both is called, once, maybe within the asking. */
export interface ItemConsumer<Item> {
  /** At least one item; null at the end. */
  took(items: readonly Item[] | null): void;
  failed(error: unknown): void;
}

/** Where an iterator gets its items from. */
export interface ItemSource<Item> {
  /** Gives the next ones. Asked for again once they are there. */
  readonly take: (consumer: ItemConsumer<Item>) => void;
  /** All that was taken last has been given on. */
  readonly gave: () => void;
  readonly close: () => void;
}

interface Waiting<Item> {
  readonly resolve: (result: IteratorResult<Item, void>) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * What comes several at a time, one by one. It does what an async generator over another one would, which makes a dozen promises for each item, where this makes
 * one: with a thousand watches in a process that took more than everything else.
 */
export class EventIterator<Item> implements AsyncIterableIterator<Item, void, undefined>, ItemConsumer<Item> {
  readonly #source: ItemSource<Item>;
  #items: readonly Item[] = [];
  #at = 0;
  #hasEnded = false;
  /** Who asked and has no answer yet, in their order. While there is somebody, items are being taken. */
  readonly #waiting: Waiting<Item>[] = [];
  /** The source was asked, and has not answered. */
  #hasAsked = false;
  #isAsking = false;

  constructor(source: ItemSource<Item>) {
    this.#source = source;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Item, void>> {
    if (this.#at < this.#items.length || this.#hasEnded) return Promise.resolve(this.#result());
    const answer = new Promise<IteratorResult<Item, void>>((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
    });
    this.#ask();
    return answer;
  }

  return(): Promise<IteratorResult<Item, void>> {
    this.#end();
    return Promise.resolve({ done: true, value: undefined });
  }

  /** The source's to call. */
  took(items: readonly Item[] | null): void {
    this.#hasAsked = false;
    if (items === null) this.#end();
    if (this.#hasEnded || items === null) return;
    this.#items = items;
    this.#at = 0;
    while (this.#at < items.length && this.#waiting.length > 0)
      this.#waiting.shift()?.resolve(this.#result());
    this.#ask();
  }

  /** The source's to call. */
  failed(error: unknown): void {
    this.#hasAsked = false;
    this.#waiting.shift()?.reject(error);
    this.#end();
  }

  /** As long as somebody waits. A loop: an answer that comes within the asking asks for no more itself. */
  #ask(): void {
    if (this.#isAsking) return;
    this.#isAsking = true;
    while (this.#waiting.length > 0 && !this.#hasAsked) {
      this.#hasAsked = true;
      this.#source.take(this);
    }
    this.#isAsking = false;
  }

  #result(): IteratorResult<Item, void> {
    if (this.#hasEnded) return { done: true, value: undefined };
    const value = this.#items[this.#at] as Item;
    this.#at += 1;
    if (this.#at === this.#items.length) this.#source.gave();
    return { done: false, value };
  }

  #end(): void {
    this.#hasEnded = true;
    this.#items = [];
    for (const { resolve } of this.#waiting.splice(0)) resolve({ done: true, value: undefined });
    this.#source.close();
  }
}
