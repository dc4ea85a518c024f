import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { KeptRequests } from "../../dist/native/kept-requests.js";

// `KeptRequests` copies a request's buffers, so that a slow request does not keep its whole frame in memory. It charges
// the copies to the client's account, which here has room for 10 bytes. `keep` returns a refusal, or null.
describe("KeptRequests (C7)", () => {
  let used: number;
  let kept: KeptRequests;
  const keep = (requestId: number, bytes: number, op: Op = Op.range) =>
    kept.keep({ op, requestId, range: { start: Buffer.alloc(bytes), end: null } } as never);
  beforeEach(() => {
    used = 0;
    kept = new KeptRequests({
      whyNoRoom: (bytes: number) => (used + bytes > 10 ? "full" : null),
      take: (bytes: number) => (used += bytes),
      give: (bytes: number) => (used -= bytes),
    } as never);
  });

  it("charges a request until it is answered or the connection closes", () => {
    expect([keep(1, 6), keep(2, 5)?.code, keep(3, 4)]).to.deep.equal([null, "OVERLOADED", null]);
    for (const id of [1, 1, 2]) kept.answered(id);
    expect(used).to.equal(4);
    kept.close();
    kept.answered(3);
    expect(used).to.equal(0);
  });

  it("frees the smaller of two requests with one id first", () => {
    for (const sizes of [
      [2, 7],
      [7, 2],
    ]) {
      for (const size of sizes) keep(1, size);
      kept.answered(1);
      expect(used).to.equal(7);
      kept.answered(1);
      expect(used).to.equal(0);
    }
  });

  it("leaves the common writes to the write budget", () => {
    for (const op of [Op.put, Op.append, Op.delete, Op.increment]) expect(keep(1, 11, op)).to.equal(null);
    expect(used).to.equal(0);
  });

  it("copies a request's bytes out of their frame", () => {
    const frame = Buffer.from("key and more");
    const request = { op: Op.range, range: { start: frame.subarray(0, 3) } };
    kept.keep(request as never);
    frame.fill(0);
    expect(request.range.start.toString()).to.equal("key");
  });
});
