import { expect } from "chai";
import { decideTxn } from "../../dist/apply/txn.js";
import { MachineState } from "../../dist/state/machine-state.js";
import { bytes, get, put, txn } from "../support/machine.js";

// `decideTxn` executes a transaction that reads ranges. For a get, `run` returns the keys found, whether there are
// `more`, and their total `count` if it is known. Otherwise it returns "done" or the code of the refusal.

/** The keys a, b and c have the one-byte values 3, 1 and 2, and were written in that order. */
const STORED = Object.entries({ a: "3", b: "1", c: "2" }).map(([key, value], at) => ({
  key: bytes(key),
  value: bytes(value),
  createRevision: at + 1,
  modRevision: at + 1,
  version: 1,
  lease: key === "a" ? 7 : 0,
}));
// In an answer, an entry counts as its key and value plus a fixed overhead.
const ENTRY_BYTES = 2 + 32;
const find = (key: Uint8Array) => STORED.find((entry) => Buffer.compare(entry.key, key) === 0) ?? null;

/** Runs one operation, whose range has all the stored keys. Lease 7 has one key. */
function run(op: object, settings: object = {}) {
  const fresh = new MachineState(1, () => null);
  const state = {
    ownsAllKeys: true,
    streams: fresh.streams,
    settings: { ...fresh.settings, ...settings },
    leases: { has: () => true, keysOf: () => 1 },
  };
  const made = txn([], [op as never]);
  const entries = { length: STORED.length, keys: () => STORED.map(({ key }) => key) };
  const loaded = { branches: new Map([[made, true]]), ranges: new Map(), keys: new Map([[op, { entries }]]) };
  const decision = decideTxn(
    made,
    { batch: { revision: 3, get: find, peek: find, put() {} }, state } as never,
    loaded as never,
  );
  // `changes` is an iterator that does the transaction's work in steps. It must be exhausted before `conclude`.
  while (decision.changes?.next().done === false);
  const result = decision.conclude();
  if (result.kind === "refused") return result.code;
  const first = result.kind === "txn" ? result.results[0] : undefined;
  return first?.kind === "get"
    ? {
        keys: Buffer.concat(first.entries.map(({ key }) => key)).toString(),
        more: first.more,
        count: first.count,
      }
    : "done";
}

describe("decideTxn", () => {
  const ALL = { ...get("a"), limit: 0, range: { start: bytes("a"), end: null } };
  const by = (sortBy: string, countAll = false) => ({ extra: { sortBy, countAll } });

  it("filters, sorts, limits and counts the keys of a range", () => {
    for (const [fields, keys, more, count] of [
      [{ limit: 3 }, "abc", false, 3],
      [{ limit: 2, order: "descending" }, "cb", true, null],
      [{ countOnly: true, minModRevision: 2 }, "", false, 2],
      [by("value"), "bca", false, 3],
      [by("key"), "abc", false, 3],
      [{ ...by("value"), limit: 2 }, "bc", true, 3],
      [{ ...by("key"), limit: 2 }, "ab", true, null],
      [{ ...by("key", true), limit: 1, minModRevision: 2 }, "b", true, 3],
      [{ ...by("value"), countOnly: true, maxModRevision: 2 }, "", false, 2],
    ] as const)
      expect(run({ ...ALL, ...fields }), JSON.stringify(fields)).to.deep.equal({ keys, more, count });
  });

  for (const [what, op, setting, needed] of [
    ["the size of the answer", ALL, "answerBytesMax", 3 * ENTRY_BYTES],
    ["the size of the values to sort", { ...ALL, ...by("value"), countOnly: true }, "answerBytesMax", 3],
    ["the number of scanned keys", ALL, "rangeDeleteKeysMax", 3],
    ["the number of a lease's keys", { ...put("b", "v"), lease: 7 }, "leaseKeysMax", 2],
  ] as const)
    it(`lets ${what} reach its limit, but not exceed it`, () => {
      expect(run(op, { [setting]: needed })).not.to.equal("TOO_LARGE");
      expect(run(op, { [setting]: needed - 1 })).to.equal("TOO_LARGE");
    });

  it("rewrites a key of a lease that is over its limit", () => {
    expect(run({ ...put("a", "v"), lease: 7 }, { leaseKeysMax: 0 })).to.equal("done");
  });
});
