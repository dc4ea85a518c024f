// A `WatchSet` is a group of watches whose events go to one receiver. `open` returns the current revision, or a refusal.
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { KeptBytes } from "../../../dist/scheduling/kept-bytes.js";
import { WatchSet } from "../../../dist/service/watch/watch-set.js";
import { Watches } from "../../../dist/service/watch/watches.js";
import { NOBODY, twoUsers } from "../../auth/two-users.js";
import { watchWith } from "../../support/watch-values.js";
import { ScriptedStore } from "../../support/watched-store.js";

/** Builds a set on a node that has acknowledged a write at revision 2. In `events`, 1 and -1 count the watches. */
function newSet({ needsLogin = false } = {}) {
  const events: unknown[] = [];
  const store = new ScriptedStore();
  const users = { ...twoUsers({ enabled: needsLogin }), changes: 0 };
  const watches = new Watches({
    unsentBytesMax: 1_000,
    progressMs: 1_000,
    store: () => store,
    users: () => users,
    whyNot: () => null,
    onDenied() {},
    onFailed(error) {
      throw error;
    },
  });
  const set: WatchSet = new WatchSet(
    {
      watches,
      login: NOBODY,
      kept: new KeptBytes(1e9).account(),
      answered: { revision: 2 },
      replay: () => null,
      whyNoMore: () => null,
      onEvents() {},
      onCount: (change) => events.push(change),
      onDenied: () => events.push("audited"),
      onClosed: () => events.push("closed"),
    },
    {
      unsentBytes: 0,
      compacted() {},
      denied: (id) => events.push(`${id}: denied`),
      tell: (id, told) =>
        events.push(
          `${id}: ${told.map(({ change }) => change.revision).join()}, synced at ${set.syncedRevision()}`,
        ),
    },
  );
  function write(): void {
    store.apply([[["k", null]]]);
    store.tell();
  }
  return {
    events,
    set,
    users,
    write,
    open: (id: number, fromRevision = 0) => set.open(id, watchWith({ fromRevision })),
  };
}

describe("WatchSet", () => {
  it("starts after the last acknowledged write, and is in sync only while all watches are live and idle", async () => {
    const { events, open, set, write } = newSet();
    expect(open(1)).to.equal(2);
    for (let count = 0; count < 3; count += 1) write();
    expect([events, set.syncedRevision()]).to.deep.equal([[1, "1: 3, synced at null"], 3]);
    expect([open(2, 2), set.syncedRevision()]).to.deep.equal([3, null]);
    await until("the second watch has caught up", () => set.syncedRevision() === 3);
    expect(events.at(-1)).to.include("2: 2,3");
  });

  it("refuses an id in use, a forbidden range, and any watch once it is closed", () => {
    const { events, open, set } = newSet();
    open(1);
    expect(open(1)).to.include({ code: "INVALID_ARGUMENT" });
    set.close();
    expect(open(3)).to.include({ code: "UNAVAILABLE" });
    expect(events).to.deep.equal([1, -1, "closed"]);

    const guarded = newSet({ needsLogin: true });
    expect(guarded.open(1)).to.include({ code: "UNAUTHENTICATED" });
    expect(guarded.events).to.deep.equal(["audited"]);
  });

  it("passes on nothing of an ended watch, even if its id is used again", () => {
    const { events, open, set, users, write } = newSet();
    open(9, 1);
    set.cancel(9);
    set.cancel(9);
    expect(set.seenThrough(9)).to.equal(null);
    open(9, 1);
    write();
    Object.assign(users, { enabled: true, changes: 1 });
    write();
    expect(events).to.deep.equal([1, -1, 1, "9: 1, synced at null", -1, "9: denied"]);
  });
});
