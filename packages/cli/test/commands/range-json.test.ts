import { Writable } from "node:stream";
import type { RangeResult } from "@raftkv/client";
import { expect } from "chai";
import { sayRangePages } from "../../dist/commands/kv/range.js";

/** Takes one piece, and the next only once it is told to. */
class SlowReader extends Writable {
  readonly pieces: string[] = [];
  #taken: () => void = () => undefined;

  constructor() {
    super({ highWaterMark: 1 });
  }

  override _write(piece: Buffer, _encoding: string, taken: () => void): void {
    this.pieces.push(piece.toString());
    this.#taken = taken;
  }

  goOn(): void {
    const taken = this.#taken;
    this.#taken = () => undefined;
    taken();
  }
}

function page(revision: number, keys: readonly string[], more: boolean): RangeResult<Uint8Array> {
  const entries = keys.map((key) => ({
    key: Buffer.from(key),
    value: Buffer.from("v"),
    createRevision: 1,
    modRevision: 2,
    version: 2,
    lease: 0,
  }));
  return { revision, entries, more } as unknown as RangeResult<Uint8Array>;
}

/** Everything that can be done without the reader is done by then. */
const idle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe("a range as JSON", () => {
  it("is written page by page, and no faster than it is read", async () => {
    const reader = new SlowReader();
    let pages = 0;
    async function* found() {
      for (const keys of [["a", "b"], [], ["c"]]) {
        pages += 1;
        yield page(7, keys, pages < 3);
      }
    }
    const said = sayRangePages({ out: reader, err: reader }, found());
    await idle();
    expect(pages).to.equal(1);
    expect(reader.pieces).to.have.length(1);
    // More often than there are pieces: a reader that has them all takes nothing.
    for (let turn = 0; turn < 10; turn += 1) {
      reader.goOn();
      await idle();
    }
    await said;
    const facts = { keyBase64: null, value: "v", valueBase64: null, createRevision: 1, modRevision: 2 };
    expect(JSON.parse(reader.pieces.join(""))).to.deep.equal({
      revision: 7,
      entries: ["a", "b", "c"].map((key) => ({ key, ...facts, version: 2, lease: 0 })),
      more: false,
    });
    expect(reader.pieces.join("")).to.match(/^\{"revision":7,"entries":\[.*\],"more":false\}\n$/);
  });

  it("is one object also without a key, and nothing when it cannot be read", async () => {
    const reader = new SlowReader();
    async function* none() {
      yield page(3, [], false);
    }
    const said = sayRangePages({ out: reader, err: reader }, none());
    await idle();
    reader.goOn();
    await idle();
    reader.goOn();
    await said;
    expect(reader.pieces.join("")).to.equal('{"revision":3,"entries":[],"more":false}\n');

    const unread = new SlowReader();
    const failing: AsyncIterable<RangeResult<Uint8Array>> = {
      [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new Error("no node could serve")) }),
    };
    const failure: unknown = await sayRangePages({ out: unread, err: unread }, failing).catch(
      (error: unknown) => error,
    );
    expect(failure).to.have.property("message", "no node could serve");
    expect(unread.pieces).to.deep.equal([]);
  });
});
