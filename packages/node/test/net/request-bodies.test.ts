import { Readable } from "node:stream";
import { expect } from "chai";
import { RequestBodies } from "../../dist/net/request-bodies.js";

describe("RequestBodies.read (C7)", () => {
  it("accepts a body of exactly the limit, and refuses one more byte with TOO_LARGE", async () => {
    const ignored = (): void => undefined;
    const host = { monitored: new Set(), received: ignored, throttle: { received: ignored } };
    const read = (bytes: number) => {
      const req = Object.assign(Readable.from([Buffer.from('{"a"'), Buffer.from(":1}")]), { headers: {} });
      return new RequestBodies(host as never).read({ req } as never, "", { bytes, depth: 9, parts: 9 });
    };
    expect(await read(7)).to.deep.equal({ json: { a: 1 } });
    expect(await read(6)).to.deep.equal({
      code: "TOO_LARGE",
      message: "the body has 7 bytes: allowed are 6",
    });
  });
});
