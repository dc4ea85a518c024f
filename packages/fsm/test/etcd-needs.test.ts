import { expect } from "chai";
import type { Command, CommandResult, Get } from "@raftkv/fsm";
import { PLAIN_PUT, leaseOfId } from "@raftkv/protocol";
import type { GetExtra } from "@raftkv/protocol";
import type { TestLog } from "./support/log.js";
import { bytes, delRange, get, put, putWith, removeDirectories, txn } from "./support/machine.js";
import { codeOf, upgradedLog } from "./support/streams.js";

/** Grants a lease with a client-chosen id. Keys store a substitute number (a handle) for a negative or large id. */
const grant = (id: bigint, lease = leaseOfId(id)): Command => ({
  kind: "leaseGrant",
  ttlMs: 1_000,
  chosen: { lease, id },
});
const all = (extra: Partial<GetExtra>, given: Partial<Get> = {}): Get =>
  get("a", "z", { ...given, extra: { revision: 0, sortBy: "key", countAll: false, ...extra } });

/** The keys of the transaction's last get, then its count. */
function found(result: CommandResult): unknown {
  const last = result.kind === "txn" ? result.results.at(-1) : null;
  if (last?.kind !== "get") return codeOf(result);
  return `${last.entries.map(({ key }) => Buffer.from(key).toString()).join()} of ${last.count}`;
}

describe("The state machine's support for etcd's API", () => {
  let log: TestLog;

  beforeEach(async () => (log = await upgradedLog()));
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("grants a chosen lease id once, and remembers it until its keys' history is compacted", async () => {
    const id = -(2n ** 63n);
    const lease = leaseOfId(id);
    expect(await log.apply(grant(id))).to.include({ lease });
    expect(codeOf(await log.apply(grant(id)))).to.equal("LEASE_EXISTS");
    await log.apply(putWith("k", "v", { lease }));
    await log.apply({ kind: "leaseRevoke", lease });
    await log.restart();
    expect(log.machine.leaseIdOf(lease)).to.equal(id);
    expect(codeOf(await log.apply(grant(-5n, lease))), "another id with that handle").to.equal(
      "LEASE_EXISTS",
    );
    await log.apply(put("k", "v"));
    await log.apply({ kind: "compact", revision: log.store.revision });
    expect(log.machine.leaseIdOf(lease)).to.equal(BigInt(lease));
  });

  it("remembers the ids of at most leasesMax ended leases", async () => {
    await log.apply({ kind: "settingsChange", settings: { leasesMax: 2 } });
    for (const id of [-1n, -2n, -3n]) {
      await log.apply(grant(id));
      await log.apply({ kind: "leaseRevoke", lease: leaseOfId(id) });
    }
    expect([-1n, -2n, -3n].map((id) => log.machine.leaseIdOf(leaseOfId(id)) === id)).to.deep.equal([
      false,
      true,
      true,
    ]);
  });

  it("gives a lease a spare id if a client has chosen its log index as an id", async () => {
    const index = log.store.applied.index + 2;
    await log.apply(grant(BigInt(index)));
    expect(await log.apply({ kind: "leaseGrant", ttlMs: 5 })).to.include({ lease: 2 ** 50 + index });
  });

  it("keeps a key's value or lease with keepValue or keepLease, if the key exists", async () => {
    const keep = (keepValue: boolean): Command => ({
      ...put("k", "new"),
      extra: { ...PLAIN_PUT, keepValue, keepLease: !keepValue },
    });
    expect(codeOf(await log.apply(keep(true)))).to.equal("KEY_NOT_FOUND");
    const lease = await log.grantLease();
    await log.apply(putWith("k", "old", { lease }));
    await log.apply(keep(false));
    expect(log.store.get(bytes("k"))).to.deep.include({ value: bytes("new"), lease });
    await log.apply(putWith("k", "old", { lease }));
    await log.apply(keep(true));
    expect(log.store.get(bytes("k"))).to.deep.include({ value: bytes("old"), lease: 0 });
  });

  it("sorts, counts and reads past revisions in a transaction, also after its own writes", async () => {
    for (const [key, value] of ["c1", "a3", "b2", "c1"]) await log.apply(put(key ?? "", value ?? ""));
    const cases: readonly (readonly [Get, string])[] = [
      [all({ sortBy: "create" }, { limit: 1 }), "c of 3"],
      [all({ sortBy: "version" }, { order: "descending" }), "c,a,b of 3"],
      [all({ sortBy: "value" }, { keysOnly: true }), "c,b,a of 3"],
      [all({ countAll: true }, { limit: 1, minModRevision: 4 }), "b of 3"],
      [all({ revision: 3 }), "a,c of 2"],
      [all({ revision: 99 }), "FUTURE_REVISION"],
    ];
    for (const [op, expected] of cases)
      expect(found(await log.machine.read(txn([], [op])))).to.equal(expected);
    expect(
      found(await log.apply(txn([], [put("b0", ""), all({ sortBy: "create" }, { limit: 2 })]))),
    ).to.equal("c,a of 4");
    await log.apply({ kind: "compact", revision: 4 });
    expect(found(await log.apply(txn([], [put("x", ""), all({ revision: 3 })])))).to.equal("COMPACTED");
  });

  it("sorts a range of several pages", async () => {
    await log.apply(
      txn(
        [],
        Array.from({ length: 2_500 }, (_, at) => put(`k${at}`, String(9_999 - at))),
      ),
    );
    expect(found(await log.machine.read(txn([], [all({ sortBy: "value" }, { limit: 2 })])))).to.equal(
      "k2499,k2498 of 2500",
    );
  });

  it("allows a range delete with isLarge twenty times as many keys", async () => {
    await log.apply({ kind: "settingsChange", settings: { rangeDeleteKeysMax: 1 } });
    await log.apply(
      txn(
        [],
        Array.from({ length: 21 }, (_, at) => put(`k${10 + at}`, "v")),
      ),
    );
    expect(codeOf(await log.apply(delRange("k11", null)))).to.equal("TOO_LARGE");
    expect(codeOf(await log.apply({ ...delRange("k10", null), isLarge: true }))).to.equal("TOO_LARGE");
    expect(await log.apply({ ...delRange("k11", null), isLarge: true })).to.include({ deleted: 20 });
  });

  it("raises the revision with revisionRaise, never lowers it, and compacts up to it", async () => {
    await log.apply(put("k", "v"));
    await log.apply({ kind: "revisionRaise", revision: 10 ** 12, compact: true });
    expect(await log.apply({ kind: "revisionRaise", revision: 7, compact: true })).to.include({
      revision: 10 ** 12,
    });
    await log.restart();
    expect(log.store.compactionFloor).to.equal(10 ** 12);
    expect(await log.apply(put("k", "w"))).to.include({ revision: 10 ** 12 + 1 });
  });
});
