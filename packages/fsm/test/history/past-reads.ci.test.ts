// `PastReads` answers queries about the past: the history of a range, the revision at a time, and an undo's dry run.
import { failure, standIn } from "@raftkv/kit";
import { PLAIN_PUT } from "@raftkv/protocol";
import type { HistoryQuery, KeyRange, UndoQuery } from "@raftkv/protocol";
import { CompactedError, FutureRevisionError } from "@raftkv/store";
import type { Version } from "@raftkv/store";
import { expect } from "chai";
import { PastReads } from "../../dist/history/past-reads.js";
import { MachineState } from "../../dist/state/machine-state.js";
import { addUser, change, range } from "../auth/support.js";
import type { TestLog } from "../support/log.js";
import { bytes, del, put, putWith } from "../support/machine.js";
import { numberedKeys, openLog, putAll, textOf, write } from "../support/open-log.js";

const ALL_KEYS = range("", null);
/** With an origin of 0, a change's date is its log time. */
const VIEWER = { user: 0, originMs: 0 };
const BY_ANN = { client: "10.0.0.1 ann" };
const BY_BOB = { client: "10.0.0.2 bob" };
const UNDELETE = { range: ALL_KEYS, revision: 0, fromRevision: 0, toRevision: 0, by: null };
/** Without a revision, a query with these runs is a revert. It takes back puts as well as deletions. */
const REVERT = { runs: { keepsUndos: false } };

const putFor = (key: string, ttlMs: number) => ({ ...put(key, "1"), extra: { ...PLAIN_PUT, ttlMs } });
const undoOf = (key: string, revision: number) =>
  ({ kind: "undo", changes: [{ key: bytes(key), revision }], isPartial: false }) as const;

/** Returns the key of each listed revision, newest first. */
async function history(log: TestLog, filter: Partial<HistoryQuery["filter"]>) {
  const query = { range: ALL_KEYS, fromRevision: 1, toRevision: 0, limit: 100, isDeleted: false };
  const page = await log.machine.past.history(
    { ...query, filter: { by: null, isFolded: false, ...filter } },
    VIEWER,
  );
  return { keys: page.revisions.flatMap(({ keys }) => keys.map(textOf)), hasFolded: page.hasFolded ?? false };
}

/** By default, checks the undelete of all keys. */
function checkUndo(log: TestLog, query: Partial<UndoQuery>, user = 0) {
  return log.machine.past.checkUndo({ ...UNDELETE, ...query }, { ...VIEWER, user });
}

/** Returns the verdict for each key that the query selects. */
async function verdicts(log: TestLog, query: Partial<UndoQuery>, user = 0) {
  const { changes } = await checkUndo(log, query, user);
  return Object.fromEntries(changes.map(({ key, verdict }) => [textOf(key), verdict]));
}

