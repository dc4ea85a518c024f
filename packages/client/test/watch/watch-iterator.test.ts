import { expect } from "chai";
import { EventIterator } from "../../dist/watch/watch-iterator.js";
import type { ItemConsumer } from "../../dist/watch/watch-iterator.js";

/** A stub of an iterator's source. The iterator requests a batch with `take`, and the test answers with `give`. */
class Source {
  closed = 0;
  /** The number of batches that the iterator has reported, through `gave`, as completely yielded. */
  given = 0;
  #waiting: ItemConsumer<number>[] = [];

  readonly take = (consumer: ItemConsumer<number>): void => {
    this.#waiting.push(consumer);
  };

  readonly gave = (): void => {
    this.given += 1;
  };

  readonly close = (): void => {
    this.closed += 1;
  };

  /** Answers the one pending `take` with a batch, or with null for the end. */
  give(items: readonly number[] | null): void {
    expect(this.#waiting.length, "asked for once at a time").to.equal(1);
    this.#waiting.pop()?.took(items);
  }
}

describe("EventIterator", () => {
  it("answers pending next() calls in order, and all further ones with done after the end", async () => {
    const source = new Source();
    const events = new EventIterator(source);
    const asked = Array.from({ length: 5 }, () => events.next());
    source.give([1, 2]);
    expect(await Promise.all(asked.slice(0, 2))).to.deep.equal(
      [1, 2].map((value) => ({ done: false, value })),
    );
    expect(source.given).to.equal(1);
    source.give([3]);
    expect(await asked[2]).to.deep.equal({ done: false, value: 3 });
    source.give(null);
    const end = { done: true, value: undefined };
    expect(await Promise.all([...asked.slice(3), events.next()])).to.deep.equal([end, end, end]);
  });

  it("keeps the order if a caller calls next() again while another is still waiting", async () => {
    const source = new Source();
    const events = new EventIterator(source);
    const came: unknown[] = [];
    const ask = (who: string): Promise<void> =>
      events.next().then(({ value }) => void came.push([who, value]));
    const first = ask("a").then(() => ask("c"));
    const second = ask("b");
    source.give([1, 2, 3]);
    await Promise.all([first, second]);
    expect(came).to.deep.equal([
      ["a", 1],
      ["b", 2],
      ["c", 3],
    ]);
  });

  it("serves 50,000 next() calls from a source that answers synchronously", async () => {
    let last = 0;
    const events = new EventIterator<number>({
      take: (consumer) => consumer.took([(last += 1)]),
      gave: () => {},
      close: () => {},
    });
    const asked = await Promise.all(Array.from({ length: 50_000 }, () => events.next()));
    expect(asked.map(({ value }) => value)).to.deep.equal(asked.map((_, at) => at + 1));
  });

  it("closes its source on return(), and when the source fails", async () => {
    const source = new Source();
    const events = new EventIterator(source);
    const first = events.next();
    source.give([1, 2, 3]);
    await first;
    await events.return();
    expect(source.closed).to.equal(1);
    expect(source.given, "the other two were not").to.equal(0);
    expect(await events.next()).to.deep.equal({ done: true, value: undefined });

    const failing = new EventIterator({
      take: (consumer) => consumer.failed(new Error("gone")),
      gave: source.gave,
      close: source.close,
    });
    const message = await failing.next().then(
      () => null,
      (error: Error) => error.message,
    );
    expect(message).to.equal("gone");
    expect(source.closed).to.equal(2);
    expect(await failing.next()).to.deep.equal({ done: true, value: undefined });
  });
});
