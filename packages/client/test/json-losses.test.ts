import { runInNewContext } from "node:vm";
import { expect } from "chai";
import { inexactNumbersIn } from "../dist/model/inexact-numbers.js";
import { encodeJson } from "../dist/model/schema.js";

class Money {
  readonly currency = "EUR";
  readonly #cents = 4711;
  cents(): number {
    return this.#cents;
  }
}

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
    return this.#isBeyond(this.#limit);
  }
  get #limit(): number {
    return 9;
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
      ["invalid date", new Date(Number.NaN)],
      ["invalid date", runInNewContext("new Date(NaN)")],
      ["invalid date", { valueOf: () => Number.NaN, toJSON: () => null }],
      ["invalid date", { valueOf: () => Number.NaN, toJSON: () => "Invalid date" }],
      ["symbol", Symbol("a")],
      ["Map", { toJSON: () => new Map() }],
      ["Promise", Promise.resolve()],
      ["Blob", new Blob(["a"])],
      ["RangeError", Object.assign(new RangeError("a"), { code: 7 })],
      ["RegExp", /a/],
      ["Uint16Array", new Uint16Array(2)],
      ["URLSearchParams", new URLSearchParams("a=b")],
      ["Secret", new (class extends Secret {})()],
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
      [
        new Money(),
        { toJSON: () => null },
        { toJSON: () => "PT1S", valueOf: () => expect.fail("as Temporal") },
      ],
      [new Point(), new Filters(), new URL("http://a"), Object.assign(new Money(), { toJSON: () => 4711 })],
    ];
    expect(encodeJson(kept, null)).to.equal(JSON.stringify(kept));
  });
});

describe("inexactNumbersIn", () => {
  it("finds the numbers that JavaScript would change, and no double and no digits within a string", () => {
    const changed = [
      "9007199254740993",
      "0.12345678901234567891",
      "1700000000.123456789",
      "1e400",
      "1.5E-400",
    ];
    const kept = ["9007199254740992", "0", "0.0e5", "1e300", "67.322097778320312", "0.000012345678901234567"];
    const strings = '"9007199254740993","\\"1e400","\\\\"';
    const json = Buffer.from(`{"a":[${strings}, ${kept.join()},-${changed.join(",\n-")}],"b":true}`);
    expect(() => JSON.parse(json.toString()) as unknown).not.to.throw();
    expect(inexactNumbersIn(json)).to.deep.equal(changed);
  });
});
