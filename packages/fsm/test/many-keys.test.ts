import { expect } from "chai";
import type { Command, Delete, OpResult } from "@raftkv/fsm";
import { itLong } from "@raftkv/kit";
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

  /** Applies a command. Returns the most keys touched in one event-loop turn, and the counts visible between turns. */
  async function watched(command: Command): Promise<{ most: number; seen: Set<string> }> {
    const { machine, store } = log;
    const seen = new Set<string>();
    let [most, inTurn, isOver] = [0, 0, false];
    const look = (): void => {
      inTurn = 0;
      seen.add(`${store.keys} keys, ${machine.leasesCount} leases`);
      if (!isOver) setImmediate(look);
    };
    const beginBatch = store.beginBatch.bind(store);
    store.beginBatch = () => {
      const batch = beginBatch();
      store.beginBatch = beginBatch;
      const [peek, remove] = [batch.peek.bind(batch), batch.delete.bind(batch)];
      const counted = <Result>(result: Result): Result => {
        inTurn += 1;
        most = Math.max(most, inTurn);
        return result;
      };
      batch.peek = (key) => counted(peek(key));
      batch.delete = (key) => counted(remove(key));
      return batch;
    };
    look();
    await log.apply(command);
    isOver = true;
    return { most, seen };
  }

  itLong("C5: yields to the event loop while it works, but takes effect atomically", async () => {
    const all = delRange("k", "l");
    for (const kind of ["delete", "txn", "leaseRevoke"] as const) {
      const lease = await log.grantLease();
      await putAll(KEYS, lease);
      const { keys } = log.store;
      const command =
        kind === "delete" ? all : kind === "txn" ? txn([], [put("a", "v"), all]) : { kind, lease };
      const { most, seen } = await watched(command);
      expect(most, command.kind).to.be.within(1, KEYS / 2);
      expect(log.store.keys).to.be.at.most(1);
      const leases = command.kind === "leaseRevoke" ? 0 : 1;
      const after = `${log.store.keys} keys, ${leases} leases`;
      // Other turns may see the state before the command and the state after it, but none in between.
      expect([...seen, after]).to.include.members([`${keys} keys, 1 leases`, after]);
      expect(new Set([...seen, after]).size, [...seen].join("; ")).to.equal(2);
      if (leases > 0) await log.apply({ kind: "leaseRevoke", lease });
    }
  });

  itLong("C5: yields even if its transaction has already written in the range", async () => {
    await putAll(KEYS, 0);
    const count = get("a", "z", { countOnly: true });
    for (const ops of [
      [put("a", "v"), count],
      [del(name(1)), delRange("k", "l")],
    ]) {
      const { most } = await watched(txn([], ops));
      expect(most, ops[1]?.kind).to.be.within(1, KEYS / 2);
    }
    expect(log.store.keys).to.equal(1);
  });

  it("a transaction reads the same after deleting a large range as after a small one", async () => {
    const results: (readonly OpResult[])[] = [];
    for (const count of [3, 1_500]) {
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
      const [deleted, ...others] = result.results;
      expect(deleted).to.deep.equal({ kind: "delete", deleted: count, previous: [] });
      const { revision } = result;
      // The two rounds run at different revisions, so each revision is replaced by its distance from the latest.
      results.push(
        others.map((other) =>
          other.kind !== "get"
            ? other
            : {
                ...other,
                entries: other.entries.map((entry) => ({
                  ...entry,
                  key: Buffer.from(entry.key),
                  createRevision: revision - entry.createRevision,
                  modRevision: revision - entry.modRevision,
                })),
              },
        ),
      );
      const left = await log.store.range({ range: { start: bytes(""), end: null } });
      expect(left.entries.map(({ key }) => Buffer.from(key).toString())).to.deep.equal(["a", name(1), "kk"]);
      await log.apply(delRange("", null));
    }
    expect(results[1]).to.deep.equal(results[0]);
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
      expect(await log.apply(txn([], [...deletes.toSpliced(at, 1), attached]))).to.include({
        code: "TOO_LARGE",
      });
      expect(await log.apply(txn([], [...deletes, attached]))).to.include({ kind: "txn" });
      await log.apply(del("new"));
    }
  });
});
