import { expect } from "chai";
import { singleKey } from "@raftkv/base";
import type { CommandResult, Compare, Op, OpResult, Txn } from "@raftkv/fsm";
import { TxnView } from "../dist/apply/txn-view.js";
import { TestLog } from "./support/log.js";
import { bytes, del, delRange, entry, get, put, putWith, removeDirectories, txn } from "./support/machine.js";

type NumberCompare = Exclude<Compare, { target: "value" }>;

const compare = (
  key: string,
  target: NumberCompare["target"],
  relation: Compare["relation"],
  operand: number,
): Compare => ({ range: singleKey(bytes(key)), target, relation, operand });
const compareValue = (key: string, relation: Compare["relation"], operand: string): Compare => ({
  range: singleKey(bytes(key)),
  target: "value",
  relation,
  operand: bytes(operand),
});
/** Returns the compare for all keys in [start, end), in place of its own key. */
const over = (compared: Compare, start: string, end: string | null): Compare => ({
  ...compared,
  range: { start: bytes(start), end: end === null ? null : bytes(end) },
});
const text = (data: Uint8Array | undefined): string => Buffer.from(data ?? []).toString();

/** Formats a get's entries. "b=2 c3 m4 v2" has the key, value, createRevision, modRevision and version. */
function found(result: OpResult | undefined): string {
  if (result?.kind !== "get") throw new Error(`a get is expected, not ${result?.kind}`);
  const entries = result.entries.map(
    ({ key, value, createRevision, modRevision, version }) =>
      `${text(key)}=${text(value)} c${createRevision} m${modRevision} v${version}`,
  );
  return entries.join(", ");
}

function writesNothing({ then, else: otherwise }: Txn): boolean {
  return [...then, ...otherwise].every((op) => op.kind === "get" || (op.kind === "txn" && writesNothing(op)));
}

function resultsOf(result: CommandResult): readonly OpResult[] {
  if (result.kind !== "txn") throw new Error(`not carried out: ${JSON.stringify(result)}`);
  return result.results;
}

// Each transaction test starts at revision 5 with these three keys, shown as `found` formats them.
const A = "a=1 c2 m2 v1";
const B = "b=2 c3 m4 v2";
const C = "c=5 c5 m5 v1";

