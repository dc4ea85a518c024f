// From log format 8 on, each change has a stamp with its log time and author. Its date is that time plus the origin
// (wall-clock time minus log time) that a `calendar` entry records. An era is a run of revisions with one origin.

import { expect } from "chai";
import { rangeOfKey } from "@raftkv/fsm";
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
const from = (name: string): Around => ({ client: `10.0.0.1 ${name}` });

describe("The state machine's history and undo", () => {
  let log: TestLog;
  const raise = (logFormat: number) => log.apply({ kind: "settingsChange", settings: { logFormat } });
  const agree = (originMs: number) => log.apply({ kind: "calendar", originMs });
  /** Returns the revision after the command. */
  const write = async (command: Command, around: Around = {}): Promise<number> => {
    await log.apply(command, around);
    return log.store.revision;
  };
  /** Returns the history's summary of the key's last change. The reader's own, fallback origin is 7 ms. */
  const last = async (key: string, user = 0): Promise<RevisionSummary | undefined> => {
    const query = {
      range: rangeOfKey(bytes(key)),
      fromRevision: 1,
      toRevision: 0,
      limit: 1,
      isDeleted: false,
    };
    return (await log.machine.past.history(query, { user, originMs: 7 })).revisions[0];
  };
  const clientOf = async (key: string) => (await last(key))?.author?.client;
  /** Undoes `revision` for these keys. Returns the keys' verdicts, or the code of the refusal. */
  const undo = async (revision: number, keys: readonly string[], isPartial = false, around: Around = {}) => {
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
    await raise(7);
    await write(put("old", "0"));
    await raise(8);
    await agree(ORIGIN_MS);
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  it("S16, F16: stamps nothing before log format 8, and leaves the store's format alone until then", async () => {
    expect(await last("old")).to.include({ timeMs: null, author: null });
    const older = await TestLog.open();
    await older.apply({ kind: "settingsChange", settings: { logFormat: 7 } });
    await older.apply(put("a", "1"));
    const observed = [older.store.isStamped, older.machine.past.clientOf("10.0.0.1 shop")];
    await older.close();
    expect(observed).to.deep.equal([false, 0]);
    await write(put("a", "1"));
    expect(log.store.checkpointed?.isStamped).to.equal(true);
  });

  // `clientOf` returns a client's number, or its label if it has none. The numbers 1 to 3 stand for the cluster itself.
  it("F13: numbers only the clients that change a key", async () => {
    await write(del("missing"), from("idle"));
    await write(putWith("a", "1", { lease: 99 }), from("refused"));
    await write(put("a", "1"), from("shop"));
    const refs = ["idle", "refused", "shop"].map((name) => log.machine.past.clientOf(`10.0.0.1 ${name}`));
    expect(refs).to.deep.equal(["10.0.0.1 idle", "10.0.0.1 refused", 4]);
  });

  it("F13: forgets the client that wrote longest ago, and never gives its number to another", async () => {
    for (let at = 0; at < AUTHORS_MAX; at++) await write(put(`k${at}`, ""), from(`c${at}`));
    const forgotten = log.machine.past.clientOf("10.0.0.1 c1");
    await write(put("again", ""), from("c0"));
    await log.restart();
    expect(await clientOf("k1")).to.equal("c1");
    await write(put("new", ""), from("new"));
    // A member may have admitted this write while it still knew the number.
    await write(put("late", ""), { client: forgotten });
    await log.restart();
    await write(put("back", ""), from("c1"));
    const keys = ["k0", "k1", "k2", "k3", "k9999", "new", "late", "back"];
    expect(await Promise.all(keys.map(clientOf))).to.deep.equal([
      "c0",
      null,
      null,
      "c3",
      "c9999",
      "new",
      null,
      "c1",
    ]);
  });

  it("F14: undo skips keys that were changed or deleted since, and can be repeated", async () => {
    await write(txn([], [put("a", "1"), put("b", "1"), put("c", "1")]));
    const revision = await write(txn([], [put("a", "2"), put("b", "2"), put("c", "2"), put("d", "2")]));
    await write(put("b", "3"));
    await write(del("c"));
    const keys = ["a", "b", "c", "d"];
    expect(await undo(revision, keys)).to.equal("restore,changed,changed,restore");
    expect(keys.map(valueOf)).to.deep.equal(["2", "3", null, "2"]);
    await undo(revision, keys, true);
    expect(keys.map(valueOf)).to.deep.equal(["1", "3", null, null]);
    expect(await undo(revision, keys, true)).to.equal("done,changed,changed,done");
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
    expect(await undo(revision, ["c"], false, { stampMs: 100 })).to.equal("expired");
    await log.nextTerm();
    await agree(ORIGIN_MS + 10_000);
    expect(await undo(revision, ["a", "b"], true)).to.equal("restore,expired");
    expect(log.store.get(bytes("a"))?.lease).to.equal(due);
  });

  it("F17: undo of a run of changes restores a key that expired since, but not a deleted one", async () => {
    await raise(9);
    await write(txn([], [put("a", "1"), put("b", "1")]));
    const expiring = ["a", "b"].map((key) => ({ ...put(key, "2"), extra: { ...PLAIN_PUT, ttlMs: 100 } }));
    const revision = await write(txn([], expiring));
    await write(del("b"));
    await write({ kind: "expire", keys: [bytes("a")] }, { stampMs: 200 });
    expect(await undo(revision, ["a"])).to.equal("changed");
    const changes = ["a", "b"].map((key) => ({ key: bytes(key), revision, last: revision }));
    await write({ kind: "undo", changes, isPartial: true });
    expect(["a", "b"].map(valueOf)).to.deep.equal(["1", null]);
  });

  it("F15: undo skips a key with a lease in either version, and the keys of streams", async () => {
    const lease = await log.grantLease();
    await write(putWith("a", "1", { lease }));
    expect(await undo(await write(txn([], [del("a"), putWith("b", "1", { lease })])), ["a", "b"])).to.equal(
      "lease,lease",
    );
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
    expect(await last("after")).to.include({ timeMs: 17, isTimeApproximate: true });
    await log.restart();
    await agree(ORIGIN_MS + 5_000);
    expect(await last("after")).to.include({ timeMs: ORIGIN_MS + 5_010, isTimeApproximate: false });
    expect(await last("before")).to.include({ timeMs: ORIGIN_MS + 10, isTimeApproximate: false });
  });

  it("F16: merges the two most similar origins when it has too many", async () => {
    // The origins are 10 s apart, except that era 100 is only 1 ms after era 99.
    const offsetOf = (era: number): number => 10_000 * era - (era === 100 ? 9_999 : 0);
    const errorsMs = async (eras: readonly number[]): Promise<number[]> =>
      Promise.all(
        eras.map(async (era) => ((await last(`k${era}`))?.timeMs ?? 0) - ORIGIN_MS - offsetOf(era)),
      );
    const begin = async (era: number): Promise<void> => {
      await agree(ORIGIN_MS + offsetOf(era));
      await write(put(`k${era}`, ""));
    };
    for (let era = 0; era < ERAS_MAX; era++) await begin(era);
    expect(await errorsMs([100])).to.deep.equal([0]);
    await agree(ORIGIN_MS);
    await log.restart();
    await begin(ERAS_MAX);
    expect(await errorsMs([0, 1, 99, 100, 101, ERAS_MAX - 1, ERAS_MAX])).to.deep.equal([
      0, 0, 0, -1, 0, 0, 0,
    ]);
  });

  it("F16: marks a merged era as approximate if a part of it was, or if its times have moved", async () => {
    for (let era = 0; era < ERAS_MAX + 2; era++) {
      if (era === 100) {
        await log.nextTerm();
        await write(put("k100", ""));
        await log.nextTerm();
      }
      await agree(ORIGIN_MS + 10_000 * era - (era === 100 ? 9_999 : 0));
      if (era !== 100) await write(put(`k${era}`, ""));
    }
    await log.restart();
    const marks = (...eras: number[]) =>
      Promise.all(eras.map(async (era) => (await last(`k${era}`))?.isTimeApproximate));
    // Era 100 has joined era 99, which is 1 ms away. Then era 1 has joined era 0, which is 10 s away.
    expect(await marks(98, 100, 101)).to.deep.equal([false, true, false]);
    expect(await marks(1, 2)).to.deep.equal([true, false]);
  });

  it("C7: checkUndo stops when it is no longer wanted, and returns the unfinished key as next", async () => {
    await write(txn([], [put("a", "1"), put("b", "1"), put("c", "1")]));
    const fromRevision = await write(txn([], [del("a"), del("b"), del("c")]));
    // The search asks only when it steps back through a key's versions.
    await write(put("b", "2"));
    const page = async (start: string, isWanted: boolean) => {
      const query = { range: range(start, "d"), revision: 0, fromRevision, toRevision: 0, by: null };
      const { changes, next } = await log.machine.past.checkUndo(
        query,
        { user: 0, originMs: 0 },
        () => isWanted,
      );
      return [
        changes.map(({ key }) => Buffer.from(key).toString()).join(),
        next && Buffer.from(next).toString(),
      ];
    };
    expect(await page("a", false)).to.deep.equal(["a", "b"]);
    expect(await page("b", true)).to.deep.equal(["b,c", null]);
  });

  describe("with authentication (A10)", () => {
    let [root, ann, revision] = [0, 0, 0];

    beforeEach(async () => {
      [root, ann] = [await addUser(log, "root"), await addUser(log, "ann")];
      for (const [access, start, end] of [
        ["readwrite", "a", "b"],
        ["read", "b", "c"],
        ["write", "c", "d"],
      ] as const)
        await change(log, {
          kind: "roleAllow",
          name: "ann",
          permission: { access, range: range(start, end) },
        });
      await change(log, { kind: "enable" });
      revision = await write(
        txn(
          [],
          ["a", "b", "c", "d"].map((key) => put(key, "1")),
        ),
        { user: root, ...from("admin") },
      );
    });

    it("shows an author only to root and to that user, and keeps the name of a deleted user", async () => {
      await write(put("a2", "1"), { user: ann, ...from("shop") });
      const own = { kind: "client", user: "ann", client: "shop", address: "10.0.0.1" };
      expect((await last("a", ann))?.author).to.deep.equal({
        kind: "hidden",
        user: null,
        client: null,
        address: null,
      });
      expect((await last("a2", ann))?.author).to.deep.equal(own);
      await change(log, { kind: "userDelete", name: "ann" });
      const namesake = await addUser(log, "ann");
      await log.restart();
      expect((await last("a2", root))?.author).to.deep.equal(own);
      expect((await last("a2", namesake))?.author?.kind).to.equal("hidden");
    });

    it("needs read and write permission on each key of an undo", async () => {
      for (const key of ["b", "c", "d"])
        expect(await undo(revision, ["a", key], true, { user: ann }), key).to.equal("PERMISSION_DENIED");
      expect(await undo(revision, ["a"], false, { user: ann })).to.equal("restore");
    });

    it("omits unreadable keys from the check of a revision", async () => {
      const query = { range: range("", null), revision, fromRevision: 0, toRevision: 0, by: null };
      const { changes } = await log.machine.past.checkUndo(query, { user: ann, originMs: 0 });
      expect(changes.map(({ key, verdict }) => `${Buffer.from(key).toString()} ${verdict}`)).to.deep.equal([
        "a restore",
        "b denied",
      ]);
    });
  });
});
