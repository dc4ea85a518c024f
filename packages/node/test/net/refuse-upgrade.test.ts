import { expect } from "chai";
import { hasBody } from "../../dist/net/refuse-upgrade.js";

// `hasBody` takes an upgrade request and the stream that Node.js hands over with it. While a body is incomplete,
// Node.js 26 hands over a wrapper instead of the request's socket.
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
