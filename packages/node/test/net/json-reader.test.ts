import { expect } from "chai";
import { JsonReader } from "../../dist/net/json-reader.js";

/** Returns all the objects in `text`, which arrives as one chunk. */
function objectsIn(text: string | Buffer, limits = { depth: 9, parts: 9 }): unknown[] {
  const reader = new JsonReader(limits);
  reader.append(typeof text === "string" ? Buffer.from(text) : text);
  const objects: unknown[] = [];
  while (reader.hasObject()) objects.push(reader.take());
  return objects;
}

describe("JsonReader", () => {
  it("parses objects that arrive byte by byte, and keeps huge integers as strings", () => {
    const reader = new JsonReader({ depth: 9, parts: 9 });
    const objects: unknown[] = [];
    for (const byte of Buffer.from(
      '{"a":"\\\\\\"}ü 12345678901234567"} {"b":[-12345678901234567,0.12345678901234567]}',
    )) {
      reader.append(Buffer.of(byte));
      if (reader.hasObject()) objects.push(reader.take());
    }
    expect(objects).to.deep.equal([
      { a: '\\"}ü 12345678901234567' },
      { b: ["-12345678901234567", Number("0.12345678901234567")] },
    ]);
  });

  it("splits objects that arrive together, and refuses any other value", () => {
    expect(objectsIn('{"a":1}{"b":2}')).to.deep.equal([{ a: 1 }, { b: 2 }]);
    expect(() => objectsIn("[1]")).to.throw("not a JSON object");
  });

  it("keeps an integer as a string from 16 digits on, since it may exceed 2 ** 53", () => {
    expect(objectsIn('{"a":999999999999999,"b":9007199254740993}')).to.deep.equal([
      { a: 999_999_999_999_999, b: "9007199254740993" },
    ]);
  });

  it("keeps a real U+FFFD apart from invalid UTF-8", () => {
    expect(objectsIn('{"a":"\uFFFD"}')).to.deep.equal([{ a: "\uFFFD" }]);
    expect(objectsIn(Buffer.from('{"a":"\xFF"}', "latin1"))).to.deep.equal([{ a: "\uD800" }]);
  });

  it("accepts an object at each limit, and refuses one beyond it (C7)", () => {
    const limits = { depth: 2, parts: 3 };
    for (const { atLimit, beyond, error } of [
      { atLimit: '{"a":[]}', beyond: '{"a":[[]]}', error: "nested more than 2 deep" },
      { atLimit: '{"a":1,"b":2,"c":3}', beyond: '{"a":1,"b":2,"c":3,"d":4}', error: "more than 3 fields" },
      // The object and the list are a part each, and four commas make the third.
      { atLimit: '{"a":[1,2,3,4,5]}', beyond: '{"a":[1,2,3,4,5,6]}', error: "more than 3 parts" },
    ]) {
      expect(objectsIn(atLimit, limits)).to.have.length(1);
      expect(() => objectsIn(beyond, limits)).to.throw(error);
    }
  });
});
