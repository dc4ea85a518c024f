import { mock } from "node:test";
import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { Consumer } from "../../dist/consumer/consumer.js";
import { PositionKey } from "../../dist/consumer/position-key.js";
import { parsePosition, textOf } from "../../dist/consumer/position.js";
import { StreamReading } from "../../dist/reading/reading.js";
import { Attempt } from "../../dist/recipes/stm-attempt.js";
import { LostTransactionError } from "../../dist/recipes/stm.js";
import { Claim } from "../../dist/consumer/claim.js";

// A `Consumer` handles a stream's records in batches, and commits each batch along with its new position, which is
// stored in a key. With `follow`, it waits for new records at the stream's end.

const RECORDS = [0, 1, 2, 3].map((seq) => ({ seq, timestampMs: 0, headers: {}, body: Buffer.alloc(0) }));
const errorOf = (code: RaftKvError["code"]) => new RaftKvError(code, code);

/** Fakes the position's key. `next` is the next record to handle, and `worker` is the active copy's lease id, or 0. */
function positionKey({ next, worker = 0 }: { next: number; worker?: number }) {
  const position = { next, timestampMs: null, digest: null, stream: 1, fromTimestampMs: null };
  return { createRevision: 0, version: 1, text: () => textOf(position, worker, null) };
}

interface Script {
  readonly follow?: boolean;
  readonly isClosed?: boolean;
  readonly handlerError?: Error;
  /** The errors of the first commits. */
  readonly commitErrors?: Error[];
  /** What the first transactions find in the position's key. */
  readonly found?: (object | null)[];
}

/** Replaces all that a consumer reads and writes by `RECORDS` and a position in memory. */
function stubCluster({ commitErrors = [], found = [] }: Script, onCommit: () => void): void {
  let committedKey = positionKey({ next: 0 });
  let writtenKey = committedKey;
  const position = () => parsePosition(committedKey);
  const stream = { id: 1, next: RECORDS.length };
  mock.restoreAll();
  mock.method(Claim.prototype, "hold", async () => {});
  mock.method(PositionKey.prototype, "settle", async () => ({ position: position(), stream }));
  mock.method(PositionKey.prototype, "read", async () => position());
  mock.method(StreamReading.prototype, "batches", () => [RECORDS.slice(position().next)]);
  // An `Attempt` is one transaction.
  mock.method(Attempt.prototype, "get", async () => (found.length > 0 ? found.shift() : committedKey));
  mock.method(Attempt.prototype, "put", (_key: unknown, text: string) => {
    writtenKey = { ...committedKey, version: committedKey.version + 1, text: () => text };
  });
  mock.method(Attempt.prototype, "commit", async () => {
    onCommit();
    const error = commitErrors.shift();
    if (error !== undefined) throw error;
    committedKey = writtenKey;
    return true;
  });
}

/** Consumes `RECORDS`. Returns the records of each batch that it tried to commit, and its error's message, or null. */
async function consume(script: Script): Promise<{ batches: number[][]; error: string | null }> {
  const { follow = false, isClosed = false, handlerError } = script;
  const batches: number[][] = [];
  const handled: number[] = [];
  stubCluster(script, () => batches.push(handled.splice(0)));
  const consumer = new Consumer({
    context: { stm: { client: {}, prefix: "" }, watches: {}, closed: { aborted: isClosed } },
    plan: { follow, signal: null, timeoutMs: 60_000, endSeq: Infinity },
    handler({ seq }: { seq: number }) {
      if (handlerError !== undefined) throw handlerError;
      handled.push(seq);
    },
    name: Buffer.from("s"),
    key: Buffer.from("k"),
    batchSize: 4,
    takeOverMs: 60_000,
  } as never);
  try {
    await consumer.run();
    return { batches, error: null };
  } catch (error) {
    return { batches, error: (error as Error).message };
  }
}

describe("Consumer", () => {
  afterEach(() => mock.reset());

  it("handles nothing while the position is missing, has moved, or names another worker (C12)", async () => {
    const found = [null, positionKey({ next: 1 }), positionKey({ next: 0, worker: 9 })];
    expect(await consume({ found })).to.deep.equal({ batches: [[], [], [], [0, 1, 2, 3]], error: null });
  });

  it("halves a refused batch, and stops at a record that is refused alone", async () => {
    const tooLarge = errorOf("TOO_LARGE");
    expect(await consume({ commitErrors: [tooLarge] })).to.deep.equal({
      batches: [
        [0, 1, 2, 3],
        [0, 1],
        [2, 3],
      ],
      error: null,
    });
    expect(await consume({ follow: true, commitErrors: [tooLarge, tooLarge, tooLarge] })).to.deep.equal({
      batches: [[0, 1, 2, 3], [0, 1], [0]],
      error: "TOO_LARGE",
    });
  });

  it("commits records singly after conflicts, and keeps trying only if it follows the stream", async () => {
    const lost = new LostTransactionError("TIMEOUT", "lost");
    expect(await consume({ commitErrors: [lost, lost] })).to.deep.equal({
      batches: [[0, 1, 2, 3], [0]],
      error: "lost",
    });
    expect(await consume({ follow: true, commitErrors: [lost, lost] })).to.deep.equal({
      batches: [[0, 1, 2, 3], [0], [0], [1], [2], [3]],
      error: null,
    });
  });

  it("passes on an outage if it does not follow the stream", async () => {
    for (const code of ["UNAVAILABLE", "OUTCOME_UNKNOWN"] as const) {
      const result = await consume({ commitErrors: [errorOf(code)] });
      expect(result).to.deep.equal({ batches: [[0, 1, 2, 3]], error: code });
    }
  });

  it("passes on an unexpected error even while it follows the stream", async () => {
    const result = await consume({ follow: true, isClosed: true, commitErrors: [new Error("bug")] });
    expect(result).to.deep.equal({ batches: [[0, 1, 2, 3]], error: "bug" });
  });

  it("passes on its handler's error, unless it follows the stream and the client's close may be the cause", async () => {
    for (const { error, ...script } of [
      { follow: true, isClosed: true, handlerError: errorOf("CLOSED"), error: null },
      { follow: true, isClosed: true, handlerError: errorOf("OUTCOME_UNKNOWN"), error: null },
      { follow: true, isClosed: true, handlerError: errorOf("TOO_LARGE"), error: "TOO_LARGE" },
      { follow: true, isClosed: true, handlerError: new Error("bug"), error: "bug" },
      { follow: true, isClosed: false, handlerError: errorOf("CLOSED"), error: "CLOSED" },
      { follow: false, isClosed: true, handlerError: errorOf("CLOSED"), error: "CLOSED" },
    ])
      expect(await consume(script)).to.deep.equal({ batches: [], error });
  });

  it("ends quietly if it follows the stream, and the client's close interrupts a commit", async () => {
    const commitErrors = [errorOf("OUTCOME_UNKNOWN")];
    const result = await consume({ follow: true, isClosed: true, commitErrors });
    expect(result).to.deep.equal({ batches: [[0, 1, 2, 3]], error: null });
  });
});
