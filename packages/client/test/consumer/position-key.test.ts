import { mock } from "node:test";
import { closeWithTest, codeOf, failure, standIn } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { PositionKey } from "../../dist/consumer/position-key.js";
import { digestOf, textOf } from "../../dist/consumer/position.js";
import { ChunkSource } from "../../dist/reading/chunk-source.js";
import { StreamReading } from "../../dist/reading/reading.js";
import { warningsOf } from "../support/warnings.js";
import { toReadPlan } from "../../dist/reading/read-plan.js";
import type { Start } from "../../dist/reading/read-plan.js";

// `PositionKey` manages the key that stores a consumer's position: the `next` record to handle, and the id of its
// `stream`. `settle` creates the position, or adjusts it if the stream was recreated or imported.
// A position recognises its stream by the id, which counts only in an "original" that a consumer wrote, or else by the
// `timestampMs` and `digest` of the last consumed record. An import copies the key before the records, and may lower
// their timestamps but never raises them. Release 0.2.0 stored only `next` and `timestampMs`.

/** All records of this stream are trimmed, so a position has to be judged without them. */
const STREAM = { id: 2, first: 5, next: 5, lastTimestampMs: 100 };
/** A `fromTimestampMs` of 0 selects whichever record is the first. */
const AT_FIRST_RECORD = { next: STREAM.first, stream: STREAM.id, fromTimestampMs: 0 };
const EARLIER_STREAM_ID = 1;

/** Encodes a position as a consumer wrote it to this very key, as opposed to a copy that an import made. */
function original(fields: object): string {
  const position = { next: 3, timestampMs: null, digest: null, stream: null, fromTimestampMs: null };
  return textOf({ ...position, ...fields }, 0, { createRevision: 1, version: 1 });
}

/** What a read of the key at each revision finds. All other revisions are compacted. */
type History = Record<number, string | Error>;

/** Fakes a client that has at most one key, which every transaction overwrites. Its version is its revision. */
function clientWithKey(key: { text: string | null; version: number }, history: History) {
  async function get(_key: unknown, { revision }: { revision?: number }) {
    if (revision !== undefined) {
      const found = history[revision] ?? new RaftKvError("COMPACTED", "no history is kept");
      if (found instanceof Error) throw found;
      return { text: () => found };
    }
    const { text, version } = key;
    return text === null ? null : { text: () => text, createRevision: 1, modRevision: version, version };
  }
  const then = ({ op }: { op: { value: Uint8Array } }) => ({
    async commit() {
      key.text = Buffer.from(op.value).toString();
      key.version += 1;
      expect(key.version, "the number of writes").to.be.below(5);
      return { succeeded: true };
    },
  });
  return { get, txn: () => ({ if: () => ({ then }) }) };
}

interface Scene {
  /** The text in the position's key. Without it, the key does not exist. */
  readonly stored?: string;
  readonly keyVersion?: number;
  readonly history?: History;
  /** Null if the stream does not exist. */
  readonly stream?: object | null;
  /** What the stream has become after the first look at it. */
  readonly laterStream?: object | null;
  /** Where a new consumer is asked to start. */
  readonly from?: Start | null;
}

/** Calls `settle`, and returns the position that the key holds afterwards, and whether the consumer may begin. */
async function settle(scene: Scene) {
  const { stored, keyVersion = 2, history = {}, stream = STREAM, laterStream = stream, from = null } = scene;
  const version = stored === undefined ? 0 : keyVersion;
  const client = clientWithKey({ text: stored ?? null, version }, history);
  let looks = 0;
  async function submit(): Promise<object> {
    looks += 1;
    return { revision: 1, chunk: 5, stream: looks === 1 ? stream : laterStream };
  }
  const requests = { submit };
  const noOthers = { submit: async (): Promise<unknown> => ({ more: false, streams: [] }) };
  const context = {
    stm: { client },
    watches: {},
    requests,
    ...noOthers,
    closed: new AbortController().signal,
  };
  const plan = { ...toReadPlan({}, 60_000), from };
  const key = new PositionKey(standIn(context), Buffer.from("s"), Buffer.from("k"), plan);
  const isReady = (await key.settle()) !== null;
  return { ...(await key.read()), isReady };
}

/** Makes every read of a stream yield this record, until the test ends. */
function stubReadsWith(record: object): void {
  // The method is replaced by hand, because Node.js 20's `mock.method` does not restore one whose name is a symbol.
  const realMethods = Object.getOwnPropertyDescriptors(StreamReading.prototype);
  closeWithTest({ close: () => Object.defineProperties(StreamReading.prototype, realMethods) });
  Reflect.set(StreamReading.prototype, Symbol.asyncIterator, async function* () {
    yield record;
  });
}

