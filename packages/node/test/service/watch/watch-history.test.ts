import { closeWithTest, until } from "@raftkv/kit";
import { Store } from "@raftkv/store";
import type { MutationBatch } from "@raftkv/store";
import { expect } from "chai";
import { WatchHistory } from "../../../dist/service/watch/watch-history.js";
import { Watches } from "../../../dist/service/watch/watches.js";
import { testDirectory } from "../../support/test-directory.js";
import { formWith, watchWith } from "../../support/watch-values.js";
import { ScriptedStore } from "../../support/watched-store.js";
import type { Write } from "../../support/watched-store.js";

const SILENCE_MS = 30_000;
const HOUR_MS = 3_600_000;

/** A watch's client is full while the revisions 1 to 3 are written and compacted, all in one batch. */
async function blockedAndCompacted() {
  const store = closeWithTest(await Store.open(testDirectory()));
  store.attachGroup({ metadata: () => new Map() });
  const watches = new Watches({
    unsentBytesMax: 10,
    progressMs: HOUR_MS,
    silenceMs: SILENCE_MS,
    store: () => store,
    users: () => null,
    whyNot: () => null,
    onDenied() {},
    onFailed: (error) => expect.fail(String(error)),
  });
  const seen: unknown[] = [];
  const sink = { unsentBytes: 1_000 };
  const form = formWith({
    eventOf: (change, events) => events.decoded(change, true).previous?.modRevision ?? "new",
    tell: (events) => void seen.push(...events),
    compacted: (floor) => void seen.push(`compacted to ${floor}`),
  });
  watches.applied();
  watches.begin(watchWith(), sink, form);
  const batch: MutationBatch = store.beginBatch();
  for (const index of [1, 2, 3]) {
    batch.beginEntry(index, 1);
    batch.put(Buffer.from("k"), Buffer.of(index));
  }
  batch.compact(3);
  await store.applyMutationsRaft(batch);
  watches.applied();
  /** Lets the client read everything, and returns the revisions of the previous values that it gets. */
  async function readAt(nowMs: number): Promise<unknown[]> {
    sink.unsentBytes = 0;
    watches.tick(nowMs);
    await until("the watch has caught up or ended", () => watches.behind === 0);
    return seen;
  }
  return { readAt, sink, watches };
}

describe("the history that is held for a watch (F6)", () => {
  const [ALL, NOTHING] = [["new", 1, 2], ["compacted to 3"]];

  for (const [title, { reads, forMs, hasSpare = true }, expected] of [
    ["outlasts a short pause of the client", { reads: false, forMs: SILENCE_MS - 1 }, ALL],
    ["outlasts slow reading", { reads: true, forMs: HOUR_MS / 2 }, ALL],
    ["ends when the client has stopped reading", { reads: false, forMs: SILENCE_MS }, NOTHING],
    ["ends after an hour", { reads: true, forMs: HOUR_MS }, NOTHING],
    ["ends when the disk has no room to spare (W12)", { reads: true, forMs: 0, hasSpare: false }, NOTHING],
  ] as [string, { reads: boolean; forMs: number; hasSpare?: boolean }, unknown[]][])
    it(title, async () => {
      const { readAt, sink, watches } = await blockedAndCompacted();
      for (let nowMs = 0; nowMs <= forMs; nowMs += SILENCE_MS / 2) {
        if (reads) sink.unsentBytes -= 1;
        watches.tick(nowMs, hasSpare);
      }
      expect(await readAt(forMs)).to.deep.equal(expected);
    });
});

describe("two large revisions in a memory that has room for one (F6)", () => {
  /** Lists the revisions in the given order, and returns how often the store was read. */
  async function readsFor(revisions: readonly number[]): Promise<number> {
    const store = new ScriptedStore();
    const writes = Array.from({ length: 1_100 }, (_, at): Write => [`k${at}`, Buffer.of(1)]);
    store.apply([writes, writes]);
    const history = new WatchHistory(store, { bytesMax: 1, silenceMs: SILENCE_MS });
    for (const from of revisions) await history.changes(from, { maxChanges: 1, maxBytes: 1 });
    return store.reads;
  }

  it("keeps the second once the client of the first makes no headway", async () => {
    expect(await readsFor([1, 1, 2, 2, 2, 2, 2, 2])).to.equal(3);
  });

  it("keeps the first for as long as it is in use", async () => {
    expect(await readsFor([1, 2, 1, 2, 1, 2, 1, 2])).to.equal(5);
  });
});
