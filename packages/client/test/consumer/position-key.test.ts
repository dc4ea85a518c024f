import { codeOf } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { PositionKey } from "../../dist/consumer/position-key.js";
import { textOf } from "../../dist/consumer/position.js";
import { StreamReading } from "../../dist/reading/reading.js";

// `PositionKey` manages the key that stores a consumer's position: the `next` record to handle, and the id of its
// `stream`. `settle` creates the position, or adjusts it if the stream was recreated or imported.

/** All records of this stream are trimmed, so a position has to be judged without them. */
const STREAM = { id: 2, first: 5, next: 5, lastTimestampMs: 100 };
const AT_FIRST = { next: 5, stream: 2, fromTimestampMs: 0 };
// Encodes a position as a consumer wrote it to this very key, as opposed to a copy that an import made.
const original = (fields: object) =>
  textOf({ next: 3, timestampMs: null, digest: null, stream: null, fromTimestampMs: null, ...fields }, 0, {
    createRevision: 1,
    version: 1,
  } as never);

// Settles a key that holds `text`, and returns the position that it holds afterwards.
// A null `text` or `stream` does not exist. `from` is where a new consumer is asked to start.
async function settled(
  text: string | null,
  stream: object | null,
  from: object | null = null,
  keyVersion = 2,
) {
  let [value, version] = [text, text === null ? 0 : keyVersion];
  const then = ({ op }: { op: { value: Uint8Array } }) => ({
    async commit() {
      [value, version] = [Buffer.from(op.value).toString(), version + 1];
      expect(version, "the number of writes").to.be.below(5);
      return { succeeded: true };
    },
  });
  const client = {
    async get(_: unknown, { revision }: { revision?: number }) {
      if (revision !== undefined) throw new RaftKvError("COMPACTED", "no history is kept");
      return value === null ? null : { text: () => value, createRevision: 1, modRevision: version, version };
    },
    txn: () => ({ if: () => ({ then }) }),
  };
  const context = {
    stm: { client },
    watches: {},
    requests: { submit: async () => ({ revision: 1, chunk: 5, stream }) },
  };
  const key = new PositionKey(context as never, Buffer.from("s"), Buffer.from("k"), {
    from,
    id: null,
    signal: null,
    endSeq: Infinity,
  } as never);
  const isReady = (await key.settle()) !== null;
  return { ...(await key.read()), isReady };
}

describe("PositionKey (C12)", () => {
  it("stores the starting position even before the stream exists", async () => {
    for (const [by, next, fromTimestampMs] of [
      ["seq", 7, null],
      ["timestampMs", 0, 7],
      ["last", 0, 0],
    ] as const)
      expect(await settled(null, null, { by, at: 7 })).to.include({ next, fromTimestampMs, isReady: false });
  });

  it("keeps a start beyond the stream's end, and refuses a trimmed one", async () => {
    expect(await settled(null, STREAM, { by: "seq", at: 6 })).to.include({
      next: 6,
      stream: 2,
      isReady: true,
    });
    expect(await settled(null, STREAM, { by: "timestampMs", at: 200 })).to.include({
      next: 5,
      fromTimestampMs: 200,
    });
    expect(await codeOf(settled(null, STREAM, { by: "seq", at: 4 }))).to.equal("STREAM_TRIMMED");
  });

  it("starts at the first record if the start covers all records", async () => {
    for (const from of [null, { by: "last", at: 1 }, { by: "timestampMs", at: 50 }])
      expect(await settled(null, { ...STREAM, next: 6 }, from)).to.include(AT_FIRST);
  });

  it("keeps a position that may belong to this stream", async () => {
    for (const text of ["3", original({}), original({ stream: 2 }), '{"next":3,"stream":1}'])
      expect(await settled(text, STREAM), text).to.include({ next: 3, stream: 2, isOriginal: true });
  });

  it("starts over in a stream that was created again", async () => {
    for (const fields of [{}, { timestampMs: 99 }, { next: 9, timestampMs: 99 }])
      expect(await settled(original({ stream: 1, ...fields }), STREAM)).to.include(AT_FIRST);
  });

  it("leaves a position alone while an import may still bring its records", async () => {
    expect(await settled(original({ stream: 1, next: 6, timestampMs: 100 }), STREAM)).to.include({
      next: 6,
      stream: 1,
      isReady: false,
    });
  });

  it("keeps a position of release 0.2.0 that an import created, even after a compaction", async () => {
    // The import has lowered the timestamp of the last consumed record from 100 to 90.
    // The method is replaced by hand, because Node.js 20's `mock.method` does not restore one whose name is a symbol.
    const original = Object.getOwnPropertyDescriptors(StreamReading.prototype);
    Reflect.set(StreamReading.prototype, Symbol.asyncIterator, async function* () {
      yield { seq: 6, timestampMs: 90, headers: [], body: Buffer.from("x") };
    });
    try {
      expect(await settled('{"next":7,"timestampMs":100}', { ...STREAM, next: 9 }, null, 1)).to.include({
        next: 7,
        stream: 2,
      });
    } finally {
      Object.defineProperties(StreamReading.prototype, original);
    }
  });
});
