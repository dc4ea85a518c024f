import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import { Watches } from "../../../dist/service/watch/watches.js";
import { ANN, NOBODY, twoUsers } from "../../auth/two-users.js";
import { formWith, watchWith } from "../../support/watch-values.js";
import { ScriptedStore } from "../../support/watched-store.js";
import type { Write } from "../../support/watched-store.js";

// `Watches` serves all watches of a node. A watch is "blocked" when its client (the `sink`) has too much unread, and
// later catches up from history. `seen` lists the revisions that it got, and each `write` publishes one, counting from
// 1.

const ALL_KEYS = { start: Buffer.from("a"), end: null };

/** Builds a node whose clients may leave 10 bytes unread. */
function node() {
  const store = new ScriptedStore();
  const users = { ...twoUsers({ enabled: false, rights: { toRead: () => null } }), changes: 0 };
  const host = { hasStore: true };
  const watches = new Watches({
    unsentBytesMax: 10,
    progressMs: 1_000,
    store: () => (host.hasStore ? store : null),
    users: () => users,
    whyNot: () => null,
    onDenied() {},
    onFailed(error) {
      throw error;
    },
  });
  function watch({
    fromRevision = 0,
    progress = false,
    watchId = 1,
    sink = { unsentBytes: 0, login: ANN },
  } = {}) {
    const seen: unknown[] = [];
    const form = {
      tell: (events: number[]) => seen.push(...events),
      progress: (revision: number) => seen.push(`progress ${revision}`),
      denied: () => seen.push("denied"),
    };

    return {
      seen,
      sink,
      watcher: watches.begin(watchWith({ watchId, fromRevision, progress }), sink, formWith(form)),
    };
  }
  function write(): void {
    store.apply([[["k", null]]]);
    store.tell();
  }
  return { host, store, users, watch, watches, write };
}

async function replay(): Promise<void> {
  for (let turn = 0; turn < 10; turn += 1) await nextTurn();
}

describe("Watches (F6)", () => {
  it("resumes a blocked watch at half the limit, but not one that was cancelled", async () => {
    const { watch, watches, write } = node();
    const { seen, sink, watcher } = watch();
    const cancelled = watch({ sink, watchId: 2 });
    sink.unsentBytes = 11;
    write();
    watches.cancel(2, sink);
    sink.unsentBytes = 6;
    watches.tick(0);
    expect([watcher.state, watches.behind, watches.seenThrough(watcher)]).to.deep.equal(["blocked", 1, 0]);
    sink.unsentBytes = 5;
    watches.tick(0);
    await replay();
    expect([seen, cancelled.seen, watches.behind]).to.deep.equal([[1], [], 0]);
  });

  it("replays a snapshot's changes only to the watches that start within it", async () => {
    const { store, watch, watches } = node();
    const all = [1, 2, 3].map((fromRevision) => watch({ fromRevision }));
    // Two revisions appear without being published, as when a snapshot is installed.
    store.apply([[["k", null]], [["k", null]]]);
    watches.applied();
    expect(watches.behind).to.equal(2);
    await replay();
    expect(all.map(({ seen }) => seen)).to.deep.equal([[1, 2], [2], []]);
  });

  it("ends only the watches that have lost their permission, before the next event (A2)", () => {
    const { users, watch, write } = node();
    const all = [ANN, NOBODY].map((login) => watch({ sink: { unsentBytes: 0, login } }));
    write();
    Object.assign(users, { enabled: true, changes: 1 });
    write();
    expect(all.map(({ seen }) => seen)).to.deep.equal([
      [1, 2],
      [1, "denied"],
    ]);
  });

  it("keeps nothing of a client that has gone", () => {
    const { store, watch, watches } = node();
    const { sink } = watch();
    store.onChanges?.([]);
    watches.disconnected(sink);
    watches.cancel(1, sink);
    expect([watches.size, watches.openAt(sink), store.onChanges]).to.deep.equal([0, undefined, null]);
  });

  it("repeats no event when it replays a snapshot's changes", async () => {
    const { store, watch, watches, write } = node();
    const { seen } = watch();
    write();
    expect(watches.isDelivering).to.equal(false);
    store.apply([[["k", null]]]);
    watches.applied();
    await replay();
    expect(seen).to.deep.equal([1, 2]);
  });

  it("keeps a watch live that starts right after a batch that nobody was watching", () => {
    const { watch, write } = node();
    write();
    const { seen } = watch({ fromRevision: 2 });
    write();
    expect(seen).to.deep.equal([2]);
  });

  it("marks the end of a replay only for a watch that wants progress", async () => {
    const { store, watch, watches } = node();
    const keyOutsideTheRange = "0";
    store.apply([[[keyOutsideTheRange, null]]]);
    watches.applied();
    const all = [true, false].map((progress) => watch({ fromRevision: 1, progress }));
    await replay();
    expect(all.map(({ seen }) => seen)).to.deep.equal([["progress 1"], []]);
  });

  it("delivers 4,096 events of a batch at once, and the rest from the store (C5)", async () => {
    const { store, watch } = node();
    const { seen } = watch();
    store.apply(Array.from({ length: 4_097 }, (): Write[] => [["k", null]]));
    store.tell();
    expect(seen).to.have.length(4_096);
    await replay();
    expect(seen.slice(4_095)).to.deep.equal([4_096, 4_097]);
  });

  it("opens a watch while a snapshot is installed, and serves it afterwards (S10)", () => {
    const { host, watch, watches, write } = node();
    host.hasStore = false;
    const { seen } = watch();
    watches.applied();
    host.hasStore = true;
    watches.applied();
    write();
    expect(seen).to.deep.equal([1]);
  });

  it("denies a new watch to a client without permission (A2)", () => {
    const { users, watches } = node();
    Object.assign(users, { enabled: true });
    expect(watches.denialOf(ALL_KEYS, ANN)).to.equal(null);
    expect(watches.denialOf(ALL_KEYS, NOBODY)).to.include({ code: "UNAUTHENTICATED" });
  });
});
