import { expect } from "chai";
import { singleKey } from "@raftkv/base";
import { LeaseGuard } from "../../dist/auth/lease-guard.js";
import { ROOT_RIGHTS, Rights } from "../../dist/auth/rights.js";

// To use a lease, a user must be allowed to write all of its keys. `LeaseGuard.forbidden` returns the leases that fail
// this check, and `isKnownToPass` says whether the check can be skipped.

// The ids of a lease without keys, of one with the keys a and b, and of one that does not exist.
const [EMPTY, USED, UNKNOWN] = [1, 2, 3];
const writerOf = (...keys: string[]) =>
  new Rights(
    keys.map((key) => ({ access: "write", range: singleKey(Buffer.from(key)) })),
    false,
  );

describe("LeaseGuard (A4)", () => {
  const users = [writerOf("a"), writerOf("a", "b"), writerOf("a", "b", "c")];
  const fields = { createRevision: 1, modRevision: 1, version: 1, lease: USED, value: () => Buffer.of() };
  const store = { loadLease: async () => ["a", "b"].map((key) => ({ key: Buffer.from(key), ...fields })) };
  let guard: LeaseGuard;
  const checkAll = () =>
    Promise.all(users.map(async (user) => [...(await guard.forbidden([USED], user, store))]));
  const passing = () => users.map((user) => guard.isKnownToPass(USED, user));
  beforeEach(() => {
    guard = new LeaseGuard({
      has: (lease: number) => lease !== UNKNOWN,
      keysOf: (lease: number) => (lease === EMPTY ? 0 : 1),
    });
  });

  it("needs a check only for an ordinary user and a lease with keys", () => {
    expect([EMPTY, USED, UNKNOWN].map((lease) => guard.isKnownToPass(lease, writerOf()))).to.deep.equal([
      true,
      false,
      true,
    ]);
    expect(guard.isKnownToPass(USED, ROOT_RIGHTS)).to.equal(true);
  });

  it("remembers who may write all keys, until a forbidden one is attached", async () => {
    expect(await checkAll()).to.deep.equal([[USED], [], []]);
    expect(passing()).to.deep.equal([false, true, true]);
    guard.attaching(USED, Buffer.from("c"));
    expect(passing()).to.deep.equal([false, false, true]);
  });

  it("forgets everybody when the lease ends or the users change", async () => {
    for (const event of [() => guard.ended(USED), () => guard.usersChanged()]) {
      await checkAll();
      event();
      expect(passing()).not.to.include(true);
    }
  });
});
