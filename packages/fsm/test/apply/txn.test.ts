import { expect } from "chai";
import { decideTxn } from "../../dist/apply/txn.js";
import { MachineState } from "../../dist/state/machine-state.js";
import { bytes, get, put, txn } from "../support/machine.js";

// `decideTxn` executes a transaction whose ranges have been loaded already. The tests fake the store and the loading.

const LEASE = 7;
/** The keys a, b and c have the one-byte values 3, 1 and 2, and were written in that order. Only a has a lease. */
const STORED = Object.entries({ a: "3", b: "1", c: "2" }).map(([key, value], at) => ({
  key: bytes(key),
  value: bytes(value),
  createRevision: at + 1,
  modRevision: at + 1,
  version: 1,
  lease: key === "a" ? LEASE : 0,
}));
// In an answer, an entry counts as its key and value plus a fixed overhead.
const ENTRY_BYTES = 2 + 32;
const find = (key: Uint8Array) => STORED.find((entry) => Buffer.compare(entry.key, key) === 0) ?? null;

/** Runs a transaction of one operation. A range always has all the stored keys. */
function run(op: object, settings: object = {}) {
  const defaults = new MachineState(1, () => null);
  const state = {
    ownsAllKeys: true,
    streams: defaults.streams,
    settings: { ...defaults.settings, ...settings },
    leases: { has: () => true, keysOf: () => 1 },
  };
  const batch = { revision: 3, get: find, peek: find, put() {} };
  const transaction = txn([], [op as never]);
  const entries = { length: STORED.length, keys: () => STORED.map(({ key }) => key) };
  const loaded = {
    branches: new Map([[transaction, true]]), // its compares hold
    ranges: new Map(),
    keys: new Map([[op, { entries }]]),
  };
  const decision = decideTxn(transaction, { batch, state } as never, loaded as never);
  // `changes` is an iterator that does the transaction's work in steps. It must be exhausted before `conclude`.
  while (decision.changes?.next().done === false);
  return decision.conclude();
}

/** Returns the keys that a get finds, joined, whether there are `more`, and their total `count` if it is known. */
function answerTo(op: object) {
  const result = run(op);
  const answer = result.kind === "txn" ? result.results[0] : undefined;
  if (answer?.kind !== "get") throw new Error(`no answer to a get: ${JSON.stringify(result)}`);
  const keys = Buffer.concat(answer.entries.map(({ key }) => key)).toString();
  return { keys, more: answer.more, count: answer.count };
}

describe("decideTxn", () => {
  const GET_ALL = { ...get("a"), range: { start: bytes("a"), end: null } };
  const sortedBy = (sortBy: string, { countAll = false } = {}) => ({ extra: { sortBy, countAll } });

  it("filters, sorts, limits and counts the keys of a range", () => {
    const cases = [
      { options: { limit: 3 }, keys: "abc", more: false, count: 3 },
      { options: { limit: 2, order: "descending" }, keys: "cb", more: true, count: null },
      { options: { countOnly: true, minModRevision: 2 }, keys: "", more: false, count: 2 },
      { options: sortedBy("value"), keys: "bca", more: false, count: 3 },
      { options: sortedBy("key"), keys: "abc", more: false, count: 3 },
      // A sort by value reads all keys, so it knows their count despite the limit.
      { options: { ...sortedBy("value"), limit: 2 }, keys: "bc", more: true, count: 3 },
      { options: { ...sortedBy("key"), limit: 2 }, keys: "ab", more: true, count: null },
      // `countAll` counts the keys that the filter rejects as well.
      {
        options: { ...sortedBy("key", { countAll: true }), limit: 1, minModRevision: 2 },
        keys: "b",
        more: true,
        count: 3,
      },
      {
        options: { ...sortedBy("value"), countOnly: true, maxModRevision: 2 },
        keys: "",
        more: false,
        count: 2,
      },
    ];
    for (const { options, ...expected } of cases)
      expect(answerTo({ ...GET_ALL, ...options }), JSON.stringify(options)).to.deep.equal(expected);
  });

  function expectToNeed(op: object, setting: string, needed: number): void {
    expect(run(op, { [setting]: needed })).to.include({ kind: "txn" });
    expect(run(op, { [setting]: needed - 1 })).to.include({ kind: "refused", code: "TOO_LARGE" });
  }

  it("lets the size of the answer reach its limit, but not exceed it", () => {
    expectToNeed(GET_ALL, "answerBytesMax", 3 * ENTRY_BYTES);
  });

  it("lets the size of the values to sort reach its limit, but not exceed it", () => {
    expectToNeed({ ...GET_ALL, ...sortedBy("value"), countOnly: true }, "answerBytesMax", 3);
  });

  it("lets the number of scanned keys reach its limit, but not exceed it", () => {
    expectToNeed(GET_ALL, "rangeDeleteKeysMax", 3);
  });

  it("lets the number of a lease's keys reach its limit, but not exceed it", () => {
    expectToNeed({ ...put("b", "v"), lease: LEASE }, "leaseKeysMax", 2);
  });

  it("rewrites a key of a lease that is over its limit", () => {
    expect(run({ ...put("a", "v"), lease: LEASE }, { leaseKeysMax: 0 })).to.include({ kind: "txn" });
  });
});
