import { expect } from "chai";
import type { CommandResult } from "@raftkv/fsm";
import { TestLog } from "./support/log.js";
import { bytes, del, entries, put, putWith, removeDirectories, txn } from "./support/machine.js";

/** The entry that expires leases. Time in these tests is log time, which each entry's `stampMs` advances. */
const CLOCK = { kind: "clock" } as const;

describe("Leases", () => {
  let log: TestLog;

  beforeEach(async () => {
    log = await TestLog.open();
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("a lease's id is the index of its grant, and its remaining time follows log time", async () => {
    expect(await log.apply({ kind: "leaseGrant", ttlMs: 100 }, { stampMs: 50 })).to.deep.equal({
      kind: "leaseGrant",
      lease: 1,
      ttlMs: 100,
    });
    await log.apply(put("k", "v"), { stampMs: 60 });
    expect(log.machine.lease(1)).to.deep.equal({ lease: 1, ttlMs: 100, remainingMs: 90 });
    expect(log.machine.lease(1, 149)).to.have.property("remainingMs", 1);
    expect(log.machine.lease(1, 500)).to.have.property("remainingMs", 0);
    expect(log.machine.lease(2)).to.equal(null);
    expect(log.machine.nextDueMs).to.equal(150);
    await log.grantLease(10);
    expect(log.machine.nextDueMs).to.equal(70);
    expect(log.machine.leases().map(({ lease }) => lease)).to.deep.equal([1, 3]);
  });

  it("leaseRevoke deletes the attached keys at one revision, but not a key that was detached", async () => {
    const lease = await log.grantLease();
    await log.apply(putWith("a", "1", { lease }));
    await log.apply(putWith("b", "1", { lease }));
    await log.apply(putWith("c", "1", { lease }));
    await log.apply(put("b", "2"));
    const { revision } = log.store;
    expect(await log.apply({ kind: "leaseRevoke", lease })).to.deep.equal({
      kind: "leaseRevoke",
      revision: revision + 1,
      deleted: 2,
    });
    expect(["a", "b", "c"].map((key) => log.store.get(bytes(key))?.version ?? 0)).to.deep.equal([0, 2, 0]);
    expect(log.machine.leasesCount).to.equal(0);
    const again = await log.apply({ kind: "leaseRevoke", lease });
    expect(again).to.deep.equal({ kind: "refused", code: "LEASE_NOT_FOUND", facts: { lease } });
    expect(await log.apply(putWith("a", "1", { lease }))).to.deep.equal(again);
  });

  it("ending a lease without keys uses no revision", async () => {
    const lease = await log.grantLease();
    expect(await log.apply({ kind: "leaseRevoke", lease })).to.have.property("revision", 1);
    await log.grantLease(5);
    expect(await log.apply(CLOCK, { stampMs: 5 })).to.deep.equal({
      kind: "clock",
      leases: [3],
      sessions: [],
      deleted: 0,
    });
    expect(log.store.revision).to.equal(1);
  });

  it("F5: only a clock entry expires a lease, even if other entries are past its deadline", async () => {
    const lease = await log.grantLease(100);
    await log.apply(putWith("k", "v", { lease }), { stampMs: 1_000 });
    await log.apply({ kind: "leaseKeepAlive", leases: [] }, { stampMs: 2_000 });
    expect([log.machine.leasesCount, log.machine.lease(lease)?.remainingMs]).to.deep.equal([1, 0]);
    expect(await log.apply(CLOCK)).to.have.property("deleted", 1);
    expect(log.store.get(bytes("k"))).to.equal(null);
  });

  it("F5: a clock entry expires exactly the leases that are due at its timestamp", async () => {
    const first = await log.grantLease(100);
    const second = await log.grantLease(50);
    expect(await log.apply(CLOCK, { stampMs: 49 })).to.have.deep.property("leases", []);
    expect(await log.apply(CLOCK, { stampMs: 50 })).to.have.deep.property("leases", [second]);
    expect(await log.apply(CLOCK, { stampMs: 99 })).to.have.deep.property("leases", []);
    expect(await log.apply(CLOCK, { stampMs: 100 })).to.have.deep.property("leases", [first]);
    expect(log.machine.nextDueMs).to.equal(null);
  });

  it("F5: a keep-alive restarts the TTL, and reports a TTL of 0 for an unknown lease", async () => {
    const lease = await log.grantLease(100);
    const kept = await log.apply({ kind: "leaseKeepAlive", leases: [lease, 77] }, { stampMs: 60 });
    expect(kept).to.deep.equal({
      kind: "leaseKeepAlive",
      leases: [
        { lease, ttlMs: 100 },
        { lease: 77, ttlMs: 0 },
      ],
    });
    expect(await log.apply(CLOCK, { stampMs: 159 })).to.have.deep.property("leases", []);
    expect(await log.apply(CLOCK, { stampMs: 160 })).to.have.deep.property("leases", [lease]);
  });

  it("F5: log time never goes back", async () => {
    await log.apply(put("k", "v"), { stampMs: 500 });
    await log.apply(put("k", "v"), { stampMs: 100 });
    expect(log.machine.logTimeMs).to.equal(500);
    await log.apply({ kind: "leaseGrant", ttlMs: 10 }, { stampMs: 200 });
    expect(log.machine.nextDueMs).to.equal(510);
  });

  it("F5: the first entry of a term renews leases and sessions in full", async () => {
    const lease = await log.grantLease(100);
    const session = await log.openSession(200);
    await log.apply(put("k", "v"), { stampMs: 90 });
    await log.nextTerm();
    expect(log.machine.lease(lease)?.remainingMs).to.equal(100);
    // A clock entry that an earlier leader proposed must not expire a lease that was renewed since.
    expect(await log.apply(CLOCK, { stampMs: 100 })).to.have.deep.property("leases", []);
    expect(await log.apply(CLOCK, { stampMs: 190 })).to.deep.include({ leases: [lease], sessions: [] });
    expect(await log.apply(CLOCK, { stampMs: 289 })).to.deep.include({ leases: [], sessions: [] });
    expect(await log.apply(CLOCK, { stampMs: 290 })).to.deep.include({ leases: [], sessions: [session] });
  });

  it("F5: a clock entry that is the first of its term ends only what is due after the renewal", async () => {
    const lease = await log.grantLease(100);
    await log.apply(put("k", "v"), { stampMs: 99 });
    expect(await log.apply(CLOCK, { stampMs: 150, term: 2 })).to.have.deep.property("leases", []);
    expect(log.machine.lease(lease)?.remainingMs).to.equal(49);
    expect(await log.apply(CLOCK, { stampMs: 199, term: 2 })).to.have.deep.property("leases", [lease]);
  });

  it("F5: a restart within the same term renews nothing", async () => {
    const lease = await log.grantLease(100);
    await log.apply(put("k", "v"), { stampMs: 90 });
    await log.restart();
    await log.apply(put("k", "v"), { stampMs: 95 });
    expect(log.machine.lease(lease)?.remainingMs).to.equal(5);
  });

  it("F5: a clock entry expires whole leases, earliest first, up to leaseExpiryKeysMax keys", async () => {
    await log.apply({ kind: "settingsChange", settings: { leaseExpiryKeysMax: 3 } });
    const large = await log.grantLease(30);
    const early = await log.grantLease(10);
    const later = await log.grantLease(20);
    for (let i = 0; i < 5; i++) await log.apply(putWith(`large${i}`, "v", { lease: large }));
    for (let i = 0; i < 2; i++) await log.apply(putWith(`early${i}`, "v", { lease: early }));
    for (let i = 0; i < 2; i++) await log.apply(putWith(`later${i}`, "v", { lease: later }));
    const steps: unknown[] = [];
    for (let i = 0; i < 4; i++) steps.push(await log.apply(CLOCK, { stampMs: 100 }));
    const sessions: number[] = [];
    expect(steps).to.deep.equal([
      { kind: "clock", leases: [early], sessions, deleted: 2 },
      { kind: "clock", leases: [later], sessions, deleted: 2 },
      // One lease always expires, even if it has more keys than the limit.
      { kind: "clock", leases: [large], sessions, deleted: 5 },
      { kind: "clock", leases: [], sessions, deleted: 0 },
    ]);
  });

  /** Grants `count` leases that are due at 100 ms, each with two keys. */
  async function grantWithTwoKeys(count: number): Promise<number[]> {
    const first = log.store.applied.index + 1;
    const leases = Array.from({ length: count }, (_, at) => first + at);
    const grants = leases.map(() => ({ kind: "leaseGrant", ttlMs: 100 }) as const);
    const puts = leases.flatMap((lease) =>
      ["a", "b"].map((key) => putWith(`${key}${lease}`, "v", { lease })),
    );
    await log.machine.apply(entries(first, [...grants, ...puts]));
    return leases;
  }

  // The state machine loads the keys of 32 leases at a time.
  for (const count of [2, 33, 70]) {
    it(`F5: one clock entry expires ${count} due leases with their keys, and keeps a later one`, async () => {
      const leases = await grantWithTwoKeys(count);
      const later = await log.grantLease(101);
      await log.apply(putWith("stays", "v", { lease: later }));
      const { revision } = log.store;
      const ended = await log.apply(CLOCK, { stampMs: 100 });
      expect(ended).to.deep.equal({ kind: "clock", leases, sessions: [], deleted: 2 * count });
      expect([log.store.keys, log.store.revision]).to.deep.equal([1, revision + 1]);
      expect(log.machine.leases().map(({ lease }) => lease)).to.deep.equal([later]);
    });
  }

  it("F5: leaseExpiryKeysMax limits the total keys of all leases in one clock entry", async () => {
    await log.apply({ kind: "settingsChange", settings: { leaseExpiryKeysMax: 80 } });
    const leases = await grantWithTwoKeys(50);
    expect(await log.apply(CLOCK, { stampMs: 100 })).to.deep.include({
      leases: leases.slice(0, 40),
      deleted: 80,
    });
    expect(await log.apply(CLOCK)).to.deep.include({ leases: leases.slice(40), deleted: 20 });
  });

  it("F5: a keep-alive renews exactly the leases that it names, each by its own TTL", async () => {
    const leases = [await log.grantLease(100), await log.grantLease(200), await log.grantLease(300)];
    await log.grantLease(400);
    await log.apply({ kind: "leaseKeepAlive", leases: [77, ...leases] }, { stampMs: 60 });
    expect(log.machine.leases().map(({ remainingMs }) => remainingMs)).to.deep.equal([100, 200, 300, 340]);
  });

  it("F5: the first entry of a term renews every lease and session by its own TTL", async () => {
    const leases = [await log.grantLease(200), await log.grantLease(100), await log.grantLease(200)];
    const sessions = [await log.openSession(200), await log.openSession(100), await log.openSession(200)];
    await log.apply(put("k", "v"), { stampMs: 90 });
    await log.nextTerm();
    // Each row has a clock entry's time, and the positions in both lists that expire then.
    for (const [stampMs, due] of [
      [189, []],
      [190, [1]],
      [289, []],
      [290, [0, 2]],
    ] as const) {
      expect(await log.apply(CLOCK, { stampMs }), `at ${stampMs}`).to.deep.include({
        leases: due.map((at) => leases[at]),
        sessions: due.map((at) => sessions[at]),
      });
    }
    expect([log.machine.leasesCount, log.machine.sessionsCount]).to.deep.equal([0, 0]);
  });

  it("a transaction is refused if any of the leases that gain keys is full", async () => {
    await log.apply({ kind: "settingsChange", settings: { leaseKeysMax: 1 } });
    const [full, one, other] = [await log.grantLease(), await log.grantLease(), await log.grantLease()];
    await log.apply(putWith("k", "v", { lease: full }));
    const attach = (leases: readonly number[]): Promise<CommandResult> =>
      log.apply(
        txn(
          [],
          leases.map((lease) => putWith(`k${lease}`, "v", { lease })),
        ),
      );
    for (const leases of [
      [full, one, other],
      [one, full, other],
      [one, other, full],
    ])
      expect(await attach(leases), leases.join()).to.include({ code: "TOO_LARGE" });
    expect(log.store.keys).to.equal(1);
    expect(await attach([one, other])).to.include({ kind: "txn" });
  });

  it("leaseKeysMax applies to puts and transactions, also after a restart", async () => {
    await log.apply({ kind: "settingsChange", settings: { leaseKeysMax: 2 } });
    const [lease, other] = [await log.grantLease(), await log.grantLease()];
    const full = { kind: "refused", code: "TOO_LARGE", facts: { leaseKeysMax: 2 } };
    const attach = (key: string, to = lease): Promise<CommandResult> =>
      log.apply(putWith(key, "v", { lease: to }));
    await attach("a");
    await attach("b");
    expect(await attach("c")).to.deep.equal(full);
    // An attached key may be put again, and each lease has its own limit.
    expect(await attach("b")).to.have.property("kind", "put");
    expect(await attach("c", other)).to.have.property("kind", "put");
    await log.restart();
    expect(await attach("d")).to.deep.equal(full);
    const [a, d] = [putWith("a", "v", { lease }), putWith("d", "v", { lease })];
    expect(await log.apply(txn([], [a, d]))).to.deep.equal(full);
    expect(log.store.get(bytes("d"))).to.equal(null);
    // The limit applies to the state after the whole transaction.
    expect(await log.apply(txn([], [d, del("a")]))).to.have.property("kind", "txn");
    expect(await log.apply(txn([], [putWith("b", "v", { lease: other }), a]))).to.have.property(
      "kind",
      "txn",
    );
    expect(await attach("e")).to.deep.equal(full);
    await log.apply(del("d"));
    expect(await attach("e")).to.have.property("kind", "put");
    // Lowering the limit detaches no key, but no more can be attached.
    await log.apply({ kind: "settingsChange", settings: { leaseKeysMax: 1 } });
    expect(await attach("e")).to.have.property("kind", "put");
    expect(await attach("f")).to.deep.equal({ ...full, facts: { leaseKeysMax: 1 } });
    expect(await log.apply({ kind: "leaseRevoke", lease })).to.have.property("deleted", 2);
  });

  it("leaseGrant fails with OVERLOADED beyond leasesMax", async () => {
    await log.apply({ kind: "settingsChange", settings: { leasesMax: 2 } });
    await log.grantLease();
    await log.grantLease();
    expect(await log.apply({ kind: "leaseGrant", ttlMs: 5 })).to.deep.equal({
      kind: "refused",
      code: "OVERLOADED",
      facts: { leasesMax: 2 },
    });
    await log.restart();
    expect([log.machine.leasesCount, log.machine.settings.leasesMax]).to.deep.equal([2, 2]);
  });
});
