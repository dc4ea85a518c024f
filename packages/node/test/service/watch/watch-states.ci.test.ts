// A watch is either live, and gets changes as the store publishes them, or behind, and reads them from the store's
// history. In the fake store, `apply` makes changes readable and `tell` publishes them. `host.write` does both, with
// one revision per argument. A fake client leaves its frames unread while its `reads` is false.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { prefixRange, singleKey } from "@raftkv/base";
import type { KeyRange, NodeFrame } from "@raftkv/protocol";
import type { Change } from "@raftkv/store";
import { seededRandom } from "../../support/random.js";
import { CANCEL_REQUEST_ID, PROGRESS_MS, UNSENT_BYTES_MAX, WatchHost } from "../../support/watch-host.js";
import { ScriptedOutlet, ScriptedStore, nameOf } from "../../support/watched-store.js";
import type { Write } from "../../support/watched-store.js";

const small = Buffer.from("v");
const large = Buffer.alloc(100_000, "L");
/** The events that take a client over its limit are still sent. */
const OVERSHOOT_BYTES_MAX = 3 * large.length;

const key = (name: string): KeyRange => singleKey(Buffer.from(name));
const prefix = (name: string): KeyRange => prefixRange(Buffer.from(name));
const put = (name: string): Write => [name, small];
const remove = (name: string): Write => [name, null];
/** Returns puts of the keys k0, k1 and so on. */
const putsOf = (count: number, value: Buffer): Write[] =>
  Array.from({ length: count }, (_, i): Write => [`k${i}`, value]);
const describeChange = (change: Change): string => `${change.revision} ${change.kind} ${nameOf(change)}`;

/** The errors that `Watches` has reported. No test may cause one. */
const failures: unknown[] = [];

function setUp() {
  const host = new WatchHost((error) => failures.push(error));
  return { client: host.client, host, store: host.store, watches: host.watches };
}

/**
 * Checks a watch's frames. `moreOfRevision` must be set exactly if the revision continues in the next frame. A
 * progress mark, which is a frame without events, must lie above all earlier events and below all later ones.
 */
function checkFrames(frames: readonly NodeFrame[], expected: readonly Change[], what = ""): void {
  let eventsSent = 0;
  let completeThrough = 0;
  for (const frame of frames) {
    if (frame.kind !== "events") continue;
    const { events, moreOfRevision, revision } = frame;
    const firstRevision = events[0]?.modRevision ?? revision;
    expect(firstRevision, `${what}: behind what was promised`).to.be.above(completeThrough);
    eventsSent += events.length;
    const nextRevision = expected[eventsSent]?.revision ?? Infinity;
    if (events.length === 0) expect(nextRevision, `${what}: a mark too early`).to.be.above(revision);
    else expect(moreOfRevision, `${what}: torn at ${revision}`).to.equal(nextRevision === revision);
    completeThrough = moreOfRevision ? revision - 1 : revision;
  }
}

