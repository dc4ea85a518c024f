import { expect } from "chai";
import { hasBody } from "../../dist/net/refuse-upgrade.js";

describe("hasBody", () => {
  it("finds a body by either header, or by a stream that wraps the socket (C7)", () => {
    const socket = {} as never;
    expect(
      [{}, { "content-length": "0" }, { "content-length": "1" }, { "transfer-encoding": "chunked" }].map(
        (headers) => hasBody({ headers, socket } as never, socket),
      ),
    ).to.deep.equal([false, false, true, true]);
    expect(hasBody({ headers: {}, socket } as never, {} as never)).to.equal(true);
  });
});