describe("A transaction, as in etcd", () => {
  let log: TestLog;

  /** Applies the transaction as an entry. If it is read-only, `machine.read` must give the same result. */
  const execute = async (made: Txn & { kind: "txn" }): Promise<CommandResult> => {
    const result = await log.apply(made);
    if (writesNothing(made)) expect(await log.machine.read(made)).to.deep.equal(result);
    return result;
  };
  const succeeds = async (...compares: Compare[]): Promise<boolean> => {
    const result = await execute(txn(compares, []));
    return result.kind === "txn" && result.succeeded;
  };

  beforeEach(async () => {
    log = await TestLog.open();
    // "a" is put at revision 2, "b" at 3 and 4, and "c" at 5. "d" does not exist.
    await log.apply(put("a", "1"));
    await log.apply(put("b", "1"));
    await log.apply(put("b", "2"));
    await log.apply(put("c", "5"));
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("succeeds if it has no compares, and uses no revision if it changes nothing", async () => {
    expect(await execute(txn([], [], [put("no", "v")]))).to.deep.equal({
      kind: "txn",
      revision: 5,
      succeeded: true,
      results: [],
    });
    expect(await execute(txn([], [get("d"), del("d")]))).to.deep.equal({
      kind: "txn",
      revision: 5,
      succeeded: true,
      results: [
        { kind: "get", entries: [], more: false, count: 0 },
        { kind: "delete", deleted: 0, previous: [] },
      ],
    });
  });

  it("takes the branch that its compares choose, all of which must hold", async () => {
    const yes = compare("a", "version", "=", 1);
    const no = compare("a", "version", "=", 2);
    for (const [compares, succeeded] of [
      [[yes], true],
      [[yes, yes], true],
      [[no], false],
      [[yes, no], false],
      [[no, yes], false],
    ] as const) {
      const result = await execute(txn(compares, [put("took", "then")], [put("took", "else")]));
      expect(result).to.include({ kind: "txn", succeeded });
      expect(log.store.get(bytes("took"))?.value).to.deep.equal(bytes(succeeded ? "then" : "else"));
    }
  });

  it("compares version, create, mod and lease by every relation", async () => {
    const lease = await log.grantLease();
    await log.apply(putWith("leased", "v", { lease }));
    const facts = [
      ["b", "version", 2],
      ["b", "create", 3],
      ["b", "mod", 4],
      ["leased", "lease", lease],
      ["b", "lease", 0],
      ["d", "version", 0],
      ["d", "create", 0],
      ["d", "mod", 0],
      ["d", "lease", 0],
    ] as const;
    for (const [key, target, is] of facts) {
      for (const operand of [is, is + 1, ...(is > 0 ? [is - 1] : [])]) {
        expect(await succeeds(compare(key, target, "=", operand))).to.equal(is === operand);
        expect(await succeeds(compare(key, target, "!=", operand))).to.equal(is !== operand);
        expect(await succeeds(compare(key, target, "<", operand))).to.equal(is < operand);
        expect(await succeeds(compare(key, target, ">", operand))).to.equal(is > operand);
      }
    }
  });

  it("compares values as bytes, and fails any value compare on a missing key", async () => {
    for (const [relation, operand, holds] of [
      ["=", "2", true],
      ["=", "22", false],
      ["!=", "", true],
      ["<", "20", true],
      [">", "1\xff", true],
      ["<", "2", false],
    ] as const) {
      expect(await succeeds(compareValue("b", relation, operand)), relation + operand).to.equal(holds);
    }
    for (const relation of ["=", "!=", "<", ">"] as const) {
      expect(await succeeds(compareValue("d", relation, ""))).to.equal(false);
    }
  });

  it("requires a range compare to hold for every key, and treats an empty range as a missing key", async () => {
    expect(await succeeds(over(compare("", "mod", "<", 6), "a", null))).to.equal(true);
    expect(await succeeds(over(compare("", "mod", "<", 5), "a", null))).to.equal(false);
    expect(await succeeds(over(compare("", "mod", "<", 5), "a", "c"))).to.equal(true);
    expect(await succeeds(over(compareValue("", ">", "1"), "a", "c"))).to.equal(false);
    expect(await succeeds(over(compareValue("", ">", "1"), "b", null))).to.equal(true);
    expect(await succeeds(over(compare("", "version", "=", 0), "x", "z"))).to.equal(true);
    expect(await succeeds(over(compareValue("", "!=", "1"), "x", "z"))).to.equal(false);
    // A range that ends before it begins holds nothing.
    expect(await succeeds(over(compare("", "version", "=", 0), "c", "a"))).to.equal(true);
  });

  it("evaluates a range compare beyond the first page, up to rangeDeleteKeysMax keys", async () => {
    const puts = Array.from({ length: 1_000 }, (_, i) => put(`p${`${i}`.padStart(4, "0")}`, "v"));
    await execute(txn([], puts));
    const all = over(compare("", "version", "=", 1), "p", "q");
    expect(await succeeds(all)).to.equal(true);
    await log.apply(put("p1000", "v"));
    expect(await succeeds(all)).to.equal(true);
    await log.apply(put("p1000", "v"));
    expect(await succeeds(all)).to.equal(false);
    await log.apply({ kind: "settingsChange", settings: { rangeDeleteKeysMax: 999 } });
    expect(await execute(txn([all], []))).to.deep.equal({
      kind: "refused",
      code: "TOO_LARGE",
      facts: { rangeDeleteKeysMax: 999 },
    });
    // The compares of a transaction count together (C7).
    await log.apply({ kind: "settingsChange", settings: { rangeDeleteKeysMax: 1_500 } });
    const there = over(compare("", "version", ">", 0), "p", "q");
    expect(await succeeds(there)).to.equal(true);
    expect(await execute(txn([there, there], []))).to.include({ kind: "refused", code: "TOO_LARGE" });
  });

  it("reads its own earlier writes, but not its later ones", async () => {
    const readAll = get("a", "z");
    const newB = "b=3 c3 m6 v3";
    const steps: { op: Op; finds?: string; deletes?: number }[] = [
      { op: readAll, finds: `${A}, ${B}, ${C}` },
      { op: put("b", "3") },
      { op: readAll, finds: `${A}, ${newB}, ${C}` },
      { op: del("a") },
      { op: put("bb", "1") },
      { op: get("b"), finds: newB },
      { op: readAll, finds: `${newB}, bb=1 c6 m6 v1, ${C}` },
      { op: delRange("b", "bc"), deletes: 2 },
      { op: readAll, finds: C },
    ];
    const ops = steps.map(({ op }) => op);
    const results = resultsOf(await execute(txn([], ops)));
    for (const [at, { finds, deletes }] of steps.entries()) {
      if (finds !== undefined) expect(found(results[at]), `operation ${at}`).to.equal(finds);
      if (deletes !== undefined) expect(results[at]).to.include({ kind: "delete", deleted: deletes });
    }
  });

  it("sees its own write in a range, at any position among its writes to other keys", async () => {
    for (const at of [0, 1, 2]) {
      const writes = [put("x", "v"), put("y", "v")].toSpliced(at, 0, put("m", `${at}`));
      const results = resultsOf(await execute(txn([], [...writes, get("m", "n")])));
      // The first round creates "m" at revision 6, and each later round changes it once more.
      expect(found(results.at(-1))).to.equal(`m=${at} c6 m${6 + at} v${1 + at}`);
    }
  });

  it("gives all its writes one revision", async () => {
    const changes: string[] = [];
    log.store.onChanges = (list) => {
      for (const { revision, sub, key } of list) changes.push(`${revision}.${sub} ${text(key)}`);
    };
    const result = await execute(txn([], [put("x", "1"), txn([], [put("y", "1")]), delRange("a", "c")]));
    expect(result).to.include({ revision: 6 });
    expect(changes).to.deep.equal(["6.0 x", "6.1 y", "6.2 a", "6.3 b"]);
  });

  it("evaluates nested compares against the state before the outermost transaction", async () => {
    const nested = txn([compare("n", "version", "=", 0)], [get("n")], [put("wrong", "v")]);
    const result = await execute(txn([], [put("n", "1"), nested]));
    const [, inner] = resultsOf(result);
    expect(inner).to.include({ kind: "txn", succeeded: true });
    expect(inner?.kind === "txn" && found(inner.results[0])).to.equal("n=1 c6 m6 v1");
    expect(log.store.get(bytes("wrong"))).to.equal(null);
    // A range compare takes another path: it is evaluated while the transaction's data is loaded.
    const ranged = txn([over(compare("", "version", "=", 0), "m", "n\x00")], [], [put("wrong", "v")]);
    expect(resultsOf(await execute(txn([], [del("n"), ranged])))[1]).to.include({ succeeded: false });
  });

  it("does not run the nested transactions of the branch that is not taken", async () => {
    const result = await execute(
      txn(
        [compare("a", "version", "=", 9)],
        [txn([], [put("t", "v")])],
        [txn([], [], [put("e", "v")]), get("a", "b")],
      ),
    );
    expect(resultsOf(result)[0]).to.deep.equal({ kind: "txn", succeeded: true, results: [] });
    expect(log.store.get(bytes("t"))).to.equal(null);
    expect(log.store.get(bytes("e"))).to.equal(null);
    expect(log.store.revision).to.equal(5);
  });

  it("honours a get's limit, order, keysOnly, countOnly and bounds, also after a write", async () => {
    // A get that stops at its limit has `more`, and no `count`.
    const gets = [
      { op: get("a", "z", { limit: 2 }), finds: `${A}, ${B}`, more: true, count: null },
      { op: get("a", "z", { limit: 3 }), finds: `${A}, ${B}, ${C}`, count: 3 },
      { op: get("a", "z", { limit: 1, order: "descending" }), finds: C, more: true, count: null },
      { op: get("a", "z", { keysOnly: true, limit: 1 }), finds: "a= c2 m2 v1", more: true, count: null },
      { op: get("a", "z", { countOnly: true, limit: 1 }), finds: "", count: 3 },
      { op: get("a", "z", { minModRevision: 4 }), finds: `${B}, ${C}`, count: 2 },
      { op: get("a", "z", { maxModRevision: 4 }), finds: `${A}, ${B}`, count: 2 },
      { op: get("a", "z", { minCreateRevision: 3, maxCreateRevision: 3 }), finds: B, count: 1 },
      { op: get("b", null, { minModRevision: 5 }), finds: "", count: 0 },
      { op: get("b", null, { keysOnly: true }), finds: "b= c3 m4 v2", count: 1 },
      { op: get("z", "a"), finds: "", count: 0 },
    ];
    for (const { op, finds, more = false, count } of gets) {
      // On its own, the get is answered by the store. After a write into its range, it is merged with that write.
      const [alone] = resultsOf(await execute(txn([], [op])));
      const [, afterWrite] = resultsOf(await execute(txn([], [del("y"), op])));
      for (const result of [alone, afterWrite]) {
        expect(found(result)).to.equal(finds);
        expect(result).to.include({ more, count });
      }
    }
  });

  it("returns the previous values of puts and deletes with wantPrevious", async () => {
    const overwrite = putWith("a", "2", { wantPrevious: true });
    const create = putWith("new", "2", { wantPrevious: true });
    const results = resultsOf(await execute(txn([], [overwrite, create, delRange("b", "d", true)])));
    const [first, second, third] = results;
    expect(first?.kind === "put" && text(first.previous?.value)).to.equal("1");
    expect(second).to.deep.equal({ kind: "put", previous: null });
    expect(third?.kind === "delete" && third.previous.map(({ value }) => text(value))).to.deep.equal([
      "2",
      "5",
    ]);
  });

  /** Makes the range reads of read-only transactions wait. Returns the function that lets them go on. */
  function pauseRangeReads(): () => void {
    let resume = (): void => undefined;
    const resumed = new Promise<void>((resolve) => (resume = resolve));
    const hold = log.store.hold.bind(log.store);
    log.store.hold = (revision) => {
      const held = hold(revision);
      const range: typeof held.range = async (query) => {
        await resumed;
        return held.range(query);
      };
      return { ...held, range };
    };
    return resume;
  }

  it("needs no entry if it is read-only, and reads one revision despite concurrent writes", async () => {
    const { index } = log.store.applied;
    const resume = pauseRangeReads();
    const compares = [compareValue("a", "=", "1"), over(compare("", "version", ">", 0), "a", "c")];
    const readingKeys = log.machine.read(txn(compares, [get("a"), get("b")]));
    const readingRange = log.machine.read(txn(compares, [get("a", "z"), get("b")]));
    expect(log.store.applied.index).to.equal(index);

    await log.apply(put("a", "2"));
    await log.apply(delRange("b", "z"));
    await log.apply({ kind: "compact", revision: 7 });
    resume();

    const [keys, range] = await Promise.all([readingKeys, readingRange]);
    expect(keys).to.include({ revision: 5, succeeded: true });
    expect(range).to.include({ revision: 5, succeeded: true });
    expect(keys.kind === "txn" && keys.results.map(found)).to.deep.equal([A, B]);
    expect(range.kind === "txn" && range.results.map(found)).to.deep.equal([`${A}, ${B}, ${C}`, B]);
  });

  it("writes nothing if one of its operations is refused", async () => {
    const { hash } = await log.store.hash();
    await log.apply({ kind: "settingsChange", settings: { rangeDeleteKeysMax: 2, answerBytesMax: 100 } });
    const noLease = { code: "LEASE_NOT_FOUND", facts: { lease: 77 } };
    const tooManyKeys = { code: "TOO_LARGE", facts: { rangeDeleteKeysMax: 2 } };
    // An entry counts as 34 bytes, so an answer may have two entries, but not three.
    const tooManyBytes = { code: "TOO_LARGE", facts: { answerBytesMax: 100 } };
    const cases = [
      { ops: [putWith("z", "v", { lease: 77 })], refusal: noLease },
      { ops: [txn([], [putWith("z", "v", { lease: 77 })])], refusal: noLease },
      { ops: [delRange("a", "z")], refusal: tooManyKeys },
      { ops: [del("a"), get("a", "z", { keysOnly: true })], refusal: tooManyKeys },
      { ops: [get("a", "z")], refusal: tooManyBytes },
      { ops: [get("a"), get("b"), get("c")], refusal: tooManyBytes },
      { ops: [delRange("a", "c", true), get("c")], refusal: tooManyBytes },
      // The limits apply to all operations together, even if each is within them.
      { ops: [delRange("a", "c"), txn([], [delRange("a", "b")])], refusal: tooManyKeys },
      { ops: [delRange("a", "c"), get("b", "d", { keysOnly: true })], refusal: tooManyKeys },
      { ops: [get("a", "c"), get("a", "c")], refusal: tooManyBytes },
    ];
    for (const { ops, refusal } of cases) {
      const result = await execute(txn([], [put("~1", "v"), ...ops, put("~2", "v")]));
      expect(result).to.deep.equal({ kind: "refused", ...refusal });
    }
    const appliedIndex = 4 + 1 + cases.length; // the first puts, the settings, and the refused transactions
    expect(await log.store.hash()).to.deep.equal({ revision: 5, appliedIndex, hash });
  });

  it("C7: may count exactly rangeDeleteKeysMax keys", async () => {
    await log.apply(txn([], [put("~1", "v"), put("~2", "v")]));
    for (const [rangeDeleteKeysMax, kind] of [
      [2, "txn"],
      [1, "refused"],
    ] as const) {
      await log.apply({ kind: "settingsChange", settings: { logFormat: 4, rangeDeleteKeysMax } });
      expect(await execute(txn([], [get("~1", "~3", { countOnly: true })]))).to.include({ kind });
    }
  });

  it("C7: is refused if it counts or skips too many keys, from log format 4 on", async () => {
    await log.apply({ kind: "settingsChange", settings: { rangeDeleteKeysMax: 5 } });
    // `count` counts three keys and `newer` skips three, so together they exceed the limit. `all` skips none.
    const count = get("a", "z", { countOnly: true });
    const newer = get("a", "z", { minModRevision: 1_000 });
    const all = get("a", "z");
    const tooMany = [count, newer];
    expect(await execute(txn([], tooMany))).to.include({ kind: "txn" });
    await log.apply({ kind: "settingsChange", settings: { logFormat: 4 } });
    for (const ops of [[count], [newer], [all, all, count]])
      expect(await execute(txn([], ops))).to.include({ kind: "txn" });
    const { hash } = await log.store.hash();
    expect(await execute(txn([], [put("~", "v"), ...tooMany]))).to.deep.equal({
      kind: "refused",
      code: "TOO_LARGE",
      facts: { rangeDeleteKeysMax: 5 },
    });
    expect((await log.store.hash()).hash).to.equal(hash);
  });

  it("C7: stops loading at the first operation that exceeds a limit, which bounds its memory", async () => {
    await log.apply({ kind: "settingsChange", settings: { rangeDeleteKeysMax: 3, answerBytesMax: 100 } });
    let reads = 0;
    const { store } = log;
    const [range, rangeForEntry] = [store.range.bind(store), store.rangeForEntry.bind(store)];
    store.range = (query) => {
      reads += 1;
      return range(query);
    };
    store.rangeForEntry = (query) => {
      reads += 1;
      return rangeForEntry(query);
    };
    // Each operation loads two keys, so its second occurrence exceeds a limit.
    for (const op of [delRange("a", "c", true), get("a", "c"), get("a", "c", { keysOnly: true })]) {
      reads = 0;
      const ops = Array.from({ length: 50 }, () => op);
      expect(await execute(txn([], [txn([], ops), ...ops]))).to.include({
        kind: "refused",
        code: "TOO_LARGE",
      });
      expect(reads).to.equal(2);
    }
  });

  it("C5: reads no values for a range delete or a keysOnly get", async () => {
    const { store } = log;
    const keysReadWithValue: string[] = [];
    const keysOnlyOfRanges: unknown[] = [];
    const [beginBatch, rangeForEntry] = [store.beginBatch.bind(store), store.rangeForEntry.bind(store)];
    store.beginBatch = () => {
      const batch = beginBatch();
      const read = batch.get.bind(batch);
      batch.get = (key) => {
        keysReadWithValue.push(text(key));
        return read(key);
      };
      return batch;
    };
    store.rangeForEntry = (query) => {
      keysOnlyOfRanges.push(query.keysOnly);
      return rangeForEntry(query);
    };
    const keysOf = get("a", "z", { keysOnly: true });
    expect(resultsOf(await execute(txn([], [del("a"), keysOf, delRange("a", "z")])))).to.have.length(3);
    expect(keysReadWithValue).to.deep.equal([]);
    expect(keysOnlyOfRanges).to.deep.equal([true, true]);
  });

  it("C5: TxnView.keys does not visit the keys that the transaction has deleted", () => {
    const view = new TxnView({ revision: 1, get: () => null, peek: () => null });
    for (let i = 0; i < 1_000; i++) view.delete(bytes(`key-${i}`));
    view.put(put("b", "v"));
    // The view reads `start` once for each key that it visits.
    let compared = 0;
    const range = {
      get start() {
        compared += 1;
        return bytes("a");
      },
      end: bytes("l"),
    };
    expect(view.keys(range, []).next().value).to.deep.equal([bytes("b")]);
    expect(compared).to.equal(1);
  });
});

describe("A delete of a range", () => {
  let log: TestLog;

  beforeEach(async () => {
    log = await TestLog.open();
    for (const key of ["a", "b", "b\x00", "c"]) await log.apply(put(key, key.repeat(40)));
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("deletes the keys in [start, end) at one revision", async () => {
    expect(await log.apply(delRange("b", "c"))).to.deep.equal({
      kind: "delete",
      revision: 6,
      deleted: 2,
      previous: [],
    });
    expect(await log.apply(delRange("b", "c"))).to.include({ revision: 6, deleted: 0 });
    expect(await log.apply(delRange("c", "a"))).to.include({ revision: 6, deleted: 0 });
    const all = await log.apply(delRange("", null, true));
    expect(all.kind === "delete" && all.previous.map(({ key }) => text(key))).to.deep.equal(["a", "c"]);
    expect(all).to.include({ revision: 7, deleted: 2 });
  });

  it("is refused and deletes nothing if it exceeds rangeDeleteKeysMax or answerBytesMax", async () => {
    await log.apply({ kind: "settingsChange", settings: { rangeDeleteKeysMax: 3, answerBytesMax: 90 } });
    const refused = { kind: "refused", code: "TOO_LARGE" };
    expect(await log.apply(delRange("a", null))).to.deep.equal({
      ...refused,
      facts: { rangeDeleteKeysMax: 3 },
    });
    expect(await log.apply(delRange("b", null, true))).to.deep.equal({
      ...refused,
      facts: { answerBytesMax: 90 },
    });
    expect(await log.apply(delRange("b", null))).to.include({ deleted: 3 });
  });

  it("sees the earlier entries of its batch, but not the later ones", async () => {
    const commands = [put("b1", "v"), delRange("b", "c"), put("b2", "v"), delRange("b1", "b3", true)];
    const results = await log.machine.apply(commands.map((command, i) => entry(5 + i, command)));
    expect(
      results.map((result) => (result?.kind === "delete" ? result.deleted : result?.kind)),
    ).to.deep.equal(["put", 3, "put", 1]);
  });
});

describe("A compaction", () => {
  it("S8: raises the floor, and is refused at or below it and above the revision", async () => {
    const log = await TestLog.open();
    for (let i = 0; i < 4; i++) await log.apply(put("k", `${i}`));
    expect(await log.apply({ kind: "compact", revision: 3 })).to.deep.equal({ kind: "compact", floor: 3 });
    for (const revision of [3, 2, 0]) {
      expect(await log.apply({ kind: "compact", revision })).to.deep.equal({
        kind: "refused",
        code: "COMPACTED",
        facts: { floor: 3 },
      });
    }
    expect(await log.apply({ kind: "compact", revision: 6 })).to.deep.equal({
      kind: "refused",
      code: "FUTURE_REVISION",
      facts: { revision: 5 },
    });
    expect(await log.apply({ kind: "compact", revision: 5 })).to.have.property("floor", 5);
    expect([log.store.compactionFloor, log.store.revision]).to.deep.equal([5, 5]);
    await log.close();
    await removeDirectories();
  });
});