describe("PastReads", () => {
  describe("history", () => {
    it("lists one author's changes, or all changes including the cluster's own", async () => {
      const log = await openLog();
      await log.apply(put("a", "1"), BY_ANN);
      await log.apply(putFor("b", 100), BY_BOB);
      await log.apply({ kind: "expire", keys: [bytes("b")] }, { stampMs: 100 });
      expect((await history(log, { by: "ann" })).keys).to.deep.equal(["a"]);
      expect((await history(log, { by: null })).keys).to.deep.equal(["b", "b", "a"]);
    });

    it("hides the keys of queues and locks only when it is folded", async () => {
      const log = await openLog();
      const lease = await log.grantLease();
      const [lockKey, queueKey] = [`lock/${lease.toString(16)}`, "queues/mail/ordered/ann/1"];
      await log.apply(putWith(lockKey, "", { lease }));
      await log.apply(put(queueKey, ""));
      await log.apply(put("plain", ""));
      expect(await history(log, { isFolded: true })).to.deep.equal({ keys: ["plain"], hasFolded: true });
      expect(await history(log, { isFolded: false })).to.deep.equal({
        keys: ["plain", queueKey, lockKey],
        hasFolded: false,
      });
    });
  });

  it("tells the owner of the files a change's time and author, and neither for an unknown key", async () => {
    const log = await openLog();
    const revision = await write(log, put("a", "1"), { ...BY_ANN, stampMs: 100 });
    const meaningOf = (key: string) => log.machine.past.meaningForOwner(bytes(key), revision, 0);
    expect(await meaningOf("a")).to.nested.include({ timeMs: 100, "author.client": "ann" });
    expect(await meaningOf("unknown")).to.include({ timeMs: null, author: null });
  });

  describe("timestampOf", () => {
    async function setUp() {
      const log = await openLog();
      const at100 = await write(log, put("a", "1"), { stampMs: 100 });
      const at200 = await write(log, put("a", "2"), { stampMs: 200 });
      const at300 = await write(log, put("a", "3"), { stampMs: 300 });
      const timestampOf = (timeMs: number) => log.machine.past.timestampOf(timeMs, VIEWER);
      return { log, timestampOf, at100, at200, at300 };
    }

    it("finds the last revision up to a time, and the time of the next change", async () => {
      const { timestampOf, at100, at200, at300 } = await setUp();
      expect(await timestampOf(100)).to.deep.equal({ revision: at100, isTooEarly: false, nextMs: 200 });
      expect(await timestampOf(299)).to.deep.equal({ revision: at200, isTooEarly: false, nextMs: 300 });
      expect(await timestampOf(300)).to.deep.equal({ revision: at300, isTooEarly: false, nextMs: null });
    });

    it("answers a time that is too early with the revision before the first dated change", async () => {
      const { timestampOf, at100 } = await setUp();
      expect(await timestampOf(99)).to.deep.equal({ revision: at100 - 1, isTooEarly: true, nextMs: 100 });
    });

    it("passes over revisions that changed no key", async () => {
      const { log, timestampOf, at300 } = await setUp();
      await log.apply({ kind: "revisionRaise", revision: at300 + 100, compact: false });
      expect(await timestampOf(400)).to.deep.equal({ revision: at300, isTooEarly: false, nextMs: null });
    });
  });

  describe("checkUndo", () => {
    it("fails for a span that ends in the future", async () => {
      const log = await openLog();
      const toRevision = log.store.revision + 1;
      expect(await failure(checkUndo(log, { toRevision }))).to.be.instanceOf(FutureRevisionError);
    });

    it("fails for the revision at the compaction floor, since the version before it is gone", async () => {
      const log = await openLog();
      const floor = await write(log, put("a", "1"));
      await log.apply(put("a", "2"));
      await log.apply({ kind: "compact", revision: floor });
      expect(await failure(checkUndo(log, { revision: floor }))).to.be.instanceOf(CompactedError);
      expect(await verdicts(log, { revision: floor + 1 })).to.deep.equal({ a: "restore" });
    });

    it("selects for an undelete only the keys that were deleted within the span", async () => {
      const log = await openLog();
      await putAll(log, ["early", "kept", "late"]);
      await log.apply(del("early"));
      const fromRevision = await write(log, del("late"));
      await log.apply(put("early", "again"));
      expect(await verdicts(log, {})).to.deep.equal({ early: "changed", late: "restore" });
      expect(await verdicts(log, { fromRevision })).to.deep.equal({ late: "restore" });
    });

    it("F17: reverts no key that was changed again after the span", async () => {
      const log = await openLog();
      const toRevision = await putAll(log, ["a", "b"]);
      await log.apply(put("a", "2"));
      expect(await verdicts(log, { ...REVERT, toRevision })).to.deep.equal({ a: "changed", b: "restore" });
    });

    it("F17: looks past a later change that was undone, but only for a query with runs", async () => {
      const log = await openLog();
      const revision = await write(log, put("a", "1"));
      await log.apply(undoOf("a", await write(log, put("a", "2"))));
      expect(await verdicts(log, { revision })).to.deep.equal({ a: "changed" });
      expect(await verdicts(log, { revision, ...REVERT })).to.deep.equal({ a: "restore" });
    });

    it("F17: reverts an author's writes, undos or both", async () => {
      const log = await openLog();
      await log.apply(undoOf("undone", await write(log, put("undone", "1"), BY_BOB)), BY_ANN);
      await log.apply(put("written", "1"), BY_ANN);
      await log.apply(put("foreign", "1"), BY_BOB);
      const selected = async (query: Partial<UndoQuery>) => Object.keys(await verdicts(log, query));
      expect(await selected({ by: "ann", ...REVERT })).to.deep.equal(["undone", "written"]);
      expect(await selected({ by: "ann", runs: { keepsUndos: true } })).to.deep.equal(["written"]);
      expect(await selected({ by: "undo:ann", ...REVERT })).to.deep.equal(["undone"]);
      expect(await selected({ by: "undo:ann" }), "an undelete takes the name literally").to.deep.equal([]);
    });

    it("A10: denies a user who may only read exactly those keys that the undo would write", async () => {
      const log = await openLog();
      await putAll(log, ["plain"], "old");
      await putAll(log, ["same"], "new");
      await log.apply(putFor("timed", 100));
      const revision = await putAll(log, ["plain", "same", "timed"], "new");
      await log.apply({ kind: "clock" }, { stampMs: 100 });
      await addUser(log, "root");
      const reader = await addUser(log, "reader");
      const permission = { access: "read", range: ALL_KEYS } as const;
      await change(log, { kind: "roleAllow", name: "reader", permission });
      await change(log, { kind: "enable" });

      const ofUndo = await verdicts(log, { revision }, reader);
      expect(ofUndo).to.deep.equal({ plain: "denied", same: "done", timed: "expired" });
      // A revert deletes a key whose earlier version has expired.
      const ofRevert = await verdicts(log, { fromRevision: revision, ...REVERT }, reader);
      expect(ofRevert).to.deep.equal({ plain: "denied", same: "done", timed: "denied" });
    });
  });

  it("ends a page within a key that has many changes, and finds the same over all pages (C5) @long", async () => {
    const log = await openLog();
    await log.apply(put("busy", "ann's"), BY_ANN);
    const deletion = await write(log, del("busy"), BY_ANN);
    for (let count = 0; count < 25_000; count += 1) {
      await log.apply(put("busy", ""), BY_BOB);
      await log.apply(del("busy"), BY_BOB);
    }
    const last = await write(log, put("busy", "ann's again"), BY_ANN);
    const span = { fromRevision: deletion, toRevision: last };

    /** Follows `next`, and returns the revisions that each page has found. */
    async function pages(
      read: (range: KeyRange) => Promise<[Uint8Array | null, readonly { revision: number }[]]>,
    ) {
      const found = [];
      for (let start: Uint8Array | null = ALL_KEYS.start; start !== null;) {
        const [next, items] = await read({ start, end: null });
        found.push(items.map(({ revision }) => revision));
        start = next;
      }
      return found;
    }
    const checking = (query: Partial<UndoQuery>) =>
      pages(async (part) => {
        const { changes, next } = await checkUndo(log, { ...span, by: "ann", ...query, range: part });
        return [next, changes];
      });
    expect(await checking(REVERT)).to.deep.equal([[], [], [last, deletion]]);
    expect(await checking({ ...REVERT, by: "bob" })).to.deep.equal([[], [], [deletion + 1]]);
    expect(await checking({})).to.deep.equal([[], [], [deletion]]);
    const listed = await pages(async (part) => {
      const query = {
        ...span,
        range: part,
        limit: 9,
        isDeleted: false,
        filter: { by: "ann", isFolded: false },
      };
      const { next, revisions } = await log.machine.past.history(query, VIEWER);
      return [next, revisions];
    });
    expect(listed).to.deep.equal([[], [], [last, deletion]]);
  });

  describe("a page of checkUndo (C7)", () => {
    const DELETED_AT = 2;

    /** Returns the number of keys that the first page covers. Each key was put at revision 1, and then deleted. */
    async function keysInFirstPage(keys: string[], { valueBytes = 0, by = null as string | null } = {}) {
      const value = new Uint8Array(valueBytes);
      const deletionOf = (key: string) => ({ key, modRevision: DELETED_AT, version: 0, lease: 0 });
      const putOf = (key: string) => ({ key, modRevision: 1, version: 1, lease: 0 });
      const past = {
        revision: DELETED_AT,
        floor: 0,
        latestIn: async () => ({ versions: keys.map(deletionOf), next: null }),
        lastChange: (key: Uint8Array) => deletionOf(textOf(key)),
        back: ({ key }: Version, revision: number) => (revision < DELETED_AT ? putOf(key) : deletionOf(key)),
        keyOf: ({ key }: Version) => bytes(key),
        valueOf: () => value,
        stampOf: () => null,
        demand() {},
        pause() {},
      };
      const store = { readPast: (read: (past: object) => unknown) => read(past) };
      const reads = new PastReads(standIn(store), new MachineState(1, () => null));
      const { next } = await reads.checkUndo({ ...UNDELETE, fromRevision: DELETED_AT, by }, VIEWER);
      return next === null ? keys.length : keys.indexOf(textOf(next));
    }

    it("ends at 2,000 changes", async () => {
      expect(await keysInFirstPage(numberedKeys(2_001))).to.equal(2_000);
    });

    it("ends after 20,000 steps, even if they have found nothing", async () => {
      // One step finds somebody else's deletion, and a second one looks for an earlier deletion.
      expect(await keysInFirstPage(numberedKeys(10_001), { by: "ann" })).to.equal(20_000 / 2);
    });

    it("ends at 512 KiB of keys", async () => {
      const keysOfOneKiB = numberedKeys(513).map((key) => key.padEnd(1024, "x"));
      expect(await keysInFirstPage(keysOfOneKiB)).to.equal(512);
    });

    it("ends at 16 MiB of values", async () => {
      expect(await keysInFirstPage(numberedKeys(17), { valueBytes: 1024 * 1024 })).to.equal(16);
    });
  });
});