describe("PositionKey (C12)", () => {
  it("stores the starting position even before the stream exists", async () => {
    for (const { from, position } of [
      { from: { by: "seq", at: 7 }, position: { next: 7, fromTimestampMs: null } },
      { from: { by: "timestampMs", at: 7 }, position: { next: 0, fromTimestampMs: 7 } },
      { from: { by: "last", at: 7 }, position: { next: 0, fromTimestampMs: 0 } },
    ] as const)
      expect(await settle({ stream: null, from })).to.include({ ...position, isReady: false });
  });

  it("keeps a start beyond the stream's end", async () => {
    const bySeq = await settle({ from: { by: "seq", at: 6 } });
    expect(bySeq).to.include({ next: 6, stream: STREAM.id, isReady: true });
    const byTime = await settle({ from: { by: "timestampMs", at: 200 } });
    expect(byTime).to.include({ next: STREAM.next, fromTimestampMs: 200 });
  });

  it("refuses a start that was trimmed", async () => {
    expect(await codeOf(settle({ from: { by: "seq", at: STREAM.first - 1 } }))).to.equal("STREAM_TRIMMED");
  });

  it("starts at the first record if the start covers all records", async () => {
    const withOneRecord = { ...STREAM, next: 6 };
    for (const from of [null, { by: "last", at: 1 }, { by: "timestampMs", at: 50 }] as const)
      expect(await settle({ stream: withOneRecord, from })).to.include(AT_FIRST_RECORD);
  });

  it("keeps a position that may belong to this stream", async () => {
    const bareNumber = "3";
    const withoutStreamId = original({});
    const copyWithForeignId = '{"next":3,"stream":1}';
    for (const stored of [bareNumber, withoutStreamId, original({ stream: STREAM.id }), copyWithForeignId])
      expect(await settle({ stored }), stored).to.include({ next: 3, stream: STREAM.id, isOriginal: true });
  });

  it("starts over in a stream that was created again", async () => {
    // The stream's last timestamp, 100, is later than 99, so the stream is not an unfinished import.
    for (const fields of [{}, { timestampMs: 99 }, { next: 9, timestampMs: 99 }]) {
      const stored = original({ stream: EARLIER_STREAM_ID, ...fields });
      expect(await settle({ stored })).to.include(AT_FIRST_RECORD);
    }
  });

  it("leaves a position alone while an import may still bring its records", async () => {
    // The stream ends before record 5, which the consumer has handled, and has nothing newer than that record.
    const stored = original({ stream: EARLIER_STREAM_ID, next: 6, timestampMs: STREAM.lastTimestampMs });
    expect(await settle({ stored })).to.include({ next: 6, stream: EARLIER_STREAM_ID, isReady: false });
  });

  it("keeps a position of release 0.2.0 that an import created, even after a compaction", async () => {
    // The import has lowered the timestamp of the last consumed record from 100 to 90.
    const stored = '{"next":7,"timestampMs":100}';
    stubReadsWith({ seq: 6, timestampMs: 90, headers: {}, body: Buffer.from("x") });
    const position = await settle({ stored, keyVersion: 1, stream: { ...STREAM, next: 9 } });
    expect(position).to.include({ next: 7, stream: STREAM.id });
  });

  it("rewrites a copied position even if it is right, so that it becomes an original", async () => {
    const stored = JSON.stringify({ next: 3, stream: STREAM.id });
    expect(await settle({ stored })).to.include({ next: 3, isOriginal: true });
  });

  it("does not trust the stream id of a copied position while an import may be running", async () => {
    const stored = JSON.stringify({ next: 6, stream: STREAM.id, timestampMs: STREAM.lastTimestampMs });
    expect(await settle({ stored })).to.include({ next: 6, isReady: false });
  });

  it("reads the record before its start, by which it will recognise the stream", async () => {
    closeWithTest({ close: () => mock.reset() });
    const fetchView = mock.method(ChunkSource.prototype, "fetchView", async () => expect.fail("stop"));
    await failure(settle({ stream: { ...STREAM, next: 9 }, from: { by: "seq", at: 7 } }));
    expect(fetchView.mock.calls[0]?.arguments).to.deep.equal([{ by: "seq", at: 6 }]);
  });

  it("passes the consumer's signal on to its requests", () => {
    const { signal } = new AbortController();
    const optionsOf = (plan: object) =>
      new PositionKey(standIn({}), Buffer.from("s"), Buffer.from("k"), { ...toReadPlan({}, 1), ...plan })
        .options;
    expect(optionsOf({ timeoutMs: 1, signal }).signal).to.equal(signal);
    expect(optionsOf({ timeoutMs: 1, signal: null })).to.deep.equal({ timeoutMs: 1 });
  });
});

