import { closeWithTest, codeOf } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { PositionKey } from "../../dist/consumer/position-key.js";
import { textOf } from "../../dist/consumer/position.js";
import { StreamReading } from "../../dist/reading/reading.js";

// `PositionKey` manages the key that stores a consumer's position: the `next` record to handle, and the id of its
// `stream`. `settle` creates the position, or adjusts it if the stream was recreated or imported.

/** All records of this stream are trimmed, so a position has to be judged without them. */
const STREAM = { id: 2, first: 5, next: 5, lastTimestampMs: 100 };
const AT_FIRST_RECORD = { next: STREAM.first, stream: STREAM.id, fromTimestampMs: 0 };
const EARLIER_STREAM_ID = 1;

/** Encodes a position as a consumer wrote it to this very key, as opposed to a copy that an import made. */
function original(fields: object): string {
  const position = { next: 3, timestampMs: null, digest: null, stream: null, fromTimestampMs: null };
  return textOf({ ...position, ...fields }, 0, { createRevision: 1, version: 1 } as never);
}

/** Fakes a client that has no history and at most one key, which every transaction overwrites. */
function clientWithKey(key: { text: string | null; version: number }) {
  async function get(_key: unknown, { revision }: { revision?: number }) {
    if (revision !== undefined) throw new RaftKvError("COMPACTED", "no history is kept");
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
  /** Null if the stream does not exist. */
  readonly stream?: object | null;
  /** Where a new consumer is asked to start. */
  readonly from?: object | null;
}

/** Calls `settle`, and returns the position that the key holds afterwards. */
async function settle({ stored, keyVersion = 2, stream = STREAM, from = null }: Scene) {
  const client = clientWithKey({ text: stored ?? null, version: stored === undefined ? 0 : keyVersion });
  const requests = { submit: async () => ({ revision: 1, chunk: 5, stream }) };
  const context = { stm: { client }, watches: {}, requests };
  const plan = { from, id: null, signal: null, endSeq: Infinity };
  const key = new PositionKey(context as never, Buffer.from("s"), Buffer.from("k"), plan as never);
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
    ])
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
    for (const from of [null, { by: "last", at: 1 }, { by: "timestampMs", at: 50 }])
      expect(await settle({ stream: withOneRecord, from })).to.include(AT_FIRST_RECORD);
  });

  it("keeps a position that may belong to this stream", async () => {
    for (const stored of ["3", original({}), original({ stream: STREAM.id }), '{"next":3,"stream":1}'])
      expect(await settle({ stored }), stored).to.include({ next: 3, stream: STREAM.id, isOriginal: true });
  });

  it("starts over in a stream that was created again", async () => {
    for (const fields of [{}, { timestampMs: 99 }, { next: 9, timestampMs: 99 }]) {
      const stored = original({ stream: EARLIER_STREAM_ID, ...fields });
      expect(await settle({ stored })).to.include(AT_FIRST_RECORD);
    }
  });

  it("leaves a position alone while an import may still bring its records", async () => {
    const stored = original({ stream: EARLIER_STREAM_ID, next: 6, timestampMs: STREAM.lastTimestampMs });
    expect(await settle({ stored })).to.include({ next: 6, stream: EARLIER_STREAM_ID, isReady: false });
  });

  it("keeps a position of release 0.2.0 that an import created, even after a compaction", async () => {
    // The import has lowered the timestamp of the last consumed record from 100 to 90.
    const stored = '{"next":7,"timestampMs":100}';
    stubReadsWith({ seq: 6, timestampMs: 90, headers: [], body: Buffer.from("x") });
    const position = await settle({ stored, keyVersion: 1, stream: { ...STREAM, next: 9 } });
    expect(position).to.include({ next: 7, stream: STREAM.id });
  });
});
