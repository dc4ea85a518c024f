import { expect } from "chai";
import type { Command, Delete, OpResult } from "@raftkv/fsm";
import type { Store } from "@raftkv/store";
import { TestLog } from "./support/log.js";
import {
  bytes,
  del,
  delRange,
  entries,
  get,
  put,
  putWith,
  removeDirectories,
  txn,
} from "./support/machine.js";

const KEYS = 10_000;
/** A transaction tracks a deleted range of up to 1,000 keys key by key, and a larger one as a range. */
const LARGE = 1_001;
const name = (i: number): string => `k${100_000 + i}`;

/** Replaces each revision in a get's result by its distance from `revision`, so that two runs can be compared. */
function relativeTo(revision: number, result: OpResult): OpResult {
  if (result.kind !== "get") return result;
  const relative = result.entries.map((entry) => ({
    ...entry,
    key: Buffer.from(entry.key),
    createRevision: revision - entry.createRevision,
    modRevision: revision - entry.modRevision,
  }));
  return { ...result, entries: relative };
}

/** Calls `onTouch` for each key that the store's next batch peeks at or deletes. */
function spyOnNextBatch(store: Store, onTouch: () => void): void {
  const beginBatch = store.beginBatch.bind(store);
  store.beginBatch = () => {
    store.beginBatch = beginBatch;
    const batch = beginBatch();
    const peek = batch.peek.bind(batch);
    const remove = batch.delete.bind(batch);
    batch.peek = (key) => {
      onTouch();
      return peek(key);
    };
    batch.delete = (key) => {
      onTouch();
      return remove(key);
    };
    return batch;
  };
}

