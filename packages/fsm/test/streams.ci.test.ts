// `chunksOf` lists a stream's chunks as "first number:bodies". By default, an `append` has the timestamp 1,000.

import { expect } from "chai";
import { StateMachine } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { PLAIN_PUT, chunkKey } from "@raftkv/protocol";
import type { StreamSeek, StreamSettings } from "@raftkv/protocol";
import { Store } from "@raftkv/store";
import { TestLog } from "./support/log.js";
import { bytes, del, delRange, put, removeDirectories, txn } from "./support/machine.js";
import { append, change, chunksOf, codeOf, create, infoOf, upgrade, upgradedLog } from "./support/streams.js";

/** Returns the key of a chunk, which holds the records of one append: the name, a zero byte and the first number. */
const chunkKeyText = (name: string, seq: number): string => chunkKey(bytes(name), seq).toString("latin1");

describe("Streams", () => {
  let log: TestLog;
  const code = async (command: Command): Promise<string> => codeOf(await log.apply(command));

  beforeEach(async () => (log = await upgradedLog()));
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  /** Appends `chunks` chunks of three one-byte records, with the timestamps 10 ms, 20 ms and so on. */
  async function fill(name: string, chunks: number): Promise<void> {
    const appends = Array.from({ length: chunks }, (_, at) =>
      append(name, ["a", "b", "c"], { timestampMs: 10 * (at + 1) }),
    );
    await log.apply(txn([], appends));
  }

  it("F7: records have consecutive numbers and non-decreasing timestamps, across a restart", async () => {
    expect(await log.apply(append("s", ["a", "b"]))).to.include({ first: 0, next: 2, timestampMs: 1_000 });
    await log.restart();
    expect(await log.apply(append("s", ["c"], { timestampMs: 5 }))).to.include({
      first: 2,
      next: 3,
      timestampMs: 1_000,
    });
    await log.apply(txn([], [append("s", ["d"]), append("s/t", ["x"]), append("s", ["e"])]));
    expect(await chunksOf(log, "s")).to.deep.equal(["0:a,b", "2:c", "3:d", "4:e"]);
    expect(await infoOf(log, "s")).to.include({ first: 0, next: 5, bytes: 15 });
  });

  it("F7: a refused transaction appends nothing and creates no stream", async () => {
    await log.apply(append("s", ["a"]));
    const late = append("s", ["c"], { matchSeq: 1 });
    const result = await log.apply(txn([], [put("k", "v"), append("new", ["x"]), append("s", ["b"]), late]));
    expect(result).to.deep.include({ code: "APPEND_CONDITION", facts: { next: 2, matchSeq: 1 } });
    expect(await code(txn([], [append("s", ["b"]), late]))).to.equal("APPEND_CONDITION");
    expect(log.store.get(bytes("k"))).to.equal(null);
    expect(await infoOf(log, "new")).to.equal(null);
    expect(await log.apply(late)).to.include({ first: 1 });
  });

  it("F3: a retry after a restart gets the first result, even a refusal, and appends nothing", async () => {
    const session = await log.openSession();
    await log.apply(change("s", { kind: "fence", fence: bytes("x") }));
    const commands = [
      append("s", ["a"]),
      append("s", ["b"], { fence: bytes("y") }),
      create("s", { keepMs: 5 }),
    ];
    const all = async (): Promise<unknown[]> => {
      const results = [];
      for (const [at, command] of commands.entries())
        results.push(await log.apply(command, { session, number: at + 1 }));
      return results;
    };
    const first = await all();
    await log.restart();
    expect(await all()).to.deep.equal(first);
    expect(await chunksOf(log, "s")).to.deep.equal(["0:a"]);
  });

  it("F7: a fenced stream refuses another token, and with requireFence a missing one", async () => {
    const carrying = (fence: string): Promise<string> => code(append("s", ["a"], { fence: bytes(fence) }));
    await log.apply(change("s", { kind: "fence", fence: bytes("x") }));
    expect([await carrying("x"), await carrying("y"), await carrying("")]).to.deep.equal([
      "append",
      "APPEND_CONDITION",
      "append",
    ]);
    await log.apply(create("s", { requireFence: true }));
    expect([await carrying("x"), await carrying("")]).to.deep.equal(["append", "APPEND_CONDITION"]);
    await log.apply(change("s", { kind: "fence", fence: bytes("") }));
    expect([await carrying("y"), await carrying("")]).to.deep.equal(["append", "append"]);
  });

  it("F8: ordinary puts and deletes of a stream's keys fail with RESERVED_KEY", async () => {
    await log.apply(txn([], [append("s", ["a"]), put("r", "v")]));
    const refused = [
      put(chunkKeyText("s", 0), "v"),
      put("s\0other", "v"),
      put(chunkKeyText("none", 7), "v"),
      del(chunkKeyText("s", 0)),
      delRange("", null),
      txn([], [delRange("r", "t")]),
      txn([], [del(chunkKeyText("s", 0))]),
      txn([], [put("new\0x", "v"), append("new", ["a"])]),
      txn([], [append("new", ["a"]), delRange("n", "o")]),
    ];
    for (const [at, command] of refused.entries())
      expect(await code(command), `command ${at}`).to.equal("RESERVED_KEY");
    expect(log.store.keys).to.equal(2);
    expect(await log.apply(delRange("a", "s"))).to.include({ deleted: 1 });
    expect(
      await code({ ...put(chunkKeyText("none", 7), "v"), extra: { ...PLAIN_PUT, anyKey: true } }),
    ).to.equal("put");
  });

  it("F8, F10: before the first stream, chunk-like keys stay writable and no state is added", async () => {
    await log.close();
    log = await TestLog.open();
    expect(await code(put(chunkKeyText("old", 0), "before"))).to.equal("put");
    await upgrade(log);
    expect(await code(append("old", ["a"]))).to.equal("RESERVED_KEY");
    expect(await code(create("old"))).to.equal("RESERVED_KEY");
    for (const key of [chunkKeyText("old", 0), chunkKeyText("older", 1_767_225_600_000_000)])
      expect(await code(put(key, "after"))).to.equal("put");
    await log.restart();
    expect([...(log.store.checkpointed?.state.keys() ?? [])]).to.deep.equal([
      "catalog",
      "clock",
      "leases",
      "sessions",
      "settings",
    ]);
    await log.apply(del(chunkKeyText("old", 0)));
    expect(await code(append("old", ["a"]))).to.equal("append");
  });

  it("seek finds the chunk for any sequence number and any time", async () => {
    // The chunks begin at the records 100, 103, ..., 124, and have the times 10, 20, ..., 90.
    await log.apply(create("s", {}, 100));
    await fill("s", 9);
    await log.apply(change("s", { kind: "trim", seq: 104 }));
    const chunksLeft = [103, 106, 109, 112, 115, 118, 121, 124].map((first, at) => ({
      first,
      timestampMs: 20 + 10 * at,
    }));
    const end = 127;
    const sought = async (seek: StreamSeek): Promise<number> =>
      (await log.machine.streams.seek(bytes("s"), seek)).chunk;
    for (let at = 98; at < 130; at++) {
      const expected = chunksLeft.find(({ first }) => at < first + 3)?.first ?? end;
      expect(await sought({ by: "seq", at }), `number ${at}`).to.equal(expected);
    }
    for (let at = 0; at < 105; at += 5) {
      const expected = chunksLeft.find(({ timestampMs }) => at <= timestampMs)?.first ?? end;
      expect(await sought({ by: "time", at }), `time ${at}`).to.equal(expected);
    }
    expect(await infoOf(log, "s")).to.include({ first: 104, next: end, bytes: 8 * 9, firstTimestampMs: 20 });
    expect((await chunksOf(log, "s"))[0]).to.equal("103:a,b,c");
  });

  /** Returns the command that would trim or delete the stream at that time, or null. */
  const planUpkeep = (name: string, nowMs: number) => log.machine.streams.upkeep(bytes(name), nowMs);

  // At time 100, the stream has 27 records in nine chunks. A chunk has 9 bytes, and the chunks' times are 10 to 90.
  const RETENTION: readonly { settings: Partial<StreamSettings>; first: number }[] = [
    { settings: { keepRecords: 7 }, first: 27 - 7 },
    { settings: { keepBytes: 26 }, first: 27 - 2 * 3 }, // two chunks fit
    { settings: { keepBytes: 1 }, first: 27 - 3 }, // the last chunk always stays
    { settings: { keepMs: 60 }, first: 3 * 3 }, // three chunks are older than time 40
    { settings: { keepMs: 5 }, first: 27 },
    { settings: { keepMs: 60, keepRecords: 20 }, first: 3 * 3 }, // the stricter limit wins
  ];
  for (const { settings, first } of RETENTION) {
    it(`one upkeep trims a stream with ${JSON.stringify(settings)} to record ${first}`, async () => {
      await log.apply(create("s", settings));
      await fill("s", 9);
      expect(log.machine.streams.needingUpkeep(100)).to.have.length(1);
      await log.apply((await planUpkeep("s", 100)) as Command);
      expect(await infoOf(log, "s")).to.include({ first, next: 27 });
      expect(log.machine.streams.needingUpkeep(100)).to.deep.equal([]);
    });
  }

  it("a planned upkeep does not trim after a settings change, or delete after an append", async () => {
    await log.apply(create("s", { keepRecords: 1 }));
    await log.apply(create("idle", { deleteEmptyMs: 50 }));
    await fill("s", 2);
    expect(await planUpkeep("idle", 49)).to.equal(null);
    const planned = [await planUpkeep("s", 50), await planUpkeep("idle", 50)];
    await log.apply(create("s", { keepRecords: 0 }));
    await log.apply(append("idle", ["a"]));
    for (const command of planned) await log.apply(command as Command);
    expect(await infoOf(log, "s")).to.include({ first: 0 });
    expect(await infoOf(log, "idle")).to.include({ next: 1 });
    // The stream becomes empty again at time 70, so it is deleted at 70 + 50.
    await log.apply(change("idle", { kind: "trim", seq: 1 }, 70));
    expect(log.machine.streams.needingUpkeep(119)).to.deep.equal([]);
    await log.apply((await planUpkeep("idle", 120)) as Command);
    expect(await infoOf(log, "idle")).to.equal(null);
  });

  it("F7: a deleted name is reserved until its chunks are gone, then restarts at 0 with a new id", async () => {
    // The deletion itself removes 10,000 chunks, and each sweep removes up to 1,000 more.
    await fill("s", 11_002);
    const before = await infoOf(log, "s");
    await log.apply(change("s", { kind: "delete" }));
    await log.restart();
    expect(await infoOf(log, "s")).to.equal(null);
    expect(log.machine.streams.chunksWaiting).to.equal(1_002);
    expect([await code(append("s", ["a"])), await code(create("s"))]).to.deep.equal([
      "STREAM_DELETING",
      "STREAM_DELETING",
    ]);
    for (const deleted of [1_000, 2])
      expect(await log.apply(log.machine.streams.sweep(bytes("s"), 0) as Command)).to.include({ deleted });
    expect(log.store.keys).to.equal(0);
    expect(await log.apply(append("s", ["a"]))).to.include({ first: 0 });
    expect((await infoOf(log, "s"))?.id).to.not.equal(before?.id);
  });

  it("F8: reusing a large deleted stream's name needs no scan, unless a key was put there", async () => {
    const writes: Record<string, Command> = {
      a: put("a\0x", "v"),
      b: txn([], [put("b\0x", "v")]),
      c: { kind: "increment", key: bytes("c\0x"), by: 1, ttlMs: 0 },
    };
    for (const [name, write] of Object.entries(writes)) {
      await fill(name, 1_000);
      await log.apply(change(name, { kind: "delete" }));
      const { store } = log;
      const range = store.range.bind(store);
      store.range = () => expect.fail("the deleted chunks are scanned");
      for (const again of [append(name, ["a"]), create(name)]) {
        expect(await code(again)).to.equal(again.kind);
        await log.apply(change(name, { kind: "delete" }));
      }
      store.range = range;
      await log.apply(write);
      expect(await code(append(name, ["a"])), name).to.equal("RESERVED_KEY");
    }
  });

  it("list pages by prefix, and streamsMax limits the number of streams", async () => {
    const page = ({ after }: { after: string | null }) => {
      const query = { prefix: bytes("b/"), after: after === null ? null : bytes(after), limit: 2 };
      const { streams, more } = log.machine.streams.list(query);
      return { names: streams.map(({ name }) => Buffer.from(name).toString()), more };
    };
    await log.apply({ kind: "settingsChange", settings: { streamsMax: 5 } });
    for (const name of ["b/2", "a", "c"]) await log.apply(create(name));
    expect(page({ after: null })).to.deep.equal({ names: ["b/2"], more: false });

    const threeMore = ["x", "y", "z"].map((name) => append(name, ["a"]));
    expect(await code(txn([], threeMore))).to.equal("TOO_LARGE");
    for (const name of ["b/3", "b/1"]) await log.apply(create(name));
    expect(await code(create("d"))).to.equal("TOO_LARGE");

    expect(page({ after: null })).to.deep.equal({ names: ["b/1", "b/2"], more: true });
    expect(page({ after: "b/2" })).to.deep.equal({ names: ["b/3"], more: false });
    expect(page({ after: "a" })).to.deep.equal({ names: ["b/1", "b/2"], more: true });
    await log.apply(change("b/2", { kind: "delete" }));
    expect(page({ after: null })).to.deep.equal({ names: ["b/1", "b/3"], more: false });
  });

  it("C5: a checkpoint's stream metadata matches its chunks, despite concurrent appends", async () => {
    await log.apply(append("s", ["a"]));
    const made = log.store.checkpoint(() => Promise.resolve());
    for (let left = 20; left > 0; left--) {
      await log.apply(append("s", ["b"]));
      await new Promise((resolve) => setImmediate(resolve));
    }
    await made;
    // `log.restart` would write another checkpoint, so the store is reopened without it.
    await log.close();
    log.store = await Store.open(log.directory);
    log.machine = new StateMachine(log.store);
    expect((await infoOf(log, "s"))?.next).to.equal((await chunksOf(log, "s")).length);
  });
});
