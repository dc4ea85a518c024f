// `root`, `ann` and `bob` are user numbers, by which a log entry names its user. A `place` is a session and a sequence
// number in it, so a second command at the same place counts as a retry of the first.
import { expect } from "chai";
import type { Command, UsersChange } from "@raftkv/fsm";
import { Users } from "../../dist/auth/users.js";
import { TestLog } from "../support/log.js";
import type { Around } from "../support/log.js";
import { bytes, put, putWith, removeDirectories } from "../support/machine.js";
import { SECRET, addUser, change, outcome, range } from "./support.js";

describe("Users and roles in the state machine", () => {
  let log: TestLog;
  let root: number;
  let ann: number;
  let bob: number;
  const apply = async (command: Command, around: Around): Promise<string> =>
    outcome(await log.apply(command, around));
  const allow = (name: string, start: string, end: string): Promise<string> =>
    change(log, { kind: "roleAllow", name, permission: { access: "readwrite", range: range(start, end) } });

  beforeEach(async () => {
    log = await TestLog.open();
    root = await addUser(log, "root");
    ann = await addUser(log, "ann");
    bob = await addUser(log, "bob");
    await allow("ann", "a", "b");
    await allow("bob", "b", "c");
    await change(log, { kind: "enable" });
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("authChange refuses invalid changes and counts the auth revision as etcd does", async () => {
    // Each step has a change, its expected outcome, and the amount by which it raises the auth revision.
    const steps: readonly (readonly [UsersChange, string, number])[] = [
      [{ kind: "enable" }, "authChange", 0],
      [{ kind: "userAdd", name: "ann", secret: SECRET }, "USER_EXISTS", 0],
      [{ kind: "roleAdd", name: "ann" }, "ROLE_EXISTS", 0],
      [{ kind: "userGrant", name: "eve", role: "none" }, "USER_NOT_FOUND", 0],
      [{ kind: "userGrant", name: "ann", role: "none" }, "ROLE_NOT_FOUND", 0],
      [{ kind: "userGrant", name: "ann", role: "ann" }, "authChange", 0],
      [{ kind: "roleDeny", name: "ann", range: range("a", "aa") }, "NOT_GRANTED", 0],
      [{ kind: "userDelete", name: "root" }, "ROOT_NEEDED", 0],
      [{ kind: "roleDelete", name: "root" }, "ROOT_NEEDED", 0],
      [{ kind: "userRevoke", name: "root", role: "root" }, "ROOT_NEEDED", 0],
      [{ kind: "roleDelete", name: "ann" }, "authChange", 1],
      [{ kind: "userRevoke", name: "ann", role: "ann" }, "NOT_GRANTED", 0],
      [{ kind: "disable" }, "authChange", 1],
      [{ kind: "roleDelete", name: "root" }, "authChange", 1],
      [{ kind: "enable" }, "NOT_GRANTED", 0],
      [{ kind: "userGrant", name: "root", role: "root" }, "authChange", 1],
      [{ kind: "enable" }, "authChange", 0],
      [{ kind: "disable" }, "authChange", 1],
      [{ kind: "userDelete", name: "root" }, "authChange", 1],
      [{ kind: "enable" }, "USER_NOT_FOUND", 0],
    ];
    for (const [at, [wanted, expected, raise]] of steps.entries()) {
      const before = log.machine.users.revision;
      expect([await change(log, wanted), log.machine.users.revision - before], `step ${at}`).to.deep.equal([
        expected,
        raise,
      ]);
    }
  });

  it("A2: an entry without a user is refused but not recorded, so it can be retried with one", async () => {
    const place = { session: await log.openSession(), number: 1, answeredBelow: 1 };
    expect(await apply(put("a", "1"), place)).to.equal("UNAUTHENTICATED");
    expect(await apply({ kind: "clock" }, {})).to.equal("clock");
    expect(await apply(put("a", "1"), { ...place, user: ann })).to.equal("put");
  });

  it("A5: a user number is never reused, even after a restart, and a new password invalidates it", async () => {
    await change(log, { kind: "userDelete", name: "bob" });
    await log.restart();
    const again = await addUser(log, "bob");
    await change(log, { kind: "userPassword", name: "ann", secret: SECRET });
    expect(await apply(put("b", "1"), { user: bob })).to.equal("UNAUTHENTICATED");
    expect(await apply(put("b", "1"), { user: again })).to.equal("put");
    expect(await apply(put("a", "1"), { user: ann })).to.equal("UNAUTHENTICATED");
  });

  it("A5: a session is private to its user, also after a restart and a password change", async () => {
    const place = { session: await log.openSession(), number: 1, answeredBelow: 1 };
    await log.apply(put("a", "secret"), { user: ann });
    const first = await log.apply(putWith("a", "2", { wantPrevious: true }), { ...place, user: ann });
    await log.restart();
    expect(await apply(put("b", "1"), { ...place, user: bob })).to.equal("SESSION_EXPIRED");
    expect(await apply({ kind: "sessionClose" }, { ...place, number: 0, user: bob })).to.equal(
      "SESSION_EXPIRED",
    );
    await change(log, { kind: "userPassword", name: "ann", secret: SECRET });
    const user = log.machine.users.named("ann")?.number ?? 0;
    expect(await log.apply(put("a", "2"), { ...place, user })).to.have.property(
      "revision",
      "revision" in first && first.revision,
    );
  });

  it("A5: a member's session accepts forwarded writes of any user, but no direct write", async () => {
    const place = { session: await log.openSession(), answeredBelow: 1, isForwarded: true };
    expect(await apply(put("a", "1"), { ...place, number: 1, user: ann })).to.equal("put");
    expect(await apply(put("b", "1"), { ...place, number: 2, user: bob })).to.equal("put");
    expect(await apply(put("a", "1"), { ...place, number: 2, user: ann, isForwarded: false })).to.equal(
      "SESSION_EXPIRED",
    );
  });

  it("A2: a retry after the permission was revoked gets notKept instead of the result or a denial", async () => {
    const place = { session: await log.openSession(), number: 1, answeredBelow: 1, user: ann };
    const command = putWith("a", "2", { wantPrevious: true });
    await log.apply(command, place);
    await change(log, { kind: "roleDeny", name: "ann", range: range("a", "b") });
    expect(await log.apply(command, place)).to.deep.equal({ kind: "notKept", revision: log.store.revision });
  });

  it("C1: a denial is recorded, so a late duplicate and a successor fail even once permitted", async () => {
    const place = { session: await log.openSession(), number: 1, answeredBelow: 1, user: ann };
    await log.apply(put("c", "1"), place);
    await allow("ann", "c", "d");
    await log.restart();
    expect(await log.apply(put("c", "1"), place)).to.deep.include({
      code: "PERMISSION_DENIED",
      key: Uint8Array.from(bytes("c")),
    });
    expect(await apply(put("a", "1"), { ...place, number: 2, predecessor: 1 })).to.equal(
      "PREDECESSOR_FAILED",
    );
  });

  it("A4: using a lease needs permission on its current keys, and the denial names none of them", async () => {
    await log.apply({ kind: "leaseGrant", ttlMs: 1_000 }, { user: ann });
    const lease = log.store.applied.index;
    expect(await apply(putWith("a", "1", { lease }), { user: ann })).to.equal("put");
    expect(await apply(putWith("b", "1", { lease }), { user: bob })).to.equal("PERMISSION_DENIED");
    await log.apply(putWith("z", "1", { lease }), { user: root });
    const denial = { kind: "refused", code: "PERMISSION_DENIED", facts: { lease } };
    expect(await log.apply({ kind: "leaseRevoke", lease }, { user: ann })).to.deep.equal(denial);
    await log.apply(put("z", "1"), { user: root });
    expect(await apply({ kind: "leaseRevoke", lease }, { user: ann })).to.equal("leaseRevoke");
  });
});

describe("Users", () => {
  /** Starts with the user root, who has the role root, and with the user ann and the role staff. */
  function setUp() {
    const users = new Users();
    const apply = (wanted: UsersChange): string => users.change(wanted)?.code ?? "ok";
    for (const name of ["root", "ann"]) apply({ kind: "userAdd", name, secret: SECRET });
    apply({ kind: "userGrant", name: "root", role: "root" });
    apply({ kind: "roleAdd", name: "staff" });
    return { users, apply };
  }

  it("grants the root role without its having been added, and lists it only once it is", () => {
    const { users, apply } = setUp();
    expect(users.named("root")?.roles).to.deep.equal(["root"]);
    expect(users.permissionsOf("root")).to.equal(null);
    apply({ kind: "roleAdd", name: "root" });
    expect(users.permissionsOf("root")).to.have.length(1);
  });

  it("refuses every change that names an unknown role", () => {
    const { apply } = setUp();
    const changes: UsersChange[] = [
      { kind: "userGrant", name: "ann", role: "unknown" },
      { kind: "roleDelete", name: "unknown" },
      { kind: "roleAllow", name: "unknown", permission: { access: "read", range: range("a", "b") } },
      { kind: "roleDeny", name: "unknown", range: range("a", "b") },
    ];
    for (const wanted of changes) expect(apply(wanted), wanted.kind).to.equal("ROLE_NOT_FOUND");
  });

  it("raises its revision as etcd does: for disabling, but not for enabling or for a repetition", () => {
    const { users, apply } = setUp();
    const { revision } = users;
    apply({ kind: "enable" });
    expect(users).to.include({ enabled: true, revision });
    apply({ kind: "disable" });
    apply({ kind: "disable" });
    expect(users).to.include({ enabled: false, revision: revision + 1 });
  });

  it("protects only root's own root role, and only while authentication is on", () => {
    const { apply } = setUp();
    apply({ kind: "userGrant", name: "root", role: "staff" });
    apply({ kind: "userGrant", name: "ann", role: "root" });
    apply({ kind: "enable" });
    expect(apply({ kind: "userRevoke", name: "root", role: "staff" })).to.equal("ok");
    expect(apply({ kind: "userRevoke", name: "ann", role: "root" })).to.equal("ok");
    expect(apply({ kind: "userRevoke", name: "root", role: "root" })).to.equal("ROOT_NEEDED");
    apply({ kind: "disable" });
    expect(apply({ kind: "userRevoke", name: "root", role: "root" })).to.equal("ok");
  });

  it("revokes a permission only for exactly the range that was granted", () => {
    const { apply } = setUp();
    const deny = (start: string, end: string | null) =>
      apply({ kind: "roleDeny", name: "staff", range: range(start, end) });
    for (const granted of [range("a", "c"), range("x", null)])
      apply({ kind: "roleAllow", name: "staff", permission: { access: "read", range: granted } });
    for (const refusal of [deny("b", "c"), deny("a", "b"), deny("a", null), deny("x", "z")])
      expect(refusal).to.equal("NOT_GRANTED");
    expect([deny("a", "c"), deny("x", null)]).to.deep.equal(["ok", "ok"]);
  });

  it("returns the same rights until something changes, because the lease guard recognizes them", () => {
    const { users, apply } = setUp();
    apply({ kind: "enable" });
    const rightsOfAnn = () => users.rightsOf(users.named("ann")?.number ?? 0);
    const rights = rightsOfAnn();
    expect(rightsOfAnn()).to.equal(rights);
    apply({ kind: "userGrant", name: "ann", role: "staff" });
    expect(rightsOfAnn()).not.to.equal(rights);
  });
});