describe("Watches (F6)", () => {
  afterEach(() => expect(failures.splice(0)).to.deep.equal([]));

  it("divides a small memory among the clients that do not read (C7)", () => {
    const host = new WatchHost((error) => failures.push(error), 1_000_000);
    const clients = Array.from({ length: 20 }, () => Object.assign(new ScriptedOutlet(), { reads: false }));
    for (const client of clients) host.open(1, prefix("k"), {}, client);
    host.write(putsOf(200, Buffer.alloc(5_000)));
    const unsent = clients.map(({ unsentBytes }) => unsentBytes);
    expect(Math.min(...unsent)).to.be.above(0);
    expect(unsent.reduce((sum, bytes) => sum + bytes)).to.be.at.most(2_000_000);
  });

  it("divides it too when those clients get their events in turn (C7)", () => {
    const host = new WatchHost((error) => failures.push(error), 1_000_000);
    const clients = Array.from({ length: 20 }, () => Object.assign(new ScriptedOutlet(), { reads: false }));
    clients.forEach((client, at) => host.open(1, key(`k${at}`), {}, client));
    for (let at = 0; at < 1_000; at += 1) host.write([[`k${at % 20}`, Buffer.alloc(5_000)]]);
    expect(clients.reduce((sum, { unsentBytes }) => sum + unsentBytes, 0)).to.be.within(500_000, 2_000_000);
  });

  it("reads a large revision once, however often and wherever its watches have to wait (C5, F6)", async () => {
    const { host, store } = setUp();
    const clients = [0, 1].map(() => Object.assign(new ScriptedOutlet(), { reads: false }));
    host.write(putsOf(6_000, Buffer.alloc(500)));
    const ranges = [prefix("k"), prefix("k5"), key("k5999")];
    for (const client of clients)
      for (const [id, range] of ranges.entries()) host.open(id, range, { fromRevision: 1 }, client);
    for (let turn = 0; host.watches.behind > 0; turn += 1) {
      expect(turn).to.be.below(5_000);
      for (const [at, client] of clients.entries()) if (turn % (5 + 12 * at) === 0) client.readAll();
      host.watches.tick(0);
      await nextTurn();
    }
    for (const client of clients)
      for (const [id, name] of ["k", "k5", "k5999"].entries()) {
        const expected = store.all.filter((change) => nameOf(change).startsWith(name));
        expect(host.seenBy(id, client)).to.deep.equal(expected.map(describeChange));
        checkFrames(client.of(id), expected);
      }
    expect(store.reads).to.equal(1);
  });

  it("sends a live watch its own events after the reply's revision, without reading the store", () => {
    const { client, host, store } = setUp();
    host.write([put("a")]);
    host.open(1, key("a"));
    const [requestId, revision] = [1, 1];
    expect(client.replies).to.deep.equal([[requestId, Op.watch, revision]]);
    host.write([put("b")], [put("a")], [remove("a")]);
    expect(host.seenBy(1)).to.deep.equal(["3 put a", "4 delete a"]);
    expect(store.reads).to.equal(0);
  });

  it("keeps each of several large transactions in a batch whole", () => {
    const { client, host, store } = setUp();
    host.open(1, prefix("k"));
    const writes = putsOf(200, small);
    host.write(writes, writes, writes);
    expect(client.events(1)).to.have.length(3 * 200);
    checkFrames(client.of(1), store.all);
  });

  // A hundred watches of 60,000 changes exceed the 4 million matches of one pass, so the store must be read twice.
  it("does not match a huge transaction against all lagging watches in one pass (C7)", async () => {
    const host = new WatchHost((error) => failures.push(error), 1_000_000);
    const { client, store, watches } = host;
    let unsentBytes = 0;
    Object.defineProperty(client, "unsentBytes", { get: () => unsentBytes });
    store.apply([putsOf(2_000, Buffer.alloc(500)), putsOf(60_000, small)]);
    watches.applied();
    // Another client stops within the first revision. There is no room to keep the second too, so each pass reads it.
    const stopped = Object.assign(new ScriptedOutlet(), { reads: false });
    host.open(1, prefix("k"), { fromRevision: 1 }, stopped);
    await until("the first revision is kept", () => stopped.unsentBytes > 0);
    store.reads = 0;
    for (let id = 1; id <= 100; id += 1) host.open(id, prefix("k"), { fromRevision: 2 });
    // The connection now looks full, so each watch is set aside as soon as its turn comes.
    unsentBytes = Infinity;
    for (let turn = 0; turn < 500 && store.reads < 2; turn += 1) await nextTurn();
    expect(store.reads).to.equal(2);
  });

  for (const turns of [0, 1, 2, 3]) {
    it(`pauses while the store is unavailable, ${turns} turns into catching up, and then resumes`, async () => {
      const { host } = setUp();
      host.write([put("a")], [put("a")]);
      host.open(1, key("a"), { fromRevision: 1, wantPrevious: true });
      for (let turn = 0; turn < turns; turn += 1) await nextTurn();
      host.isStoreAvailable = false;
      const before = host.seenBy(1);
      for (let turn = 0; turn < 5; turn += 1) await nextTurn();
      expect(host.seenBy(1)).to.deep.equal(before);
      host.isStoreAvailable = true;
      await host.untilAllLive();
      expect(host.seenBy(1)).to.deep.equal(["1 put a", "2 put a"]);
    });
  }

  it("replays past revisions from the store, and goes live without a gap or a repeat", async () => {
    const { host, watches } = setUp();
    host.write([put("a")], [put("a")]);
    host.open(1, prefix("a"), { fromRevision: 2, progress: true });
    expect(watches.behind).to.equal(1);
    host.write([put("a1")]);
    await host.untilAllLive();
    host.write([put("a2")]);
    expect(host.seenBy(1)).to.deep.equal(["2 put a", "3 put a1", "4 put a2"]);
  });

  it("sends a progress mark, if requested, after catching up and after an idle interval", async () => {
    const { client, host, watches } = setUp();
    host.write([put("a")], [put("b")]);
    host.open(1, key("a"), { fromRevision: 1, progress: true });
    host.open(2, key("b"), { progress: true });
    host.open(3, key("c"));
    await host.untilAllLive();
    const marks = (id: number): number[] =>
      client
        .of(id)
        .flatMap((frame) => (frame.kind === "events" && frame.events.length === 0 ? [frame.revision] : []));
    expect(marks(1), "after catching up").to.deep.equal([2]);

    // Watch 1 has had its mark in this interval, and watch 2 gets an event, so neither is idle.
    host.write([put("b")]);
    const later = performance.now() + PROGRESS_MS;
    watches.tick(later);
    expect([marks(1), marks(2)]).to.deep.equal([[2], []]);

    // Revision 4 matches no watch.
    host.write([put("x")]);
    watches.tick(later + PROGRESS_MS);
    watches.tick(later + 2 * PROGRESS_MS);
    expect(marks(1)).to.deep.equal([2, 4]);
    expect(marks(2)).to.deep.equal([4]);
    expect(marks(3), "it asked for none").to.deep.equal([]);
  });

  it("sends no change before it is published, although the store already shows it (C8)", async () => {
    const { host, store } = setUp();
    host.write([put("a")]);
    host.open(1, key("a"), { fromRevision: 1 });
    store.apply([[put("a")]]);
    await host.untilAllLive();
    expect(host.seenBy(1)).to.deep.equal(["1 put a"]);
    host.open(2, key("a"), { fromRevision: 2 });
    await host.untilAllLive();
    expect(host.seenBy(2)).to.deep.equal([]);
    store.tell();
    expect([host.seenBy(1), host.seenBy(2)]).to.deep.equal([["1 put a", "2 put a"], ["2 put a"]]);
  });

  it("misses nothing of a batch that was being applied when the first watch opened", async () => {
    const { host, store } = setUp();
    host.write([put("a")]);
    store.apply([[put("a")]]);
    host.open(1, key("a"));
    store.apply([[remove("a")]]);
    host.publish();
    await host.untilAllLive();
    expect(host.seenBy(1)).to.deep.equal(["2 put a", "3 delete a"]);
  });

  it("sends nothing before a start revision that this replica has not reached yet", async () => {
    const { host } = setUp();
    host.open(1, key("a"), { fromRevision: 3 });
    host.write([put("a")], [put("a")], [put("a")]);
    expect(host.seenBy(1)).to.deep.equal(["3 put a"]);
  });

  it("continues in a snapshot's new store, and ends the watches that need compacted history", async () => {
    const { client, host, watches } = setUp();
    host.write([put("a")]);
    host.open(1, key("a"));
    host.open(2, key("a"), { fromRevision: 1 });
    host.store.closed = true;
    host.isStoreAvailable = false;
    await nextTurn();

    // The snapshot has revision 1, which is compacted and which watch 2 still needs, and new revisions 2 and 3.
    const restored = new ScriptedStore();
    restored.apply([[put("a")], [remove("a")], [put("b")]]);
    restored.tell();
    restored.floor = 1;
    host.store = restored;
    host.isStoreAvailable = true;
    watches.applied();
    await host.untilAllLive();
    expect(host.seenBy(1)).to.deep.equal(["2 delete a"]);
    expect(client.of(2).at(-1)).to.deep.include({ kind: "watchEnd", watchId: 2 });
    expect(client.of(2).at(-1)).to.have.nested.include({ "refusal.code": "COMPACTED", "refusal.floor": 1 });
    expect(watches.size).to.equal(1);
    host.write([put("a")]);
    expect(host.seenBy(1)).to.deep.equal(["2 delete a", "4 put a"]);
  });

  it("bounds the memory for a client that does not read, and resumes within a transaction", async () => {
    const { client, host, store, watches } = setUp();
    client.reads = false;
    host.open(1, prefix(""), { wantPrevious: true });
    const writes = putsOf(30, large);
    host.write(writes, [put("z")]);
    for (let i = 0; i < 20; i += 1) host.write(writes);
    expect(watches.behind).to.equal(1);
    expect(client.unsentBytesMost).to.be.below(UNSENT_BYTES_MAX + OVERSHOOT_BYTES_MAX);
    const first = client.of(1).at(-1);
    expect(first).to.deep.include({ kind: "events", revision: 1, moreOfRevision: true });
    while (watches.behind > 0) {
      client.readAll();
      watches.tick(0);
      await nextTurn();
    }
    expect(client.unsentBytesMost).to.be.below(UNSENT_BYTES_MAX + OVERSHOOT_BYTES_MAX);
    expect(host.seenBy(1)).to.deep.equal(store.all.map(describeChange));
    checkFrames(client.of(1), store.all);
  });

  it("spreads a huge transaction over several turns, and marks its frames as one revision (C5)", async () => {
    const { client, host, store, watches } = setUp();
    const writes = putsOf(10_000, small);
    host.write(writes, [put("a")]);
    host.open(1, prefix(""), { fromRevision: 1 });
    let eventsInTurnMost = 0;
    let eventsBefore = 0;
    while (watches.behind > 0) {
      await nextTurn();
      const events = client.events(1).length;
      eventsInTurnMost = Math.max(eventsInTurnMost, events - eventsBefore);
      eventsBefore = events;
    }
    expect(eventsInTurnMost).to.be.within(1, 4_000);
    expect(host.seenBy(1)).to.deep.equal(store.all.map(describeChange));
    checkFrames(client.of(1), store.all);
  });

  it("honours wantPrevious and the filters", () => {
    const { client, host } = setUp();
    host.open(1, key("a"), { wantPrevious: true, noPut: true });
    host.open(2, key("a"), { noDelete: true });
    host.write([put("a")], [remove("a")]);
    expect(host.seenBy(1)).to.deep.equal(["2 delete a"]);
    expect(host.seenBy(2)).to.deep.equal(["1 put a"]);
    expect(client.events(1)[0]?.previous).to.deep.include({ value: small, modRevision: 1, version: 1 });
  });

  it("ends a watch on a cancel or a disconnect, and refuses an id that is in use", () => {
    const { client, host, store, watches } = setUp();
    host.open(1, key("a"));
    host.open(2, key("a"));
    host.cancel(1);
    expect(client.replies.at(-1)).to.deep.equal([CANCEL_REQUEST_ID, Op.watchCancel]);
    host.open(2, key("b"));
    expect(client.refusals).to.have.nested.property("[0].code", "INVALID_ARGUMENT");
    expect(watches.size).to.equal(1);
    watches.disconnected(client);
    expect(watches.size).to.equal(0);
    expect(store.onChanges, "nothing is made of changes that nobody watches").to.equal(null);
  });

  it("includes a previous value that was put before the compaction floor", () => {
    const { client, host, store } = setUp();
    host.write([put("a")], [put("b")], [put("b")]);
    store.floor = 3;
    host.open(1, key("a"), { wantPrevious: true });
    host.write([remove("a")]);
    expect(client.events(1)[0]?.previous).to.deep.include({ value: small, modRevision: 1, version: 1 });
  });

  describe("with several watches", () => {
    /** One revision that is larger than a client may leave unread. */
    const FLOOD = putsOf(8, large);

    it("keeps a watch when others on the same keys are cancelled or disconnected", () => {
      const { client, host, watches } = setUp();
      const gone = new ScriptedOutlet();
      const ranges = [key("a"), key("a"), prefix("a"), prefix("a")];
      for (const outlet of [gone, client])
        for (const [at, range] of ranges.entries()) host.open(at + 1, range, {}, outlet);
      watches.disconnected(gone);
      host.cancel(1);
      host.cancel(4);
      expect(watches.size).to.equal(2);
      host.write([put("a")]);
      expect([1, 2, 3, 4].map((id) => host.seenBy(id))).to.deep.equal([[], ["1 put a"], ["1 put a"], []]);
      expect(gone.frames).to.deep.equal([]);
    });

    it("includes the previous value only for the watches that asked for it", () => {
      const { client, host } = setUp();
      host.write([put("a")]);
      const wants = [false, true, false, true];
      for (const [at, wantPrevious] of wants.entries()) host.open(at + 1, key("a"), { wantPrevious });
      host.write([remove("a")]);
      expect(wants.map((_, at) => client.events(at + 1)[0]?.previous !== null)).to.deep.equal(wants);
    });

    it("resumes a client that reads again, although others are still blocked", async () => {
      const { client, host, watches } = setUp();
      const silent = [new ScriptedOutlet(), new ScriptedOutlet()];
      for (const outlet of [...silent, client]) {
        outlet.reads = false;
        host.open(1, prefix("k"), {}, outlet);
      }
      host.write(FLOOD);
      expect(watches.behind).to.equal(3);
      client.reads = true;
      watches.tick(0);
      await until("it has caught up", () => watches.behind === silent.length);
      expect(host.seenBy(1)).to.have.length(8);
      for (const outlet of silent) expect(outlet.events(1)).to.have.length.below(8);
    });

    it("resumes a connection's blocked watches after one of them was cancelled", async () => {
      const { client, host, watches } = setUp();
      client.reads = false;
      for (const id of [1, 2, 3]) host.open(id, prefix("k"));
      host.write(FLOOD);
      host.cancel(2);
      expect(watches.behind).to.equal(2);
      client.reads = true;
      await host.untilAllLive();
      expect([1, 2, 3].map((id) => host.seenBy(id).length)).to.deep.equal([8, 0, 8]);
    });

    it("ends only those lagging watches whose own position is compacted", async () => {
      const { client, host, store } = setUp();
      for (let i = 0; i < 4; i += 1) host.write([put("a")]);
      store.floor = 2;
      // Each watch has its start revision as its id.
      const ids = [1, 4, 2, 3];
      for (const id of ids) host.open(id, key("a"), { fromRevision: id });
      await host.untilAllLive();
      expect(ids.filter((id) => client.of(id).at(-1)?.kind === "watchEnd")).to.deep.equal([1, 2]);
      expect(host.seenBy(3)).to.deep.equal(["3 put a", "4 put a"]);
      expect(host.seenBy(4)).to.deep.equal(["4 put a"]);
    });
  });

  it("delivers each change once, in order and in whole transactions, under a random schedule", async () => {
    const schedule = new RandomSchedule(setUp().host);
    for (let step = 1; step <= 400; step += 1) await schedule.takeStep(step);
    await schedule.deliverTheRest();
    schedule.checkEveryWatch();
  });
});