describe("An entry that deletes many keys", () => {
  let log: TestLog;

  beforeEach(async () => {
    log = await TestLog.open();
    await log.apply({ kind: "settingsChange", settings: { leaseKeysMax: KEYS } });
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  async function putAll(count: number, lease: number): Promise<void> {
    const commands = Array.from({ length: count }, (_, i) => putWith(name(i), "v", { lease }));
    await log.machine.apply(entries(log.store.applied.index + 1, commands));
  }

  /** Applies a command, and looks at the number of keys and leases in each turn of the event loop meanwhile. */
  async function applyObserved(command: Command): Promise<{ keysPerTurnMax: number; states: Set<string> }> {
    const { machine, store } = log;
    const states = new Set<string>();
    let keysInThisTurn = 0;
    let keysPerTurnMax = 0;
    let isApplied = false;
    spyOnNextBatch(store, () => {
      keysInThisTurn += 1;
      keysPerTurnMax = Math.max(keysPerTurnMax, keysInThisTurn);
    });
    const beginTurn = (): void => {
      keysInThisTurn = 0;
      states.add(`${store.keys} keys, ${machine.leasesCount} leases`);
      if (!isApplied) setImmediate(beginTurn);
    };
    beginTurn();
    await log.apply(command);
    isApplied = true;
    return { keysPerTurnMax, states };
  }

  it("C5: yields to the event loop while it works, but takes effect atomically @long", async () => {
    const cases: { commandFor: (lease: number) => Command; leasesAfter: number }[] = [
      { commandFor: () => delRange("k", "l"), leasesAfter: 1 },
      { commandFor: () => txn([], [put("a", "v"), delRange("k", "l")]), leasesAfter: 1 },
      { commandFor: (lease) => ({ kind: "leaseRevoke", lease }), leasesAfter: 0 },
    ];
    for (const { commandFor, leasesAfter } of cases) {
      const lease = await log.grantLease();
      await putAll(KEYS, lease);
      const before = `${log.store.keys} keys, 1 leases`;
      const command = commandFor(lease);
      const { keysPerTurnMax, states } = await applyObserved(command);
      expect(keysPerTurnMax, command.kind).to.be.within(1, KEYS / 2);
      expect(log.store.keys).to.be.at.most(1);
      const after = `${log.store.keys} keys, ${leasesAfter} leases`;
      // Other turns may see the state before the command and the state after it, but none in between.
      expect([...states].filter((state) => state !== after)).to.deep.equal([before]);
      if (leasesAfter > 0) await log.apply({ kind: "leaseRevoke", lease });
    }
  });

  it("C5: yields even if its transaction has already written in the range", async () => {
    await putAll(KEYS, 0);
    const counting = await applyObserved(txn([], [put("a", "v"), get("a", "z", { countOnly: true })]));
    expect(counting.keysPerTurnMax).to.be.within(1, KEYS / 2);
    const deleting = await applyObserved(txn([], [del(name(1)), delRange("k", "l")]));
    expect(deleting.keysPerTurnMax).to.be.within(1, KEYS / 2);
    expect(log.store.keys).to.equal(1);
  });

  /** Deletes `count` keys in a transaction, and returns the results of its later operations. Leaves no key behind. */
  async function resultsAfterDeleting(count: number): Promise<OpResult[]> {
    await putAll(count, 0);
    await log.apply(put("a", "v"));
    const ops = [
      delRange("k", "l"),
      get(name(1)),
      get("a", "z"),
      putWith(name(1), "new", { wantPrevious: true }),
      put("kk", "new"),
      get(name(1)),
      get("a", "z"),
      get("a", "z", { keysOnly: true, order: "descending" }),
    ];
    const result = await log.apply(txn([], ops));
    if (result.kind !== "txn") throw new Error(`not carried out: ${JSON.stringify(result)}`);
    const [deleted, ...later] = result.results;
    expect(deleted).to.deep.equal({ kind: "delete", deleted: count, previous: [] });
    const left = await log.store.range({ range: { start: bytes(""), end: null } });
    expect(left.entries.map(({ key }) => Buffer.from(key).toString())).to.deep.equal(["a", name(1), "kk"]);
    const relative = later.map((one) => relativeTo(result.revision, one));
    await log.apply(delRange("", null));
    return relative;
  }

  it("a transaction reads the same after deleting a large range as after a small one", async () => {
    const afterSmall = await resultsAfterDeleting(3);
    const afterLarge = await resultsAfterDeleting(1_500);
    expect(afterLarge).to.deep.equal(afterSmall);
  });

  it("a transaction may attach a key to a full lease if it also deletes keys of that lease", async () => {
    await log.apply({ kind: "settingsChange", settings: { leaseKeysMax: 1_200 } });
    const lease = await log.grantLease();
    await putAll(1_200, lease);
    const attached = putWith("new", "v", { lease });
    expect(await log.apply(txn([], [delRange("x", "z"), attached]))).to.include({ code: "TOO_LARGE" });
    expect(await log.apply(txn([], [delRange("k", "l"), attached]))).to.include({ kind: "txn" });
    expect(await log.apply({ kind: "leaseRevoke", lease })).to.include({ deleted: 1 });
  });

  /** Fills three ranges with LARGE keys each, and returns the operations that delete them. */
  async function threeLargeRanges(): Promise<Delete[]> {
    await putAll(3 * LARGE, 0);
    return [0, 1, 2].map((at) => delRange(name(at * LARGE), name((at + 1) * LARGE)));
  }

  it("a transaction sees nothing of any of several large ranges that it has deleted", async () => {
    const deletes = await threeLargeRanges();
    const keys = [0, 1, 2].map((at) => name(at * LARGE + 1));
    const result = await log.apply(
      txn(
        [],
        [
          ...deletes,
          ...keys.map((key) => get(key)),
          get("k", "l", { countOnly: true }),
          ...keys.map((key) => putWith(key, "new", { wantPrevious: true })),
        ],
      ),
    );
    const nothing = { kind: "get", entries: [], more: false, count: 0 };
    expect(result).to.have.deep.property("results", [
      ...deletes.map(() => ({ kind: "delete", deleted: LARGE, previous: [] })),
      ...keys.map(() => nothing),
      nothing,
      ...keys.map(() => ({ kind: "put", previous: null })),
    ]);
    expect(log.store.keys).to.equal(3);
    expect(keys.map((key) => log.store.get(bytes(key))?.version)).to.deep.equal([1, 1, 1]);
  });

  it("a key deleted in any of several large ranges makes room in its full lease", async () => {
    await log.apply({ kind: "settingsChange", settings: { leaseKeysMax: 1 } });
    const lease = await log.grantLease();
    for (const at of [0, 1, 2]) {
      const deletes = await threeLargeRanges();
      await log.apply(putWith(name(at * LARGE), "v", { lease }));
      const attached = putWith("new", "v", { lease });
      const sparingLeasedKey = deletes.toSpliced(at, 1);
      expect(await log.apply(txn([], [...sparingLeasedKey, attached]))).to.include({ code: "TOO_LARGE" });
      expect(await log.apply(txn([], [...deletes, attached]))).to.include({ kind: "txn" });
      await log.apply(del("new"));
    }
  });
});
