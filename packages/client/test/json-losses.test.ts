import { expect } from "chai";
import { encodeJson } from "../dist/model/schema.js";
import { warningsOf } from "./support/warnings.js";

class Secret {
  readonly #text = "secret";
  reveal(): string {
    return this.#text;
  }
}

class Point {
  x = 1;
}

describe("encodeJson", () => {
  it("encodes a value that loses data as JSON.stringify does, with one warning for each kind of loss", async () => {
    const lossy = {
      Blob: new Blob(["a"]),
      RangeError: Object.assign(new RangeError("a"), { code: 7 }),
      RegExp: /a/,
      Uint16Array: new Uint16Array(2),
      Secret: new Secret(),
      "-Infinity": -Infinity,
      "invalid Date": new Date(Number.NaN),
    };
    for (const [kind, field] of Object.entries(lossy)) {
      const value = { list: [{ field }, { field }] };
      const warnings = await warningsOf(() =>
        expect(encodeJson(value, null)).to.equal(JSON.stringify(value)),
      );
      expect(warnings, kind).to.have.length(1);
      expect(warnings[0]).to.contain(kind).and.contain('"field"');
    }
  });

  it("does not warn of values that keep their contents", async () => {
    const kept = [
      {},
      [],
      null,
      Object.create(null),
      new Point(),
      new Date(),
      new URL("http://a"),
      { a: undefined },
    ];
    expect(await warningsOf(() => encodeJson(kept, null))).to.deep.equal([]);
  });
});
