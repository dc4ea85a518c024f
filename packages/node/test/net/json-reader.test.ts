import { expect } from "chai";
import { JsonReader } from "../../dist/net/json-reader.js";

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
});
