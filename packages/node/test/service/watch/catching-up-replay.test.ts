import { expect } from "chai";
import { nextTurn } from "@raftkv/protocol/timers";
import { CompactedError, StoreClosedError, StoreFailedError } from "@raftkv/store";
import type { Change } from "@raftkv/store";
import { CatchingUp } from "../../../dist/service/watch/catching-up.js";
import { Watcher } from "../../../dist/service/watch/watcher.js";
import { standIn } from "../../support/stand-in.js";

// `CatchingUp` replays history to watchers that are behind. A replay ends as "live" if the watcher has caught up, as
// "full" if its client has more than 10 unsent bytes, or as "compacted". `takesFloor` lets a watcher start at the
// floor.

const KEY = Buffer.from("k");

/** Builds a store with revisions 3 to 6, of which 6 is not published. Revision 3 is its compaction floor. */
function node(error: Error | null = null) {
  const failures: unknown[] = [];
  const seenBy = new Map<Watcher, unknown[]>();
  async function changes(from: number, { fromFloor }: { fromFloor: boolean }) {
    if (error !== null) throw error;
    if (from < (fromFloor ? 3 : 4)) throw new CompactedError(from, 3);
    const revisions = [3, 4, 5, 6].filter((revision) => revision >= from);
    return {
      changes: revisions.map((revision) => ({ kind: "put", key: KEY, revision, sub: 0 })),
      nextRevision: 7,
    };
  }
  const note = (end: string) => (watcher: Watcher) => seenBy.get(watcher)?.push(end);
  const catchingUp = new CatchingUp({
    store: () => standIn({ changes }),
    publishedRevision: () => 5,
    onCaughtUp: note("live"),
    onFull: note("full"),
    onCompacted: note("compacted"),
    onDelivered() {},
    onFailed: (failure) => failures.push(failure),
  });
  function watch(
    fromRevision: number,
    { takesFloor = false, unsentBytes = 0, noPut = false, onEvents = () => {} } = {},
  ) {
    const seen: unknown[] = [];
    const form = {
      takesFloor,
      eventOf: ({ revision }: Change) => revision,
      bytesOf: () => 1,
      tell(events: number[]) {
        seen.push(...events);
        onEvents();
      },
    };
    const watcher = new Watcher(
      standIn({ fromRevision, noPut, range: { start: KEY, end: null } }),
      { unsentBytes },
      standIn(form),
      10,
    );
    seenBy.set(watcher, seen);
    catchingUp.add(watcher);
    return watcher;
  }
  // Returns, for each watcher, the revisions that it received and how its replay ended.
  async function replay(): Promise<string[]> {
    catchingUp.start();
    for (let turn = 0; turn < 10; turn += 1) await nextTurn();
    return [...seenBy.values()].map((seen) => seen.join(" "));
  }
  return { catchingUp, failures, replay, watch };
}

describe("CatchingUp's replay (F6)", () => {
  it("replays the published changes that each watcher wants and can take (C8)", async () => {
    const { replay, watch } = node();
    watch(5);
    watch(4);
    watch(4, { noPut: true });
    watch(4, { unsentBytes: 11 });
    expect(await replay()).to.deep.equal(["5 live", "4 5 live", "live", "full"]);
  });

  it("gives the floor's changes only to a watcher that may start there", async () => {
    for (const order of [
      [true, false],
      [false, true],
    ]) {
      const { replay, watch } = node();
      for (const takesFloor of order) watch(3, { takesFloor });
      expect(await replay()).to.deep.equal(
        order.map((takesFloor) => (takesFloor ? "3 4 5 live" : "compacted")),
      );
    }
  });

  it("ends a watcher at the floor if an older version has discarded that revision", async () => {
    const { replay, watch } = node(new CompactedError(3, 3));
    watch(3, { takesFloor: true });
    expect(await replay()).to.deep.equal(["compacted"]);
  });

  it("sends nothing to a watcher that is removed in the middle of a chunk", async () => {
    const { catchingUp, replay, watch } = node();
    const later = watch(5);
    catchingUp.remove(later);
    watch(4, { onEvents: () => catchingUp.remove(later) });
    catchingUp.add(later);
    expect(await replay()).to.deep.equal(["", "4 5 live"]);
  });

  for (const [error, isFatal] of [
    [new StoreClosedError(), false],
    [new StoreFailedError("disk"), false],
    [new TypeError("bug"), true],
  ] as const)
    it(`${isFatal ? "fails" : "waits for the next store"} after a ${error.name}`, async () => {
      const { catchingUp, failures, replay, watch } = node(error);
      watch(4);
      await replay();
      expect([failures, catchingUp.size]).to.deep.equal([isFatal ? [error] : [], 1]);
    });
});