describe("PositionKey, in a stream that ends with record 6 (C12)", () => {
  const RECORD = { seq: 6, timestampMs: 100, headers: {}, body: Buffer.from("x") };
  const FULL_STREAM = { ...STREAM, next: 7 };
  const STREAM_BEFORE_RECORD = { ...STREAM, next: 6 };
  const AFTER_RECORD = { next: 7, timestampMs: 100, digest: digestOf(RECORD) };
  const KEPT = { next: 7, warnings: 0 };
  const RESTARTED = { next: STREAM.first, warnings: 0 };
  const RESTARTED_WITH_WARNING = { next: STREAM.first, warnings: 1 };

  /** Encodes the position after the record, as an import has copied it. */
  const copy = (fields: object = {}) => JSON.stringify({ ...AFTER_RECORD, ...fields });
  /** Encodes the position after the record, as a consumer wrote it when the stream had another id. */
  const ofEarlierStream = (fields: object = {}) =>
    original({ ...AFTER_RECORD, stream: EARLIER_STREAM_ID, ...fields });

  /** Returns the record at which the consumer resumes, and the number of warnings. */
  async function resume(scene: Scene) {
    let next: number | undefined;
    const warnings = await warningsOf(async () => {
      next = (await settle({ stream: FULL_STREAM, ...scene })).next;
    });
    return { next, warnings: warnings.length };
  }

  beforeEach(() => stubReadsWith(RECORD));
  afterEach(() => mock.reset());

  it("starts a new consumer at the end if it asks for none of the last records", async () => {
    expect(await settle({ stream: FULL_STREAM, from: { by: "last", at: 0 } })).to.include(AFTER_RECORD);
  });

  it("asks the cluster where a starting time lies", async () => {
    const peek = mock.method(ChunkSource.prototype, "peek");
    await settle({ stream: FULL_STREAM, from: { by: "timestampMs", at: 50 } });
    expect(peek.mock.calls[0]?.arguments).to.deep.equal([{ by: "time", at: 50 }]);
  });

  it("keeps a position whose last record it recognises, or that is a bare number", async () => {
    for (const stored of [ofEarlierStream(), copy(), "7"])
      expect(await resume({ stored }), stored).to.deep.equal(KEPT);
  });

  it("starts over with a warning if the record differs, even if a copy has this stream's id", async () => {
    const stored = copy({ digest: "another", stream: STREAM.id });
    expect(await resume({ stored })).to.deep.equal(RESTARTED_WITH_WARNING);
  });

  it("starts over silently if the record is newer than the position", async () => {
    const stored = copy({ timestampMs: RECORD.timestampMs - 1 });
    expect(await resume({ stored })).to.deep.equal(RESTARTED);
  });

  it("accepts a lowered timestamp only if the position was imported too", async () => {
    const beforeLowering = { timestampMs: RECORD.timestampMs + 1 };
    expect(await resume({ stored: copy(beforeLowering) })).to.deep.equal(KEPT);
    const stored = ofEarlierStream(beforeLowering);
    expect(await resume({ stored })).to.deep.equal(RESTARTED_WITH_WARNING);
  });

  it("takes a position of release 0.2.0 for imported only if it has overwritten an equal one", async () => {
    // The key holds this at revision 3, and `earlier` gives its texts by revision. Missing ones are compacted.
    const stored = '{"next":7,"timestampMs":101}';
    const resumeWith = (earlier: History) =>
      resume({ stored, keyVersion: 3, history: { ...earlier, 3: stored } });
    expect(await resumeWith({ 2: stored })).to.deep.equal(KEPT);
    expect(await resumeWith({ 2: "6", 1: "5" })).to.deep.equal(RESTARTED_WITH_WARNING);
    expect(await resumeWith({})).to.deep.equal(RESTARTED_WITH_WARNING);
    const outage = new RaftKvError("UNAVAILABLE", "");
    expect(await failure(resumeWith({ 2: outage }))).to.equal(outage);
  });

  it("waits with a warning for an import to bring the position's records", async () => {
    const scene = { stored: copy(), stream: STREAM_BEFORE_RECORD, laterStream: FULL_STREAM };
    expect(await resume(scene)).to.deep.equal({ next: 7, warnings: 1 });
  });

  it("leaves the position alone if the stream is deleted during that wait", async () => {
    const scene = { stored: copy(), stream: STREAM_BEFORE_RECORD, laterStream: null };
    expect(await resume(scene)).to.deep.equal({ next: 7, warnings: 1 });
  });
});
