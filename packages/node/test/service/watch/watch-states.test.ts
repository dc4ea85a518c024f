// A watch is either live, and gets changes as the store publishes them, or behind, and reads them from the store's
// history. In the fake store, `apply` makes changes readable and `tell` publishes them.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { itLong, until } from "@raftkv/kit";
import { Op, prefixRange, singleKey } from "@raftkv/protocol";
import type { KeyRange, WatchRequest } from "@raftkv/protocol";
import type { Change } from "@raftkv/store";
import { NativeWatches } from "../../../dist/native/watches.js";
import { Watches } from "../../../dist/service/watch/watches.js";
import { seededRandom } from "../../support/random.js";
import { ScriptedOutlet, ScriptedStore, nameOf } from "../../support/watched-store.js";
import type { Write } from "../../support/watched-store.js";

const UNSENT_MAX = 300_000;
const PROGRESS_MS = 1_000;
const small = Buffer.from("v");
const large = Buffer.alloc(100_000, "L");

function request(watchId: number, range: KeyRange, more: Partial<WatchRequest> = {}): WatchRequest {
  return {
    op: Op.watch,
    requestId: watchId,
    deadlineMs: 0,
    watchId,
    range,
    fromRevision: 0,
    wantPrevious: false,
    noPut: false,
    noDelete: false,
    progress: false,
    ...more,
  };
}
const key = (name: string): KeyRange => singleKey(Buffer.from(name));
const prefix = (name: string): KeyRange => prefixRange(Buffer.from(name));

