import { StatusError, leaseNumberOf } from "@raftkv/etcd";
import { expect } from "chai";
import type { Caller } from "../../dist/api/caller.js";
import { withLeaseIds } from "../../dist/api/lease-ids.js";
import { failureOf } from "../support/served.js";

const ID = 2n ** 62n + 5n;

/** This member learns the lease's id only if its read is answered. */
function callerThat(catchesUp: boolean): Caller {
  let isKnown = false;
  const machine = { leaseIdOf: (number: number) => (isKnown ? ID : BigInt(number)) };
  const read = async (): Promise<void> => {
    if (!catchesUp) throw new StatusError({ code: 14, message: "etcdserver: request timed out" });
    isKnown = true;
  };
  return { member: { machine }, read } as unknown as Caller;
}

describe("the answer to a write that names a lease which this member has not applied (C10)", () => {
  const answer = (caller: Caller) => withLeaseIds(caller, (ids) => ids.of(leaseNumberOf(ID)));

  it("has the id that the client chose", async () => {
    expect(await answer(callerThat(true))).to.equal(ID);
  });

  it("is lost rather than wrong when the member does not catch up, and says that the write is done", async () => {
    expect(await failureOf(answer(callerThat(false)))).to.match(/^2: raftkv: the request was carried out/);
  });
});
