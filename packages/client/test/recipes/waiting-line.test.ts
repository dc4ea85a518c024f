// A `WaitingLine` is the queue of keys behind a lock or an election. Its module also decides which errors a waiter
// retries.
import { codeOf } from "@raftkv/kit";
import { RaftKvError, leaseOfId } from "@raftkv/protocol";
import type { ErrorCode } from "@raftkv/protocol";
import { expect } from "chai";
import { WaitingLine, isTransient, leaveLine, requestOptionsOf } from "../../dist/recipes/waiting-line.js";

const errorOf = (code: ErrorCode): RaftKvError => new RaftKvError(code, code);

describe("WaitingLine", () => {
  it("counts a key in etcd's form as an entry only if it names its own lease (C22)", () => {
    const line = new WaitingLine({} as never, "lock", "name");
    const isEntry = (key: string, lease: number): boolean => line.isEntry({ key, lease } as never);
    expect(isEntry("name/2a", 0x2a)).to.equal(true);
    expect(isEntry("name/2a", 0)).to.equal(false);
    expect(isEntry("name/-2a", leaseOfId(-0x2an))).to.equal(true);
    expect(isEntry("name/-2a", 0x2a)).to.equal(false);
  });

  it("is left successfully if the lease is already gone, but not after another error", async () => {
    const leaveWith = (code: ErrorCode) =>
      leaveLine({ revoke: () => Promise.reject(errorOf(code)) } as never, {});
    await leaveWith("LEASE_NOT_FOUND");
    expect(await codeOf(leaveWith("UNAVAILABLE"))).to.equal("UNAVAILABLE");
  });

  it("retries outages, unknown outcomes and lost leases, but neither refusals nor foreign errors", () => {
    for (const code of ["UNAVAILABLE", "OUTCOME_UNKNOWN", "LEASE_NOT_FOUND"] as const)
      expect(isTransient(errorOf(code)), code).to.equal(true);
    expect(isTransient(errorOf("PERMISSION_DENIED"))).to.equal(false);
    expect(isTransient(new TypeError("a bug"))).to.equal(false);
  });

  it("passes on only the request options that were given", () => {
    const { signal } = new AbortController();
    expect(requestOptionsOf({ timeoutMs: 5, ttlSeconds: 1 } as never)).to.deep.equal({ timeoutMs: 5 });
    expect(requestOptionsOf({ signal })).to.deep.equal({ signal });
  });
});
