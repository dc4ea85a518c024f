import { deepStrictEqual } from "node:assert";
import { inspect } from "node:util";
import { KeyValue, get } from "@raftkv/client";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import { withFakeNodes } from "./support/help.js";

const METADATA = { createRevision: 2, modRevision: 3, version: 2, lease: 0 };

/** Gives a view into the middle of a larger buffer, as the values of a range are. */
function viewOf(bytes: string | readonly number[]): Uint8Array {
  return new Uint8Array([0xff, ...Buffer.from(bytes as string), 0xff]).subarray(1, -1);
}

const jsonOf = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

describe("a KeyValue", () => {
  withFakeNodes();

  it("serializes a UTF-8 key and value to JSON as text", () => {
    for (const text of ["hello", "", "grüße 🌍", "\uFEFFmarked", "a\0b"]) {
      const expected = { key: text, keyBase64: null, value: text, valueBase64: null, ...METADATA };
      expect(jsonOf(new KeyValue(text, viewOf(text), METADATA))).to.deep.equal(expected);
      expect(jsonOf(new KeyValue(viewOf(text), viewOf(text), METADATA))).to.deep.equal(expected);
    }
  });

  it("serializes other bytes to JSON as base64, and shows them as bytes in inspect()", () => {
    for (const bytes of [
      [0xff, 0x00],
      [0x61, 0xc3],
      [0xed, 0xa0, 0x80],
    ]) {
      const kv = new KeyValue(viewOf(bytes), viewOf(bytes), METADATA);
      const base64 = Buffer.from(bytes).toString("base64");
      expect(jsonOf(kv)).to.deep.equal({
        key: null,
        keyBase64: base64,
        value: null,
        valueBase64: base64,
        ...METADATA,
      });
      expect(inspect(kv)).to.include(`value: ${inspect(new Uint8Array(bytes))}`);
    }
  });

  it("shows text as text in inspect(), and a binary number as bytes", () => {
    expect(
      inspect(new KeyValue(viewOf("k"), viewOf("grüße\n"), METADATA), { breakLength: Infinity }),
    ).to.equal(
      "KeyValue { key: 'k', value: 'grüße\\n', createRevision: 2, modRevision: 3, version: 2, lease: 0 }",
    );
    expect(inspect(new KeyValue("k", viewOf([0, 0, 0, 7]), METADATA))).to.include(
      "Uint8Array(4) [ 0, 0, 0, 7 ]",
    );
  });

  it("shows its text inside of results and events too", async () => {
    const client = await (await fakeCluster()).connect();
    const watch = client.watch("k");
    await watch.started;
    await client.put("k", "hello");
    const holders = [
      (await watch[Symbol.asyncIterator]().next()).value,
      await client.getRange({ prefix: "k" }),
      await client.txn().then(get("k")).commit(),
      await client.put("k", "hello", { previous: true }),
      await client.delete("k", { previous: true }),
    ];
    for (const holder of holders) {
      expect(inspect(holder)).to.include("value: 'hello'");
      expect(JSON.stringify(holder)).to.include('"value":"hello"');
    }
  });

  it("may be written by hand without toJSON, as the fakes in a program's tests are", () => {
    // The compiler is the check here: the build fails if the type requires more members.
    const fake: KeyValue<string> = { key: "k", value: viewOf("v"), ...METADATA, text: () => "v" };
    expect(jsonOf(new KeyValue(fake.key, fake.value, fake))).to.include({ key: "k", value: fake.text() });
  });

  it("spreads, clones and compares as its six fields", () => {
    const kv = new KeyValue("k", viewOf("v"), METADATA);
    const fields = { key: "k", value: new Uint8Array([0x76]), ...METADATA };
    expect(Reflect.ownKeys(kv)).to.deep.equal(Object.keys(fields));
    deepStrictEqual({ ...(kv as object) }, fields);
    deepStrictEqual(structuredClone(kv), fields);
    expect(kv).to.deep.equal(fields);
  });
});
