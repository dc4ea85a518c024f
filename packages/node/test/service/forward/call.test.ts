// A `WriteCall` is a client's write on its way to the leader. When it ends, it is counted in the node's traffic.
import { expect } from "chai";
import { WriteCall } from "../../../dist/service/forward/call.js";
import { put } from "../../support/service-calls.js";
import { standIn } from "../../support/stand-in.js";

function countedAs(result: object): string[] {
  const counted: string[] = [];
  const account = {
    traffic: { served: (kind: string) => counted.push(kind) },
    budget: { give() {} },
    took: { observe() {} },
  };
  const call = new WriteCall(put("k"), standIn({ account, answer: { done() {} }, caller: { ended() {} } }));
  call.succeed(standIn(result));
  return counted;
}

describe("WriteCall", () => {
  it("counts as a write if it is applied, and as failed if the state machine refuses it", () => {
    expect(countedAs({ kind: "put" })).to.deep.equal(["write"]);
    expect(countedAs({ kind: "refused", code: "LEASE_NOT_FOUND" })).to.deep.equal(["failed"]);
  });
});
