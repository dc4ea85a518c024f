// `CatchingUp` reads history in chunks, and shares each chunk among the watchers whose positions are in it. Here a
// chunk is one revision, all of whose changes are to the key "k". `reads` lists the revisions that were read.
import { until } from "@raftkv/kit";
import type { KeyRange } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import type { Change } from "@raftkv/store";
import { expect } from "chai";
import { CatchingUp } from "../../../dist/service/watch/catching-up.js";
import { Watcher } from "../../../dist/service/watch/watcher.js";
import { changeAt, formWith, watchWith } from "../../support/watch-values.js";

const KEY = Buffer.from("k");
const LAST_REVISION = 8;
const FROM_KEY_ON = { start: KEY, end: null };
const OTHER_RANGE = { start: Buffer.from("x"), end: null };
const OTHER_KEY = { start: Buffer.from("x"), end: Buffer.from("x\0") };

function setUp({
  changesPerRevision = 1,
  onCaughtUp = (_watcher: Watcher): unknown => null,
  onRead = null as (() => void) | null,
} = {}) {
  const reads: number[] = [];
  /** The events of all watchers, each as its revision and its place within that. */
  const events: string[] = [];
  async function changes(revision: number, { range }: { range?: KeyRange | undefined }) {
    reads.push(revision);
    onRead?.();
    if (onRead && KEY.compare(range?.start ?? KEY) < 0)
      return { changes: [], skipped: 1, nextRevision: revision + 1 };
    const change = (_: unknown, sub: number) => changeAt(revision, { sub });
    return {
      changes: Array.from({ length: changesPerRevision }, change),
      skipped: 0,
      nextRevision: revision + 1,
    };
  }
  const catchingUp = new CatchingUp({
    store: () => ({ changes, get: () => null }),
    publishedRevision: () => LAST_REVISION,
    onCaughtUp,
    onDelivered() {},
    onFull() {},
    onCompacted() {},
    onFailed(error) {
      throw error;
    },
  });

  function watchFrom(fromRevision: number, range: KeyRange = FROM_KEY_ON): Watcher {
    const form = {
      eventOf: ({ revision, sub }: Change) => `${revision}.${sub}`,

      tell: (told: string[]) => events.push(...told),
    };
    const sink = { unsentBytes: 0 };
    const watcher = new Watcher(watchWith({ fromRevision, range }), sink, formWith(form), () => Infinity);
    catchingUp.add(watcher);
    return watcher;
  }

  async function replay(): Promise<void> {
    catchingUp.start();
    await until("all have caught up", () => catchingUp.size === 0);
  }
  return { catchingUp, events, reads, replay, watchFrom };
}

describe("CatchingUp's reads (F6)", () => {
  it("gives a watcher that falls behind during a read the changes that this read has skipped", async () => {
    const onRead = (): void => void (reads.length === 1 && watchFrom(LAST_REVISION));
    const { events, reads, replay, watchFrom } = setUp({ onRead });
    watchFrom(LAST_REVISION, OTHER_KEY);
    await replay();
    expect([reads, events]).to.deep.equal([[LAST_REVISION, LAST_REVISION], [`${LAST_REVISION}.0`]]);
  });

  it("reads more at once while large values are written faster than it replays them", async () => {
    const VALUE_BYTES = 512 * 1024;
    let [published, isCaughtUp] = [50, false];
    // Each read takes as long as four writes.
    const changes = async (from: number, { maxBytes }: { maxBytes: number }) => {
      if (published > 1_000) throw new Error("the watcher never catches up");
      published += 4;
      return {
        changes: [],
        skipped: 0,
        nextRevision: Math.min(published + 1, from + Math.ceil(maxBytes / VALUE_BYTES)),
      };
    };
    const failures: unknown[] = [];
    const catchingUp = new CatchingUp({
      store: () => ({ changes, get: () => null }),
      publishedRevision: () => published,
      onCaughtUp: () => (isCaughtUp = true),
      onDelivered() {},
      onFull() {},
      onCompacted() {},
      onFailed: (error) => failures.push(error),
    });
    catchingUp.add(
      new Watcher(watchWith({ fromRevision: 1 }), { unsentBytes: 0 }, formWith({}), () => Infinity),
    );
    catchingUp.start();
    await until("the replay ends", () => isCaughtUp || failures.length > 0);
    expect(failures).to.deep.equal([]);
  });

  it("reads each chunk once, however often it is started", async () => {
    const { catchingUp, events, reads, replay, watchFrom } = setUp();
    watchFrom(7);
    catchingUp.start();
    await replay();
    expect(reads).to.deep.equal([7, 8]);
    expect(events).to.deep.equal(["7.0", "8.0"]);
  });

  it("gives every second read to the watcher that is furthest behind", async () => {
    const { reads, replay, watchFrom } = setUp();
    for (const revision of [7, 5, 1]) watchFrom(revision);
    await replay();
    expect(reads.slice(0, 4)).to.deep.equal([7, 1, 5, 2]);
  });

  it("keeps the place of a watcher that is in the middle of the revision after the chunk", async () => {
    const { events, replay, watchFrom } = setUp({ changesPerRevision: 2 });
    watchFrom(7, OTHER_KEY);
    watchFrom(8).seenBefore(8, 1);
    await replay();
    expect(events).to.deep.equal(["8.1"]);
  });

  it("does not report a watcher as caught up that was removed after its chunk was read", async () => {
    const caughtUp: Watcher[] = [];
    const { catchingUp, replay, watchFrom } = setUp({
      onCaughtUp(watcher) {
        caughtUp.push(watcher);
        catchingUp.remove(second);
      },
    });
    watchFrom(LAST_REVISION, OTHER_KEY);
    const second: Watcher = watchFrom(LAST_REVISION, OTHER_KEY);
    await replay();
    expect(caughtUp).to.have.length(1);
  });

  it("delivers at most 1,024 events in one turn of the event loop (C5)", async () => {
    const { catchingUp, events, watchFrom } = setUp({ changesPerRevision: 1_024 });
    watchFrom(LAST_REVISION);
    watchFrom(LAST_REVISION);
    catchingUp.start();
    const eventsPerTurn: number[] = [];
    for (let turn = 0; turn < 20; turn += 1) {
      await nextTurn();
      if (events.length > 0) eventsPerTurn.push(events.splice(0).length);
    }
    expect(eventsPerTurn).to.deep.equal([1_024, 1_024]);
  });

  it("splits the work for thousands of range watchers over several reads, but not that for single keys (C7)", async () => {
    for (const [range, isSplit] of [
      [OTHER_RANGE, true],
      [OTHER_KEY, false],
    ] as const) {
      const { reads, replay, watchFrom } = setUp({ changesPerRevision: 4_096 });
      for (let added = 0; added < 2_000; added += 1) watchFrom(LAST_REVISION, range);
      await replay();
      expect(reads.length > 1).to.equal(isSplit);
    }
  });
});
