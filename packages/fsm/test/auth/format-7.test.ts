// The changes to permissions in log format 7. Each test starts in format 6, which is that of release 0.2.0.

import { expect } from "chai";
import { LOG_FORMAT, MEMBER_USER } from "@raftkv/fsm";
import type { KeyRange, Permission } from "@raftkv/fsm";
import { TestLog } from "../support/log.js";
import { put, putWith, removeDirectories } from "../support/machine.js";
import { addUser, change, outcome, range } from "./support.js";

let log: TestLog;
let bob: number;

const useFormat = (logFormat: number) => log.apply({ kind: "settingsChange", settings: { logFormat } });
const allow = (access: Permission["access"], keys: KeyRange) =>
  change(log, { kind: "roleAllow", name: "bob", permission: { access, range: keys } });

function withUsersOfFormat6(): void {
  beforeEach(async () => {
    log = await TestLog.open();
    await useFormat(6);
    await addUser(log, "root");
    bob = await addUser(log, "bob");
    await change(log, { kind: "enable" });
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });
}

describe("leaseKeepAlive with authentication (A4)", () => {
  withUsersOfFormat6();

  async function leaseWith(...keys: string[]): Promise<number> {
    await log.apply({ kind: "leaseGrant", ttlMs: 10_000 }, { user: MEMBER_USER });
    const lease = log.store.applied.index;
    for (const key of keys) await log.apply(putWith(key, "1", { lease }), { user: MEMBER_USER });
    return lease;
  }
  const renew = async (stampMs: number, ...leases: number[]): Promise<string> =>
    outcome(await log.apply({ kind: "leaseKeepAlive", leases }, { user: bob, stampMs }));
  const remainingMs = (lease: number) => log.machine.lease(lease)?.remainingMs;

  it("needs only a login in log format 6 (F10)", async () => {
    const lease = await leaseWith("a");
    expect(await renew(1_000, lease)).to.equal("leaseKeepAlive");
    expect(remainingMs(lease)).to.equal(10_000);
  });

  it("needs write permission on all keys of a lease, and still renews the batch's permitted leases", async () => {
    await useFormat(LOG_FORMAT);
    await allow("write", range("b", "c"));
    await allow("read", range("a", "b"));
    const leases = [
      await leaseWith("a"),
      await leaseWith("b"),
      await leaseWith("b1", "c"),
      await leaseWith(),
    ];
    const [foreign = 0, , mixed = 0] = leases;
    expect(await renew(1_000, foreign, mixed, foreign)).to.equal("PERMISSION_DENIED");
    expect(await renew(2_000, ...leases)).to.equal("leaseKeepAlive");
    expect(leases.map(remainingMs)).to.deep.equal([8_000, 10_000, 8_000, 10_000]);
  });

  it("reflects changes to the lease's keys and to the permissions, also after a restart", async () => {
    await useFormat(LOG_FORMAT);
    await allow("write", range("b", "c"));
    const lease = await leaseWith("b");
    expect(await renew(0, lease)).to.equal("leaseKeepAlive");
    await log.apply(putWith("a", "1", { lease }), { user: MEMBER_USER });
    expect(await renew(0, lease)).to.equal("PERMISSION_DENIED");
    await log.restart();
    expect(await renew(0, lease)).to.equal("PERMISSION_DENIED");
    await log.apply(put("a", "without a lease"), { user: MEMBER_USER });
    expect(await renew(0, lease)).to.equal("leaseKeepAlive");
    // A permission replaces an earlier one on the same range, so bob may no longer write.
    await allow("read", range("b", "c"));
    expect(await renew(0, lease)).to.equal("PERMISSION_DENIED");
  });
});

describe("the permission on all keys", () => {
  withUsersOfFormat6();
  // raftkv starts the range of all keys at the empty key, and etcd at "\0". `stored` shows the start key's length.
  const [OWN, ETCDS] = [range("", null), range("\0", null)];
  const stored = () =>
    log.machine.users.permissionsOf("bob")?.map((one) => `${one.access} from ${one.range.start.length}`);
  const putEmptyKey = async () => outcome(await log.apply(put("", "1"), { user: bob }));

  it("has two separate forms in log format 6, which format 7 merges (F10)", async () => {
    await allow("read", OWN);
    await allow("write", ETCDS);
    expect(stored()).to.deep.equal(["read from 0", "write from 1"]);
    expect(await putEmptyKey()).to.equal("PERMISSION_DENIED");
    await useFormat(LOG_FORMAT);
    expect(await putEmptyKey()).to.equal("put");
    await log.restart();
    expect(stored()).to.deep.equal(["readwrite from 0"]);
  });

  it("can be replaced or revoked in either form", async () => {
    await useFormat(LOG_FORMAT);
    for (const given of [OWN, ETCDS]) {
      for (const taken of [OWN, ETCDS]) {
        await allow("write", taken);
        await allow("read", given);
        expect(stored()).to.deep.equal(["read from 0"]);
        await change(log, { kind: "roleDeny", name: "bob", range: taken });
        expect(stored()).to.deep.equal([]);
      }
    }
  });

  it("is not granted by other ranges that start with a zero byte", async () => {
    await allow("write", range("\0", "\0\0"));
    await useFormat(LOG_FORMAT);
    await allow("write", range("\0\0", null));
    expect(await putEmptyKey()).to.equal("PERMISSION_DENIED");
  });
});
