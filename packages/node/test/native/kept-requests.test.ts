import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { KeptRequests } from "../../dist/native/kept-requests.js";

// `KeptRequests` copies a request's buffers, so that a slow request does not keep its whole frame in memory. It charges
// the copies to the client's account. `keep` returns a refusal, or null.

/** The account has room for 10 bytes. */
function setUp() {
  const account = {
    usedBytes: 0,
    whyNoRoom: (bytes: number): string | null => (account.usedBytes + bytes > 10 ? "full" : null),
    take: (bytes: number): void => void (account.usedBytes += bytes),
    give: (bytes: number): void => void (account.usedBytes -= bytes),
  };
  return { account, kept: new KeptRequests(account as never) };
}

function requestOf({ id, bytes, op = Op.range }: { id: number; bytes: number; op?: Op }) {
  return { op, requestId: id, range: { start: Buffer.alloc(bytes), end: null } } as never;
}

describe("KeptRequests (C7)", () => {
  it("charges a request until it is answered or the connection closes", () => {
    const { account, kept } = setUp();
    expect(kept.keep(requestOf({ id: 1, bytes: 6 }))).to.equal(null);
    expect(kept.keep(requestOf({ id: 2, bytes: 5 }))?.code).to.equal("OVERLOADED");
    expect(kept.keep(requestOf({ id: 3, bytes: 4 }))).to.equal(null);

    // A second answer gives nothing back, and neither does the answer to a refused request.
    for (const id of [1, 1, 2]) kept.answered(id);
    expect(account.usedBytes).to.equal(4);

    kept.close();
    kept.answered(3);
    expect(account.usedBytes).to.equal(0);
  });

  it("frees the smaller of two requests with one id first", () => {
    const { account, kept } = setUp();
    for (const sizes of [
      [2, 7],
      [7, 2],
    ]) {
      for (const bytes of sizes) kept.keep(requestOf({ id: 1, bytes }));
      kept.answered(1);
      expect(account.usedBytes).to.equal(7);
      kept.answered(1);
      expect(account.usedBytes).to.equal(0);
    }
  });

  it("leaves the common writes to the write budget", () => {
    const { account, kept } = setUp();
    for (const op of [Op.put, Op.append, Op.delete, Op.increment])
      expect(kept.keep(requestOf({ id: 1, bytes: 11, op }))).to.equal(null);
    expect(account.usedBytes).to.equal(0);
  });

  it("copies a request's bytes out of their frame", () => {
    const { kept } = setUp();
    const frame = Buffer.from("key and more");
    const request = { op: Op.range, range: { start: frame.subarray(0, 3) } };
    kept.keep(request as never);
    frame.fill(0);
    expect(request.range.start.toString()).to.equal("key");
  });

  it("charges a transaction only if it writes nothing", () => {
    const { account, kept } = setUp();
    const keepTxnWith = (kind: string) =>
      kept.keep({ op: Op.txn, requestId: 1, then: [{ kind, key: Buffer.alloc(3) }], else: [] } as never);
    keepTxnWith("put");
    expect(account.usedBytes).to.equal(0);
    keepTxnWith("get");
    expect(account.usedBytes).to.equal(3);
  });
});
