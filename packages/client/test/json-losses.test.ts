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

describe("private fields", () => {
  it("are found as a compiler writes them, unless they are static", () => {
    const __classPrivateFieldGet = (owner: object): unknown => TEXTS.get(owner);
    class Compiled {
      id = 1;
      get balance(): unknown {
        return __classPrivateFieldGet(this);
      }
    }
    class Counted {
      static #count = 0;
      id = Counted.next();
      static next(): number {
        return (this.#count += 1);
      }
    }
    class Numbered {
      static #ids = 0;
      #id = (Numbered.#ids += 1);
      name = "a";
      equals(other: Numbered): boolean {
        return other.#id > 0;
      }
    }
    expect(() => encodeJson(new Numbered(), null)).to.throw("private fields");
    expect(() => encodeJson(new Compiled(), null)).to.throw("private fields");
    expect(encodeJson(new Counted(), null)).to.equal('{"id":1}');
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
