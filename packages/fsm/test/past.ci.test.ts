// From log format 8 on, each change has a stamp with its log time and author. Its date is that time plus the origin
// (wall-clock time minus log time) that a `calendar` entry records. An era is a run of revisions with one origin.

import { expect } from "chai";
import { singleKey } from "@raftkv/base";
import type { Command } from "@raftkv/fsm";
import { PLAIN_PUT, chunkKey, encodeRecords } from "@raftkv/protocol";
import type { RevisionSummary } from "@raftkv/protocol";
import { addUser, change, outcome, range } from "./auth/support.js";
import { TestLog } from "./support/log.js";
import type { Around } from "./support/log.js";
import { bytes, del, put, putWith, removeDirectories, txn } from "./support/machine.js";

const AUTHORS_MAX = 10_000;
const ERAS_MAX = 4_096;
const ORIGIN_MS = 1_800_000_000_000;
/** The reader dates a change by its own origin while none is recorded for it. */
const READER_ORIGIN_MS = 7;
const byClient = (name: string): Around => ({ client: `10.0.0.1 ${name}` });

describe("The state machine's history and undo", () => {
  let log: TestLog;
  const raiseLogFormat = (logFormat: number) =>
    log.apply({ kind: "settingsChange", settings: { logFormat } });
  const recordOrigin = (originMs: number) => log.apply({ kind: "calendar", originMs });
  /** Returns the revision after the command. */
  const write = async (command: Command, around: Around = {}): Promise<number> => {
    await log.apply(command, around);
    return log.store.revision;
  };
  const lastChangeOf = async (key: string, user = 0): Promise<RevisionSummary | undefined> => {
    const query = {
      range: singleKey(bytes(key)),
      fromRevision: 1,
      toRevision: 0,
      limit: 1,
      isDeleted: false,
    };
    return (await log.machine.past.history(query, { user, originMs: READER_ORIGIN_MS })).revisions[0];
  };
  const writerOf = async (key: string) => (await lastChangeOf(key))?.author?.client;
  /**
   * Undoes `revision` for these keys. Returns the keys' verdicts, or the code of the refusal. Without `isPartial`,
   * nothing is restored if any key has to be skipped.
   */
  const undo = async (
    revision: number,
    keys: readonly string[],
    options: Around & { isPartial?: boolean } = {},
  ) => {
    const { isPartial = false, ...around } = options;
    const changes = keys.map((key) => ({ key: bytes(key), revision }));
    const result = await log.apply({ kind: "undo", changes, isPartial }, around);
    return result.kind === "undo" ? result.verdicts.join() : outcome(result);
  };
  const valueOf = (key: string): string | null => {
    const found = log.store.get(bytes(key));
    return found && Buffer.from(found.value).toString();
  };

  beforeEach(async () => {
    log = await TestLog.open();
    await raiseLogFormat(7);
    await write(put("old", "0"));
    await raiseLogFormat(8);
    await recordOrigin(ORIGIN_MS);
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("S16, F16: stamps nothing before log format 8, and leaves the store's format alone until then", async () => {
    expect(await lastChangeOf("old")).to.include({ timeMs: null, author: null });
    const older = await TestLog.open();
    await older.apply({ kind: "settingsChange", settings: { logFormat: 7 } });
    await older.apply(put("a", "1"));
    const { isStamped } = older.store;
    const clientNumber = older.machine.past.clientOf("10.0.0.1 shop");
    await older.close();
    expect({ isStamped, clientNumber }).to.deep.equal({ isStamped: false, clientNumber: 0 });
    await write(put("a", "1"));
    expect(log.store.checkpointed?.isStamped).to.equal(true);
  });

  // `clientOf` returns a client's number, or its label if it has none. The numbers 1 to 3 stand for the cluster itself.
  it("F13: numbers only the clients that change a key", async () => {
    await write(del("missing"), byClient("idle"));
    await write(putWith("a", "1", { lease: 99 }), byClient("refused"));
    await write(put("a", "1"), byClient("shop"));
    const refs = ["idle", "refused", "shop"].map((name) => log.machine.past.clientOf(`10.0.0.1 ${name}`));
    expect(refs).to.deep.equal(["10.0.0.1 idle", "10.0.0.1 refused", 4]);
  });

  it("F13: forgets the client that wrote longest ago, and never gives its number to another", async () => {
    for (let at = 0; at < AUTHORS_MAX; at++) await write(put(`k${at}`, ""), byClient(`c${at}`));
    const numberOfC1 = log.machine.past.clientOf("10.0.0.1 c1");
    // The table is full. Once c0 has written again, the oldest clients are c1 and c2.
    await write(put("again", ""), byClient("c0"));
    await log.restart();
    expect(await writerOf("k1")).to.equal("c1");

    await write(put("new", ""), byClient("new")); // evicts c1
    // A member may have admitted this write while it still knew the number.
    await write(put("late", ""), { client: numberOfC1 });
    await log.restart();
    await write(put("back", ""), byClient("c1")); // evicts c2

    const remembered = { k0: "c0", k3: "c3", k9999: "c9999", new: "new", back: "c1" };
    for (const [key, client] of Object.entries(remembered)) expect(await writerOf(key), key).to.equal(client);
    for (const key of ["k1", "k2", "late"]) expect(await writerOf(key), key).to.equal(null);
  });

  it("F14: undo skips keys that were changed or deleted since, and can be repeated", async () => {
    await write(txn([], [put("a", "1"), put("b", "1"), put("c", "1")]));
    const revision = await write(txn([], [put("a", "2"), put("b", "2"), put("c", "2"), put("d", "2")]));
    await write(put("b", "3"));
    await write(del("c"));
    const keys = ["a", "b", "c", "d"];
    expect(await undo(revision, keys)).to.equal("restore,changed,changed,restore");
    expect(keys.map(valueOf)).to.deep.equal(["2", "3", null, "2"]);
    await undo(revision, keys, { isPartial: true });
    expect(keys.map(valueOf)).to.deep.equal(["1", "3", null, null]);
    expect(await undo(revision, keys, { isPartial: true })).to.equal("done,changed,changed,done");
  });

  it("F14: undo works just above the compaction floor, but not at the floor, even if uncollected", async () => {
    await write(txn([], [put("a", "1"), put("b", "1")]));
    const floor = await write(put("a", "2"));
    await write(del("b"));
    await write({ kind: "compact", revision: floor });
    expect([await undo(floor, ["a"]), await undo(floor + 1, ["b"])]).to.deep.equal(["compacted", "restore"]);
    expect(["a", "b"].map(valueOf)).to.deep.equal(["2", "1"]);
  });

  it("F15: undo restores an expiry time unchanged, unless it has passed, counting downtime", async () => {
    const expiring = (key: string, ttlMs: number) => ({ ...put(key, "1"), extra: { ...PLAIN_PUT, ttlMs } });
    await write(txn([], [expiring("a", 60_000), expiring("b", 5_000), expiring("c", 100)]));
    const due = log.store.get(bytes("a"))?.lease;
    const revision = await write(txn([], [del("a"), del("b"), del("c")]));
    expect(await undo(revision, ["c"], { stampMs: 100 })).to.equal("expired");
    await log.nextTerm();
    await recordOrigin(ORIGIN_MS + 10_000);
    expect(await undo(revision, ["a", "b"], { isPartial: true })).to.equal("restore,expired");
    expect(log.store.get(bytes("a"))?.lease).to.equal(due);
  });

  it("F17: undo of a run of changes restores a key that expired since, but not a deleted one", async () => {
    await raiseLogFormat(9);
    await write(txn([], [put("a", "1"), put("b", "1")]));
    const expiring = ["a", "b"].map((key) => ({ ...put(key, "2"), extra: { ...PLAIN_PUT, ttlMs: 100 } }));
    const revision = await write(txn([], expiring));
    await write(del("b"));
    await write({ kind: "expire", keys: [bytes("a")] }, { stampMs: 200 });
    expect(await undo(revision, ["a"])).to.equal("changed");
    // With `last`, an undo covers the run of changes from `revision` to `last`.
    const changes = ["a", "b"].map((key) => ({ key: bytes(key), revision, last: revision }));
    await write({ kind: "undo", changes, isPartial: true });
    expect(["a", "b"].map(valueOf)).to.deep.equal(["1", null]);
  });

  it("F15: undo skips a key with a lease in either version, and the keys of streams", async () => {
    const lease = await log.grantLease();
    await write(putWith("a", "1", { lease }));
    const revision = await write(txn([], [del("a"), putWith("b", "1", { lease })]));
    expect(await undo(revision, ["a", "b"])).to.equal("lease,lease");
    const records = encodeRecords([{ body: bytes("r"), headers: [] }]);
    const name = bytes("s");
    const appended = await write({
      kind: "append",
      name,
      records,
      matchSeq: null,
      fence: bytes(""),
      timestampMs: 1,
    });
    expect(await undo(appended, [Buffer.from(chunkKey(name, 0)).toString("latin1")])).to.equal("stream");
  });

  it("F16: dates a change just after downtime by the next agreed origin, and keeps older dates", async () => {
    await write(put("before", ""), { stampMs: 10 });
    await log.nextTerm();
    // A new leader's first entries carry no time.
    await write(put("after", ""), { stampMs: 0 });
    expect(await lastChangeOf("after")).to.include({
      timeMs: READER_ORIGIN_MS + 10,
      isTimeApproximate: true,
    });
    await log.restart();
    await recordOrigin(ORIGIN_MS + 5_000);
    expect(await lastChangeOf("after")).to.include({ timeMs: ORIGIN_MS + 5_010, isTimeApproximate: false });
    expect(await lastChangeOf("before")).to.include({ timeMs: ORIGIN_MS + 10, isTimeApproximate: false });
  });

  /** The origins are 10 s apart, except that era 100 is only 1 ms after era 99. */
  const originOf = (era: number): number => (era === 100 ? originOf(99) + 1 : ORIGIN_MS + 10_000 * era);
  /** Records the era's origin, and writes the era's key at log time 0. */
  const beginEra = async (era: number): Promise<void> => {
    await recordOrigin(originOf(era));
    await write(put(`k${era}`, ""));
  };
  const changeOfEra = (era: number) => lastChangeOf(`k${era}`);

  it("F16: merges the two most similar origins when it has too many", async () => {
    for (let era = 0; era < ERAS_MAX; era++) await beginEra(era);
    expect(await changeOfEra(100)).to.include({ timeMs: originOf(100) });
    await recordOrigin(ORIGIN_MS);
    await log.restart();
    await beginEra(ERAS_MAX);
    expect(await changeOfEra(100)).to.include({ timeMs: originOf(99) });
    for (const era of [0, 1, 99, 101, ERAS_MAX - 1, ERAS_MAX])
      expect(await changeOfEra(era), `era ${era}`).to.include({ timeMs: originOf(era) });
  });

  it("F16: marks a merged era as approximate if a part of it was, or if its times have moved", async () => {
    for (let era = 0; era < 100; era++) await beginEra(era);
    // Era 100 is approximate, because its key is written in a term that records no origin.
    await log.nextTerm();
    await write(put("k100", ""));
    await log.nextTerm();
    await recordOrigin(originOf(100));
    for (let era = 101; era < ERAS_MAX + 2; era++) await beginEra(era);
    await log.restart();
    // There were two eras too many. Era 100 has joined era 99, which is 1 ms away, and era 1 has joined era 0.
    for (const era of [1, 100])
      expect(await changeOfEra(era), `era ${era}`).to.include({ isTimeApproximate: true });
    for (const era of [2, 98, 101])
      expect(await changeOfEra(era), `era ${era}`).to.include({ isTimeApproximate: false });
  });

  it("C7: checkUndo stops when it is no longer wanted, and returns the unfinished key as next", async () => {
    await write(txn([], [put("a", "1"), put("b", "1"), put("c", "1")]));
    const fromRevision = await write(txn([], [del("a"), del("b"), del("c")]));
    // The search asks only when it steps back through a key's versions.
    await write(put("b", "2"));
    const page = async (start: string, { isWanted }: { isWanted: boolean }) => {
      const query = { range: range(start, "d"), revision: 0, fromRevision, toRevision: 0, by: null };
      const { changes, next } = await log.machine.past.checkUndo(
        query,
        { user: 0, originMs: 0 },
        () => isWanted,
      );
      return {
        keys: changes.map(({ key }) => Buffer.from(key).toString()),
        next: next && Buffer.from(next).toString(),
      };
    };
    expect(await page("a", { isWanted: false })).to.deep.equal({ keys: ["a"], next: "b" });
    expect(await page("b", { isWanted: true })).to.deep.equal({ keys: ["b", "c"], next: null });
  });

  describe("with authentication (A10)", () => {
    /** Ann may read and write "a", only read "b", only write "c", and not use "d". Root puts all four at `revision`. */
    async function setUp() {
      const root = await addUser(log, "root");
      const ann = await addUser(log, "ann");
      const permissions = [
        { access: "readwrite", range: range("a", "b") },
        { access: "read", range: range("b", "c") },
        { access: "write", range: range("c", "d") },
      ] as const;
      for (const permission of permissions) await change(log, { kind: "roleAllow", name: "ann", permission });
      await change(log, { kind: "enable" });
      const puts = ["a", "b", "c", "d"].map((key) => put(key, "1"));
      const revision = await write(txn([], puts), { user: root, ...byClient("admin") });
      return { root, ann, revision };
    }

    it("shows an author only to root and to that user, and keeps the name of a deleted user", async () => {
      const { root, ann } = await setUp();
      await write(put("a2", "1"), { user: ann, ...byClient("shop") });
      const own = { kind: "client", user: "ann", client: "shop", address: "10.0.0.1" };
      expect((await lastChangeOf("a", ann))?.author).to.deep.equal({
        kind: "hidden",
        user: null,
        client: null,
        address: null,
      });
      expect((await lastChangeOf("a2", ann))?.author).to.deep.equal(own);
      await change(log, { kind: "userDelete", name: "ann" });
      const namesake = await addUser(log, "ann");
      await log.restart();
      expect((await lastChangeOf("a2", root))?.author).to.deep.equal(own);
      expect((await lastChangeOf("a2", namesake))?.author?.kind).to.equal("hidden");
    });

    it("needs read and write permission on each key of an undo", async () => {
      const { ann, revision } = await setUp();
      for (const key of ["b", "c", "d"])
        expect(await undo(revision, ["a", key], { isPartial: true, user: ann }), key).to.equal(
          "PERMISSION_DENIED",
        );
      expect(await undo(revision, ["a"], { user: ann })).to.equal("restore");
    });

    it("omits unreadable keys from the check of a revision", async () => {
      const { ann, revision } = await setUp();
      const query = { range: range("", null), revision, fromRevision: 0, toRevision: 0, by: null };
      const { changes } = await log.machine.past.checkUndo(query, { user: ann, originMs: 0 });
      expect(changes.map(({ key, verdict }) => `${Buffer.from(key).toString()} ${verdict}`)).to.deep.equal([
        "a restore",
        "b denied",
      ]);
    });
  });
});
