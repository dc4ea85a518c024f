import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import { CompactedError, StoreClosedError, StoreFailedError } from "@raftkv/store";
import { CatchingUp } from "../../../dist/service/watch/catching-up.js";
import { Watcher } from "../../../dist/service/watch/watcher.js";
import { changeAt, formWith, watchWith } from "../../support/watch-values.js";

// `CatchingUp` replays history to watchers that are behind. A replay ends as "live" if the watcher has caught up, as
// "full" if its client has too many unsent bytes, or as "compacted". `takesFloor` lets a watcher start at the floor.

const UNSENT_BYTES_MAX = 10;

// The store has one put at each revision. Revision 3 is its compaction floor, and 6 is not published.
const REVISIONS = [3, 4, 5, 6];
const FLOOR = 3;
const PUBLISHED_REVISION = 5;

async function storedChanges(from: number, { fromFloor }: { fromFloor?: boolean } = {}) {
  const lowestReadable = fromFloor ? FLOOR : FLOOR + 1;
  if (from < lowestReadable) throw new CompactedError(from, FLOOR);
  const revisions = REVISIONS.filter((revision) => revision >= from);
  return {
    changes: revisions.map((revision) => changeAt(revision)),
    skipped: 0,
    nextRevision: 7,
  };
}

/** With `readError`, every read of the store fails. */
function setUp({ readError }: { readError?: Error } = {}) {
  const failures: unknown[] = [];
  const seenBy = new Map<Watcher, unknown[]>();
  const changes = readError === undefined ? storedChanges : () => Promise.reject(readError);
  const noteEnd = (end: string) => (watcher: Watcher) => seenBy.get(watcher)?.push(end);
  const catchingUp = new CatchingUp({
    store: () => ({ changes, get: () => null }),
    publishedRevision: () => PUBLISHED_REVISION,
    onCaughtUp: noteEnd("live"),
    onFull: noteEnd("full"),
    onCompacted: noteEnd("compacted"),
    onDelivered() {},
    onFailed: (failure) => failures.push(failure),
  });

  /** Adds a watcher whose events are just the revisions of the changes. */
  function watchFrom(
    fromRevision: number,
    { takesFloor = false, unsentBytes = 0, noPut = false, onEvents = () => {} } = {},
  ) {
    const seen: unknown[] = [];
    const form = {
      takesFloor,

      tell(events: number[]) {
        seen.push(...events);
        onEvents();
      },
    };
    const watcher = new Watcher(
      watchWith({ fromRevision, noPut }),
      { unsentBytes },
      formWith(form),
      () => UNSENT_BYTES_MAX,
    );
    seenBy.set(watcher, seen);
    catchingUp.add(watcher);
    return watcher;
  }

  /** Returns, for each watcher in the order of creation, the revisions that it received and how its replay ended. */
  async function replay(): Promise<string[]> {
    catchingUp.start();
    for (let turn = 0; turn < 10; turn += 1) await nextTurn();
    return [...seenBy.values()].map((seen) => seen.join(" "));
  }
  return { catchingUp, failures, replay, watchFrom };
}

describe("CatchingUp's replay (F6)", () => {
  it("replays the published changes that each watcher wants and can take (C8)", async () => {
    const { replay, watchFrom } = setUp();
    watchFrom(5);
    watchFrom(4);
    watchFrom(4, { noPut: true });
    watchFrom(4, { unsentBytes: UNSENT_BYTES_MAX + 1 });
    expect(await replay()).to.deep.equal(["5 live", "4 5 live", "live", "full"]);
  });

  it("gives the floor's changes to a watcher that may start there, but not to the next one", async () => {
    const { replay, watchFrom } = setUp();
    watchFrom(FLOOR, { takesFloor: true });
    watchFrom(FLOOR, { takesFloor: false });
    expect(await replay()).to.deep.equal(["3 4 5 live", "compacted"]);
  });

  it("gives the floor's changes to a watcher that may start there, although the first one may not", async () => {
    const { replay, watchFrom } = setUp();
    watchFrom(FLOOR, { takesFloor: false });
    watchFrom(FLOOR, { takesFloor: true });
    expect(await replay()).to.deep.equal(["compacted", "3 4 5 live"]);
  });

  it("ends a watcher below the floor, but not one that may start at the floor", async () => {
    const { replay, watchFrom } = setUp();
    watchFrom(FLOOR - 1, { takesFloor: true });
    watchFrom(FLOOR, { takesFloor: true });
    expect(await replay()).to.deep.equal(["compacted", "3 4 5 live"]);
  });

  it("ends a watcher at the floor if an older version has discarded that revision", async () => {
    const { replay, watchFrom } = setUp({ readError: new CompactedError(FLOOR, FLOOR) });
    watchFrom(FLOOR, { takesFloor: true });
    expect(await replay()).to.deep.equal(["compacted"]);
  });

  it("sends nothing to a watcher that is removed in the middle of a chunk", async () => {
    const { catchingUp, replay, watchFrom } = setUp();
    const later = watchFrom(5);
    // Removing it and adding it again puts it behind the other watcher.
    catchingUp.remove(later);
    watchFrom(4, { onEvents: () => catchingUp.remove(later) });
    catchingUp.add(later);
    expect(await replay()).to.deep.equal(["", "4 5 live"]);
  });

  for (const readError of [new StoreClosedError(), new StoreFailedError("disk")])
    it(`waits for the next store after a ${readError.name}`, async () => {
      const { catchingUp, failures, replay, watchFrom } = setUp({ readError });
      watchFrom(4);
      await replay();
      expect(failures).to.deep.equal([]);
      expect(catchingUp.size).to.equal(1);
    });

  it("fails after a TypeError", async () => {
    const readError = new TypeError("bug");
    const { catchingUp, failures, replay, watchFrom } = setUp({ readError });
    watchFrom(4);
    await replay();
    expect(failures).to.deep.equal([readError]);
    expect(catchingUp.size).to.equal(1);
  });
});
