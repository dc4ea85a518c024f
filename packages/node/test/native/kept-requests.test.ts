import { EVERYTHING, Op } from "@raftkv/protocol";
import type { ClientRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { KeptRequests } from "../../dist/native/kept-requests.js";
import { KeptBytes } from "../../dist/scheduling/kept-bytes.js";
import { HEAD, appendOf, deleteOf, getOf, putOf, txnOf } from "../support/request-values.js";

// `KeptRequests` copies a request's buffers, so that a slow request does not keep its whole frame in memory. It charges
// the copies to the client's account. `keep` returns a refusal, or null.

const KIB = 1024;

/** The account has room for 1,000 KiB. */
function setUp() {
  const account = new KeptBytes(2_000 * KIB).account();
  return { account, kept: new KeptRequests(account) };
}

const requestOf = (requestId: number, kib: number) => getOf("k".repeat(kib * KIB), { requestId });

describe("KeptRequests (C7)", () => {
  it("charges a request until it is answered or the connection closes", () => {
    const { account, kept } = setUp();
    expect(kept.keep(requestOf(1, 600))).to.equal(null);
    expect(kept.keep(requestOf(2, 500))?.code).to.equal("OVERLOADED");
    expect(kept.keep(requestOf(3, 400))).to.equal(null);

    // A second answer gives nothing back, and neither does the answer to a refused request.
    for (const id of [1, 1, 2]) kept.answered(id);
    expect(account.bytes).to.equal(400 * KIB);

    kept.close();
    kept.answered(3);
    expect(account.bytes).to.equal(0);
  });

  it("frees the smaller of two requests with one id first", () => {
    const { account, kept } = setUp();
    for (const sizes of [
      [2, 7],
      [7, 2],
    ]) {
      for (const kib of sizes) kept.keep(requestOf(1, kib));
      kept.answered(1);
      expect(account.bytes).to.equal(7 * KIB);
      kept.answered(1);
      expect(account.bytes).to.equal(0);
    }
  });

  it("leaves writes to the write budget, but charges a transaction that writes nothing", () => {
    const { account, kept } = setUp();
    const key = Buffer.alloc(2 * KIB);
    const range = { start: key, end: null };
    for (const request of [
      { ...HEAD, ...putOf(key), op: Op.put },
      { ...HEAD, ...deleteOf(range), op: Op.delete },
      { ...HEAD, op: Op.append, append: { ...appendOf("s"), records: key }, predecessor: 0 },
      { ...HEAD, op: Op.increment, increment: { kind: "increment", key, by: 1, ttlMs: 0 } },
      txnOf({ then: [putOf(key)] }),
    ] satisfies ClientRequest[])
      kept.keep(request);
    expect(account.bytes).to.equal(0);
    kept.keep(txnOf({ then: [{ ...EVERYTHING, kind: "get", range }] }));
    expect(account.bytes).to.equal(key.length);
  });
});
