import { expect } from "chai";
import { singleKey } from "@raftkv/base";
import type { Command, Put } from "@raftkv/fsm";
import { PLAIN_PUT, shownLease } from "@raftkv/protocol";
import type { TxnIncrement } from "@raftkv/protocol";
import type { TestLog } from "./support/log.js";
import { bytes, put, putWith, removeDirectories, txn } from "./support/machine.js";
import { codeOf, upgradedLog } from "./support/streams.js";

const increment = (key: string, by = 1, ttlMs = 0): TxnIncrement => ({
  kind: "increment",
  key: bytes(key),
  by,
  ttlMs,
});
const putFor = (key: string, ttlMs: number): Put => ({ ...put(key, "v"), extra: { ...PLAIN_PUT, ttlMs } });
const expire = (...keys: string[]): Command => ({ kind: "expire", keys: keys.map(bytes) });

describe("Counters and keys that expire", () => {
  let log: TestLog;

  beforeEach(async () => (log = await upgradedLog()));
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  const valueOf = (key: string): string => Buffer.from(log.store.get(bytes(key))?.value ?? []).toString();
  async function dueTimes(): Promise<string[]> {
    const { keys } = await log.machine.expiring.between({ dueMs: 0, key: bytes("") }, Infinity, 100);
    return keys.map(({ key, dueMs }) => `${Buffer.from(key).toString()} ${dueMs}`);
  }

  it("increment starts from 0, stores decimal text, and refuses to leave the safe integers", async () => {
    expect(await log.apply(increment("n", -12))).to.include({ value: -12 });
    expect(await log.apply(increment("n", 12))).to.include({ value: 0 });
    await log.apply(increment("n", Number.MAX_SAFE_INTEGER));
    expect(codeOf(await log.apply(increment("n")))).to.equal("COUNTER_OVERFLOW");
    expect(await log.apply(increment("n", -1))).to.include({ value: Number.MAX_SAFE_INTEGER - 1 });
    expect(valueOf("n")).to.equal("9007199254740990");
  });

  it("increment refuses its transaction with NOT_A_NUMBER unless the value is a plain safe integer", async () => {
    for (const text of [
      "",
      "-",
      "-0",
      "007",
      "+5",
      " 5",
      "5\n",
      "1.0",
      "1e3",
      "9007199254740992",
      "9".repeat(400),
    ]) {
      await log.apply(put("n", text));
      expect(codeOf(await log.apply(txn([], [put("k", "v"), increment("n")]))), text).to.equal(
        "NOT_A_NUMBER",
      );
      expect([valueOf("n"), valueOf("k")]).to.deep.equal([text, ""]);
    }
  });

  it("F9: increment keeps a key's expiry time or lease, and a plain put removes the expiry time", async () => {
    const lease = await log.grantLease();
    await log.apply(putWith("leased", "1", { lease }));
    await log.apply(increment("leased", 1, 5));
    expect(log.store.get(bytes("leased"))).to.include({ lease });
    await log.apply(increment("n", 1, 100), { stampMs: 10 });
    await log.apply(increment("n", 1, 100), { stampMs: 50 });
    await log.apply(putFor("k", 20));
    expect(await dueTimes()).to.deep.equal(["k 70", "n 110"]);
    await log.apply(put("k", "stays"));
    expect(await dueTimes()).to.deep.equal(["n 110"]);
  });

  it("F9: expire deletes only the listed keys that are due, and a new term does not renew them", async () => {
    const lease = await log.grantLease();
    await log.apply(
      txn(
        [],
        [putFor("due", 100), putFor("later", 101), put("plain", "v"), putWith("leased", "v", { lease })],
      ),
    );
    await log.apply({ kind: "clock" }, { stampMs: 90 });
    await log.nextTerm();
    await log.restart();
    const all = expire("due", "later", "plain", "leased", "absent");
    expect(await log.apply(all, { stampMs: 99 })).to.include({ deleted: 0 });
    expect(await log.apply(all, { stampMs: 100 })).to.include({ deleted: 1 });
    expect([await dueTimes(), log.store.keys, log.machine.expiring.expired]).to.deep.equal([
      ["later 101"],
      3,
      1,
    ]);
  });

  it("F9: an expiry time, though stored in the key's lease field, does not count as a lease", async () => {
    await log.apply(putFor("k", 100));
    const mark = log.store.get(bytes("k"))?.lease ?? 0;
    const none = { range: singleKey(bytes("k")), target: "lease", relation: "=", operand: 0 } as const;
    expect(await log.apply(txn([none], []))).to.include({ succeeded: true });
    expect([shownLease(mark), log.machine.leaseIdOf(mark), log.machine.leasesCount]).to.deep.equal([
      0,
      0n,
      0,
    ]);
    expect(codeOf(await log.apply(putWith("other", "v", { lease: mark })))).to.equal("LEASE_NOT_FOUND");
  });
});
