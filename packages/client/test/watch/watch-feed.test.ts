// A `WatchFeed` buffers a watch's events, and delivers whole transactions, in order and exactly once (F6).
import { expect } from "chai";
import { WatchFeed } from "../../dist/watch/watch-feed.js";
import { WATCH_OF_ALL } from "../support/plain-parts.js";

const FROM_REVISION = 10;
/** An event with a one-letter key counts as this size, including a fixed overhead. */
const EVENT_BYTES = 200 + 1;
const CHUNK_KEY = `stream\0${"0".repeat(16)}`;

const transaction = (revision: number, ...keys: string[]) =>
  keys.map((key) => ({ kind: "delete" as const, revision, key, kv: null, previous: null }));
type Transaction = ReturnType<typeof transaction>;

function setUp({ skipsStreams = false, queuedBytesMax = Infinity, fromRevision = FROM_REVISION } = {}) {
  const naming = { asText: true, prefixBytes: 0 };
  const options = { naming, fromRevision, queuedBytesMax };
  const feed = new WatchFeed({ ...WATCH_OF_ALL, skipsStreams }, options);
  /** Adds a frame that reaches up to `revision`. With `moreOfRevision`, the next frame continues that revision. */
  const receive = (transactions: Transaction[], frame: { revision: number; moreOfRevision?: boolean }) =>
    feed.add({ transactions: () => transactions, moreOfRevision: false, ...frame });
  /** Empties the buffer, and returns the keys of each transaction. */
  const takeKeys = () => feed.takeWaiting().map((events) => events.map(({ key }) => key));
  return { feed, receive, takeKeys };
}

describe("WatchFeed", () => {
  it("drops the revisions that it has received before", () => {
    const { receive, takeKeys } = setUp();
    receive([transaction(10, "a")], { revision: 10 });
    receive([transaction(10, "a"), transaction(11, "b")], { revision: 11 });
    expect(takeKeys()).to.deep.equal([["a"], ["b"]]);
  });

  it("resumes after the progress that a node reports, but never goes back for a lagging node", () => {
    const { feed, receive } = setUp();
    receive([], { revision: 20 });
    expect(feed.nextRevision).to.equal(21);
    receive([], { revision: 15 });
    expect(feed.nextRevision).to.equal(21);
  });

  it("has started before its first event, even if only a later registration is answered", () => {
    const startAfter = (transactions: Transaction[] | null) => {
      const { feed, receive } = setUp({ fromRevision: 0 });
      if (transactions !== null) receive(transactions, { revision: 30 });
      return feed.registered(59);
    };
    const events = [transaction(28, "a"), transaction(29, "b")];
    expect([startAfter(events), startAfter([]), startAfter(null)]).to.deep.equal([27, 30, 59]);
  });

  it("holds a transaction back until all of it has arrived, and would resume at it", () => {
    const { feed, receive, takeKeys } = setUp();
    receive([transaction(10, "a"), transaction(11, "b")], { revision: 11, moreOfRevision: true });
    expect(takeKeys()).to.deep.equal([["a"]]);
    expect(feed.nextRevision).to.equal(11);
    receive([transaction(11, "c")], { revision: 11 });
    expect(takeKeys()).to.deep.equal([["b", "c"]]);
  });

  it("leaves out the keys of streams on request, and a transaction that has no others", () => {
    const delivered = (options: { skipsStreams: boolean }) => {
      const { receive, takeKeys } = setUp(options);
      receive([transaction(10, CHUNK_KEY), transaction(11, "a", CHUNK_KEY)], { revision: 11 });
      return takeKeys();
    };
    expect(delivered({ skipsStreams: true })).to.deep.equal([["a"]]);
    expect(delivered({ skipsStreams: false })).to.deep.equal([[CHUNK_KEY], ["a", CHUNK_KEY]]);
  });

  it("has room up to half of its limit, and is full beyond the limit", () => {
    const { feed, receive } = setUp({ queuedBytesMax: 2 * EVENT_BYTES });
    const receiveEvent = (revision: number) => receive([transaction(revision, "a")], { revision });
    receiveEvent(10);
    expect(feed).to.include({ hasCapacity: true, isFull: false });
    receiveEvent(11);
    expect(feed).to.include({ hasCapacity: false, isFull: false });
    receiveEvent(12);
    expect(feed).to.include({ hasCapacity: false, isFull: true });
  });

  it("keeps the error of its first end", () => {
    const { feed } = setUp();
    const error = new Error("compacted");
    feed.end(error);
    feed.end(null);
    const outcomes: unknown[] = [];
    feed.take({ took: (items) => outcomes.push(items), failed: (reason) => outcomes.push(reason) });
    expect(outcomes).to.deep.equal([error]);
  });
});