const RANGES = [
  key("a"),
  key("b1"),
  prefix("b"),
  prefix(""),
  { start: Buffer.from("a5"), end: Buffer.from("b5") },
];

function contains({ start, end }: KeyRange, name: Uint8Array): boolean {
  return Buffer.compare(name, start) >= 0 && (end === null || Buffer.compare(name, end) < 0);
}

/** Three clients open watches and stop and resume reading, while the store is written and compacted. */
class RandomSchedule {
  readonly #random = seededRandom();
  readonly #host: WatchHost;
  readonly #clients: ScriptedOutlet[];
  readonly #opened: { client: ScriptedOutlet; id: number; range: KeyRange; firstRevision: number }[] = [];

  constructor(host: WatchHost) {
    this.#host = host;
    this.#clients = [host.client, new ScriptedOutlet(), new ScriptedOutlet()];
  }

  async takeStep(step: number): Promise<void> {
    const { below } = this.#random;
    const { store, watches } = this.#host;
    const client = this.#clients[below(this.#clients.length)] ?? this.#host.client;
    switch (below(8)) {
      case 0:
        this.#openWatch(client, step);
        break;
      case 1:
        client.reads = !client.reads;
        if (client.reads) client.readAll();
        break;
      case 2:
        client.readAll();
        break;
      case 3:
        this.#host.publish();
        break;
      case 4:
        watches.tick(performance.now() + step * PROGRESS_MS);
        break;
      case 5:
        if (below(20) === 0) store.floor = Math.max(store.floor, store.revision - 20);
        await nextTurn();
        break;
      default:
        store.apply([this.#drawTransaction()]);
    }
  }

  async deliverTheRest(): Promise<void> {
    const { watches } = this.#host;
    this.#host.publish();
    for (let turn = 0; watches.behind > 0; turn += 1) {
      expect(turn, this.#random.replay).to.be.below(10_000);
      for (const client of this.#clients) client.readAll();
      watches.tick(0);
      await nextTurn();
    }
  }

  /** A watch must have got all its changes, or a prefix of them if a compaction ended it. */
  checkEveryWatch(): void {
    for (const { client, id, range, firstRevision } of this.#opened) {
      const changes = this.#host.store.all.filter(
        (change) => change.revision >= firstRevision && contains(range, change.key),
      );
      const seen = this.#host.seenBy(id, client);
      const isEnded = client.of(id).at(-1)?.kind === "watchEnd";
      const expected = isEnded ? changes.slice(0, seen.length) : changes;
      const what = `${this.#random.replay} watch ${id} from ${firstRevision}`;
      expect(seen, what).to.deep.equal(expected.map(describeChange));
      checkFrames(client.of(id), changes, what);
    }
  }

  /** The watch starts now, or anywhere from just above the floor to three revisions in the future. */
  #openWatch(client: ScriptedOutlet, id: number): void {
    const { below } = this.#random;
    const { floor, revision } = this.#host.store;
    const range = RANGES[below(RANGES.length)] ?? key("a");
    const startsNow = below(2) === 0;
    const fromRevision = startsNow ? 0 : floor + 1 + below(revision - floor + 3);
    if (this.#opened.filter((watch) => watch.client === client).length >= 30) return;
    const options = { fromRevision, wantPrevious: below(2) === 0, progress: below(2) === 0 };
    this.#host.open(id, range, options, client);
    const revisionInReply = client.replies.at(-1)?.[2] as number;
    this.#opened.push({ client, id, range, firstRevision: startsNow ? revisionInReply + 1 : fromRevision });
  }

  #drawTransaction(): Write[] {
    const { below } = this.#random;
    const names = new Set(Array.from({ length: 1 + below(6) }, () => `${"abc"[below(3)]}${below(9)}`));
    return [...names].map((name): Write => {
      if (below(4) === 0) return remove(name);
      return [name, below(3) === 0 ? large : small];
    });
  }
}
