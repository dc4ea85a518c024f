import { runInNewContext } from "node:vm";
import { expect } from "chai";
import { encodeJson } from "../dist/model/schema.js";

class Money {
  readonly currency = "EUR";
  readonly #cents = 4711;
  cents(): number {
    return this.#cents;
  }
}

class Price extends Money {}

/** This is how a compiler writes a private field for an older target. */
const TEXTS = new WeakMap<object, string>();
class Secret {
  get text(): string | undefined {
    return TEXTS.get(this);
  }
}

class Point {
  x = 1;
  get far(): boolean {
    return this.#isBeyond(9);
  }
  #isBeyond(limit: number): boolean {
    return this.x > limit;
  }
}

class Filters {
  declare readonly name?: string;
}

describe("encodeJson", () => {
  it("refuses what JSON would empty or change, and names the field", () => {
    const lossy: readonly (readonly [string, unknown])[] = [
      ["NaN", Number.NaN],
      ["NaN", Object(Number.NaN)],
      ["NaN", { toJSON: () => Number.NaN }],
      ["-Infinity", -Infinity],
      ["invalid Date", new Date(Number.NaN)],
      ["symbol", Symbol("a")],
      ["Map", { toJSON: () => new Map() }],
      ["Promise", Promise.resolve()],
      ["Blob", new Blob(["a"])],
      ["RangeError", Object.assign(new RangeError("a"), { code: 7 })],
      ["RegExp", /a/],
      ["Uint16Array", new Uint16Array(2)],
      ["URLSearchParams", new URLSearchParams("a=b")],
      ["Money", new Money()],
      ["Money", new Price()],
      ["Secret", new Secret()],
    ];
    for (const [kind, field] of lossy)
      expect(() => encodeJson({ list: [1, { field, after: 1 }] }, null), kind)
        .to.throw(new RegExp(`"field" is .*${kind}`))
        .with.property("code", "INVALID_VALUE");
    expect(() => encodeJson([() => 1], null)).to.throw("is a function");
  });

  it("stores dates, undefined, methods, Buffers, public fields and what toJSON() returns", () => {
    const kept = [
      [{}, [], null, Object.create(null), runInNewContext("({ a: {}, b: [new Date()] })")],
      [new Date(), undefined, { a: undefined, method() {} }, Buffer.from("a")],
      [new Point(), new Filters(), new URL("http://a"), Object.assign(new Money(), { toJSON: () => 4711 })],
    ];
    expect(encodeJson(kept, null)).to.equal(JSON.stringify(kept));
  });
});