describe("Watches (F6)", () => {
  let store: ScriptedStore;
  let serving: boolean;
  let watches: Watches;
  let native: NativeWatches;
  let sink: ScriptedOutlet;
  let failures: unknown[];

  beforeEach(() => {
    store = new ScriptedStore();
    serving = true;
    failures = [];
    sink = new ScriptedOutlet();
    watches = new Watches({
      users: () => null,
      onDenied: () => undefined,
      unsentBytesMax: UNSENT_MAX,
      progressMs: PROGRESS_MS,
      store: () => (serving ? store : null),
      whyNot: () => null,
      onFailed: (error) => failures.push(error),
    });
    const limits = { watchesPerConnection: 100 };
    native = new NativeWatches({ watches, limits, replay: () => null, requestTimeoutMs: 1 } as never);
    watches.applied();
  });
  afterEach(() => expect(failures).to.deep.equal([]));

  /** Applies and publishes one revision per argument. A write is [key, value], where null deletes the key. */
  function write(...transactions: readonly Write[][]): void {
    store.apply(transactions);
    store.tell();
    watches.applied();
  }
  async function settled(): Promise<void> {
    for (let turn = 0; watches.behind > 0; turn += 1) {
      expect(turn, "turns until all are live").to.be.below(5_000);
      watches.tick(0);
      await nextTurn();
    }
  }
  // Describes a watch's events as "revision kind key".
  const seen = (watchId: number): string[] =>
    sink.events(watchId).map((event) => `${event.modRevision} ${event.kind} ${nameOf(event)}`);

  it("sends a live watch its own events after the reply's revision, without reading the store", () => {
    write([["a", small]]);
    native.serve(request(1, key("a")), sink);
    expect(sink.replies).to.deep.equal([[1, Op.watch, 1]]);
    write([["b", small]], [["a", small]], [["a", null]]);
    expect(seen(1)).to.deep.equal(["3 put a", "4 delete a"]);
    expect(store.reads).to.equal(0);
  });

  it("keeps each of several large transactions in a batch whole", () => {
    native.serve(request(1, prefix("k")), sink);
    const writes = Array.from({ length: 200 }, (_, i): Write => [`k${i}`, small]);
    write(writes, writes, writes);
    expect(sink.events(1)).to.have.length(600);
    checkFrames(1, store.all);
  });

  // A hundred watches of 60,000 changes exceed the 4 million matches of one pass, so the store must be read twice.
  itLong("does not match a huge transaction against all lagging watches in one pass (C7)", async () => {
    let unsentBytes = 0;
    Object.defineProperty(sink, "unsentBytes", { get: () => unsentBytes });
    store.apply([Array.from({ length: 60_000 }, (_, i): Write => [`k${i}`, small])]);
    watches.applied();
    for (let id = 1; id <= 100; id += 1) native.serve(request(id, prefix("k"), { fromRevision: 1 }), sink);
    // The connection now looks full, so each watch is set aside as soon as its turn comes.
    unsentBytes = Infinity;
    for (let turn = 0; turn < 500 && store.reads < 2; turn += 1) await nextTurn();
    expect(store.reads).to.equal(2);
  });

  for (const turns of [0, 1, 2, 3]) {
    it(`pauses while the store is unavailable, ${turns} turns into catching up, and then resumes`, async () => {
      write([["a", small]], [["a", small]]);
      native.serve(request(1, key("a"), { fromRevision: 1, wantPrevious: true }), sink);
      for (let turn = 0; turn < turns; turn += 1) await nextTurn();
      serving = false;
      const before = seen(1);
      for (let turn = 0; turn < 5; turn += 1) await nextTurn();
      expect(seen(1)).to.deep.equal(before);
      serving = true;
      await settled();
      expect(seen(1)).to.deep.equal(["1 put a", "2 put a"]);
    });
  }

  it("replays past revisions from the store, and goes live without a gap or a repeat", async () => {
    write([["a", small]], [["a", small]]);
    native.serve(request(1, prefix("a"), { fromRevision: 2, progress: true }), sink);
    expect(watches.behind).to.equal(1);
    write([["a1", small]]);
    await settled();
    write([["a2", small]]);
    expect(seen(1)).to.deep.equal(["2 put a", "3 put a1", "4 put a2"]);
  });

  it("sends a progress mark, if requested, after catching up and after an idle interval", async () => {
    write([["a", small]], [["b", small]]);
    native.serve(request(1, key("a"), { fromRevision: 1, progress: true }), sink);
    native.serve(request(2, key("b"), { progress: true }), sink);
    native.serve(request(3, key("c")), sink);
    await settled();
    const marks = (id: number): number[] =>
      sink
        .of(id)
        .flatMap((frame) => (frame.kind === "events" && frame.events.length === 0 ? [frame.revision] : []));
    expect(marks(1)).to.deep.equal([2]);
    write([["b", small]]);
    const later = performance.now() + PROGRESS_MS;
    watches.tick(later);
    expect([marks(1), marks(2)], "both heard something").to.deep.equal([[2], []]);
    write([["x", small]]);
    watches.tick(later + PROGRESS_MS);
    watches.tick(later + 2 * PROGRESS_MS);
    expect([marks(1), marks(2), marks(3)]).to.deep.equal([[2, 4], [4], []]);
  });

  it("sends no change before it is published, although the store already shows it (C8)", async () => {
    write([["a", small]]);
    native.serve(request(1, key("a"), { fromRevision: 1 }), sink);
    store.apply([[["a", small]]]);
    await settled();
    expect(seen(1)).to.deep.equal(["1 put a"]);
    native.serve(request(2, key("a"), { fromRevision: 2 }), sink);
    await settled();
    expect(seen(2)).to.deep.equal([]);
    store.tell();
    expect([seen(1), seen(2)]).to.deep.equal([["1 put a", "2 put a"], ["2 put a"]]);
  });

  it("misses nothing of a batch that was being applied when the first watch opened", async () => {
    write([["a", small]]);
    store.apply([[["a", small]]]);
    native.serve(request(1, key("a")), sink);
    store.apply([[["a", null]]]);
    store.tell();
    watches.applied();
    await settled();
    expect(seen(1)).to.deep.equal(["2 put a", "3 delete a"]);
  });

  it("sends nothing before a start revision that this replica has not reached yet", async () => {
    native.serve(request(1, key("a"), { fromRevision: 3 }), sink);
    write([["a", small]], [["a", small]], [["a", small]]);
    expect(seen(1)).to.deep.equal(["3 put a"]);
  });

  it("continues in a snapshot's new store, and ends the watches that need compacted history", async () => {
    write([["a", small]]);
    native.serve(request(1, key("a")), sink);
    native.serve(request(2, key("a"), { fromRevision: 1 }), sink);
    store.closed = true;
    serving = false;
    const before = store;
    await nextTurn();
    store = new ScriptedStore();
    for (const change of before.all) store.apply([[[nameOf(change), small]]]);
    store.apply([[["a", null]], [["b", small]]]);
    store.tell();
    store.floor = 1;
    serving = true;
    watches.applied();
    await settled();
    expect(seen(1)).to.deep.equal(["2 delete a"]);
    expect(sink.of(2).at(-1)).to.deep.include({ kind: "watchEnd", watchId: 2 });
    expect(sink.of(2).at(-1)).to.have.nested.include({ "refusal.code": "COMPACTED", "refusal.floor": 1 });
    expect(watches.size).to.equal(1);
    write([["a", small]]);
    expect(seen(1)).to.deep.equal(["2 delete a", "4 put a"]);
  });

  it("bounds the memory for a client that does not read, and resumes within a transaction", async () => {
    sink.reads = false;
    native.serve(request(1, prefix(""), { wantPrevious: true }), sink);
    const writes: Write[] = Array.from({ length: 30 }, (_, i) => [`k${i}`, large]);
    write(writes, [["z", small]]);
    for (let i = 0; i < 20; i += 1) write(writes);
    expect(watches.behind).to.equal(1);
    expect(sink.unsentBytesMost).to.be.below(UNSENT_MAX + 300_000);
    const first = sink.of(1).at(-1);
    expect(first).to.deep.include({ kind: "events", revision: 1, moreOfRevision: true });
    while (watches.behind > 0) {
      sink.readAll();
      watches.tick(0);
      await nextTurn();
    }
    expect(sink.unsentBytesMost).to.be.below(UNSENT_MAX + 300_000);
    expect(seen(1)).to.deep.equal(store.all.map((change) => `${change.revision} put ${nameOf(change)}`));
    checkFrames(1, store.all);
  });

  it("spreads a huge transaction over several turns, and marks its frames as one revision (C5)", async () => {
    const writes = Array.from({ length: 10_000 }, (_, i): Write => [`k${i}`, small]);
    write(writes, [["a", small]]);
    native.serve(request(1, prefix(""), { fromRevision: 1 }), sink);
    let [most, events] = [0, 0];
    while (watches.behind > 0) {
      await nextTurn();
      const sent = sink.events(1).length;
      most = Math.max(most, sent - events);
      events = sent;
    }
    expect(most, "events in one turn").to.be.within(1, 4_000);
    expect(seen(1)).to.deep.equal(store.all.map((change) => `${change.revision} put ${nameOf(change)}`));
    checkFrames(1, store.all);
  });

  it("honours wantPrevious and the filters, and ends a watch on a cancel or a disconnect", () => {
    native.serve(request(1, key("a"), { wantPrevious: true, noPut: true }), sink);
    native.serve(request(2, key("a"), { noDelete: true }), sink);
    write([["a", small]], [["a", null]]);
    expect(seen(1)).to.deep.equal(["2 delete a"]);
    expect(seen(2)).to.deep.equal(["1 put a"]);
    expect(sink.events(1)[0]?.previous).to.deep.include({ value: small, modRevision: 1, version: 1 });
    const cancel = { op: Op.watchCancel, requestId: 9, deadlineMs: 0, watchId: 1 };
    native.serve(cancel, sink);
    expect(sink.replies.at(-1)).to.deep.equal([9, Op.watchCancel]);
    native.serve(request(2, key("b")), sink);
    expect(sink.refusals).to.have.nested.property("[0].code", "INVALID_ARGUMENT");
    expect(watches.size).to.equal(1);
    watches.disconnected(sink);
    expect(watches.size).to.equal(0);
    expect(store.onChanges, "nothing is made of changes that nobody watches").to.equal(null);
  });

  it("includes a previous value that was put before the compaction floor", () => {
    write([["a", small]], [["b", small]], [["b", small]]);
    store.floor = 3;
    native.serve(request(1, key("a"), { wantPrevious: true }), sink);
    write([["a", null]]);
    expect(sink.events(1)[0]?.previous).to.deep.include({ value: small, modRevision: 1, version: 1 });
  });

  describe("with several watches", () => {
    const cancel = (watchId: number): void =>
      native.serve({ op: Op.watchCancel, requestId: 99, deadlineMs: 0, watchId }, sink);
    /** Writes one revision that is larger than a client may leave unread. */
    const flood = (): void => write(Array.from({ length: 8 }, (_, i): Write => [`k${i}`, large]));

    it("keeps a watch when others on the same keys are cancelled or disconnected", () => {
      const gone = new ScriptedOutlet();
      const ranges = [key("a"), key("a"), prefix("a"), prefix("a")];
      for (const on of [gone, sink])
        for (const [at, range] of ranges.entries()) native.serve(request(at + 1, range), on);
      watches.disconnected(gone);
      cancel(1);
      cancel(4);
      expect(watches.size).to.equal(2);
      write([["a", small]]);
      expect([1, 2, 3, 4].map(seen)).to.deep.equal([[], ["1 put a"], ["1 put a"], []]);
      expect(gone.frames).to.deep.equal([]);
    });

    it("includes the previous value only for the watches that asked for it", () => {
      write([["a", small]]);
      const wants = [false, true, false, true];
      for (const [at, wantPrevious] of wants.entries())
        native.serve(request(at + 1, key("a"), { wantPrevious }), sink);
      write([["a", null]]);
      expect(wants.map((_, at) => sink.events(at + 1)[0]?.previous !== null)).to.deep.equal(wants);
    });

    it("resumes a client that reads again, although others are still blocked", async () => {
      const silent = [new ScriptedOutlet(), new ScriptedOutlet()];
      for (const on of [...silent, sink]) {
        on.reads = false;
        native.serve(request(1, prefix("k")), on);
      }
      flood();
      expect(watches.behind).to.equal(3);
      sink.reads = true;
      watches.tick(0);
      await until("it has caught up", () => watches.behind === silent.length);
      expect(seen(1)).to.have.length(8);
      for (const on of silent) expect(on.events(1)).to.have.length.below(8);
    });

    it("resumes a connection's blocked watches after one of them was cancelled", async () => {
      sink.reads = false;
      for (const id of [1, 2, 3]) native.serve(request(id, prefix("k")), sink);
      flood();
      cancel(2);
      expect(watches.behind).to.equal(2);
      sink.reads = true;
      await settled();
      expect([1, 2, 3].map((id) => seen(id).length)).to.deep.equal([8, 0, 8]);
    });

    it("ends only those lagging watches whose own position is compacted", async () => {
      for (let i = 0; i < 4; i += 1) write([["a", small]]);
      store.floor = 2;
      const places = [1, 4, 2, 3];
      for (const from of places) native.serve(request(from, key("a"), { fromRevision: from }), sink);
      await settled();
      expect(places.filter((id) => sink.of(id).at(-1)?.kind === "watchEnd")).to.deep.equal([1, 2]);
      expect([seen(3), seen(4)]).to.deep.equal([["3 put a", "4 put a"], ["4 put a"]]);
    });
  });

  it("delivers each change once, in order and in whole transactions, under a random schedule", async () => {
    const { below, replay } = seededRandom();
    const ranges = [
      key("a"),
      key("b1"),
      prefix("b"),
      prefix(""),
      { start: Buffer.from("a5"), end: Buffer.from("b5") },
    ];
    const outlets = [sink, new ScriptedOutlet(), new ScriptedOutlet()];
    const begun: {
      readonly on: ScriptedOutlet;
      readonly id: number;
      readonly range: KeyRange;
      readonly from: number;
    }[] = [];
    // Each step opens a watch, blocks or drains a client, publishes, ticks, compacts or writes.
    for (let step = 1; step <= 400; step += 1) {
      const on = outlets[below(outlets.length)] ?? sink;
      switch (below(8)) {
        case 0: {
          const range = ranges[below(ranges.length)] ?? key("a");
          const fromRevision = below(2) === 0 ? 0 : store.floor + 1 + below(store.revision - store.floor + 3);
          if (begun.filter((one) => one.on === on).length >= 30) break;
          native.serve(
            request(step, range, { fromRevision, wantPrevious: below(2) === 0, progress: below(2) === 0 }),
            on,
          );
          const told = on.replies.at(-1)?.[2] as number;
          begun.push({ on, id: step, range, from: fromRevision === 0 ? told + 1 : fromRevision });
          break;
        }
        case 1:
          on.reads = !on.reads;
          if (on.reads) on.readAll();
          break;
        case 2:
          on.readAll();
          break;
        case 3:
          store.tell();
          watches.applied();
          break;
        case 4:
          watches.tick(performance.now() + step * PROGRESS_MS);
          break;
        case 5:
          if (below(20) === 0) store.floor = Math.max(store.floor, store.revision - 20);
          await nextTurn();
          break;
        default: {
          const names = new Set(Array.from({ length: 1 + below(6) }, () => `${"abc"[below(3)]}${below(9)}`));
          store.apply([
            [...names].map((name): Write => [name, below(4) === 0 ? null : below(3) === 0 ? large : small]),
          ]);
        }
      }
    }
    store.tell();
    watches.applied();
    for (let turn = 0; watches.behind > 0; turn += 1) {
      expect(turn, replay).to.be.below(10_000);
      for (const one of outlets) one.readAll();
      watches.tick(0);
      await nextTurn();
    }
    // A watch has got all its changes, or a prefix of them if a compaction ended it.
    for (const { on, id, range, from } of begun) {
      const end = range.end === null ? null : Buffer.from(range.end);
      const expected = store.all
        .filter((change) => change.revision >= from && Buffer.compare(change.key, range.start) >= 0)
        .filter((change) => end === null || Buffer.compare(change.key, end) < 0);
      const got = on.events(id).map((event) => `${event.modRevision} ${event.kind} ${nameOf(event)}`);
      const isEnded = on.of(id).at(-1)?.kind === "watchEnd";
      const all = expected.map((change) => `${change.revision} ${change.kind} ${nameOf(change)}`);
      const what = `${replay} watch ${id} from ${from}`;
      expect(got, what).to.deep.equal(isEnded ? all.slice(0, got.length) : all);
      checkFrames(id, expected, on, what);
    }
  });

  /**
   * Checks a watch's frames. `moreOfRevision` must be set exactly if the revision continues in the next frame. A
   * progress mark, which is a frame without events, must lie above all earlier events and below all later ones.
   */
  function checkFrames(id: number, expected: readonly Change[], on = sink, what = ""): void {
    let at = 0;
    let promised = 0;
    for (const frame of on.of(id)) {
      if (frame.kind !== "events") continue;
      const first = frame.events[0]?.modRevision ?? frame.revision;
      expect(first, `${what}: behind what was promised`).to.be.above(promised);
      at += frame.events.length;
      const goesOn = expected[at]?.revision === frame.revision;
      if (frame.events.length === 0) {
        expect(expected[at]?.revision ?? Infinity, `${what}: a mark too early`).to.be.above(frame.revision);
      } else expect(frame.moreOfRevision, `${what}: torn at ${frame.revision}`).to.equal(goesOn);
      promised = frame.moreOfRevision ? frame.revision - 1 : frame.revision;
    }
  }
});
