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
// stored in a key. With `follow`, it waits for new records at the stream's end. In the results, "01" is a batch of the
// records 0 and 1, and "" is a transaction that handled none.

const RECORDS = [0, 1, 2, 3].map((seq) => ({ seq, timestampMs: 0, headers: {}, body: Buffer.alloc(0) }));
// Fakes the position's key. `next` is the next record to handle, and `worker` is the active copy's lease id, or 0.
const keyAt = (next: number, worker = 0) => ({
  createRevision: 0,
  version: 1,
  text: () =>
    textOf({ next, timestampMs: null, digest: null, stream: 1, fromTimestampMs: null }, worker, null),
});
const errorOf = (code: RaftKvError["code"]) => new RaftKvError(code, code);

interface Script {
  readonly follow?: boolean;
  readonly isClosed?: boolean;
  readonly handlerError?: Error;

  /** The errors of the first commits. */
  readonly commitErrors?: Error[];

  /** What the first transactions find in the position's key. */
  readonly found?: (object | null)[];
}

/** Consumes four records in memory. Returns the batches that it tried to commit, and then its error's message. */
async function consume({
  follow = false,
  isClosed = false,
  handlerError,
  commitErrors = [],
  found = [],
}: Script) {
  const steps: string[] = [];
  let batch = "";
  let key = keyAt(0);
  let written = key;
  const position = () => parsePosition(key);
  mock.restoreAll();
  mock.method(Claim.prototype, "hold", async () => {});
  mock.method(PositionKey.prototype, "settle", async () => ({
    position: position(),
    stream: { id: 1, next: 4 },
  }));
  mock.method(PositionKey.prototype, "read", async () => position());
  mock.method(StreamReading.prototype, "batches", () => [RECORDS.slice(position().next)]);
  mock.method(Attempt.prototype, "get", async () => (found.length > 0 ? found.shift() : key));
  mock.method(Attempt.prototype, "put", (_: unknown, text: string) => {
    written = { ...key, version: key.version + 1, text: () => text };
  });
  mock.method(Attempt.prototype, "commit", async () => {
    steps.push(batch);
    batch = "";
    const error = commitErrors.shift();
    if (error !== undefined) throw error;
    key = written;
    return true;
  });
  const handler = ({ seq }: { seq: number }) => {
    if (handlerError !== undefined) throw handlerError;
    batch += seq;
  };
  const context = { stm: { client: {}, prefix: "" }, watches: {}, closed: { aborted: isClosed } };
  const plan = { follow, signal: null, timeoutMs: 60_000, endSeq: Infinity };
  await new Consumer({
    context,
    plan,
    handler,
    name: Buffer.from("s"),
    key: Buffer.from("k"),
    batchSize: 4,
    takeOverMs: 60_000,
  } as never)
    .run()
    .catch((error: Error) => steps.push(error.message));
  return steps;
}

describe("Consumer", () => {
  afterEach(() => mock.reset());

  it("handles nothing while the position is missing, has moved, or names another worker (C12)", async () => {
    expect(await consume({ found: [null, keyAt(1), keyAt(0, 9)] })).to.deep.equal(["", "", "", "0123"]);
  });

  it("halves a refused batch, and stops at a record that is refused alone", async () => {
    const error = errorOf("TOO_LARGE");
    expect(await consume({ commitErrors: [error] })).to.deep.equal(["0123", "01", "23"]);
    expect(await consume({ follow: true, commitErrors: [error, error, error] })).to.deep.equal([
      "0123",
      "01",
      "0",
      "TOO_LARGE",
    ]);
  });

  it("commits records singly after conflicts, and keeps trying only if it follows the stream", async () => {
    const lost = new LostTransactionError("TIMEOUT", "lost");
    expect(await consume({ commitErrors: [lost, lost] })).to.deep.equal(["0123", "0", "lost"]);
    expect(await consume({ follow: true, commitErrors: [lost, lost] })).to.deep.equal([
      "0123",
      "0",
      "0",
      "1",
      "2",
      "3",
    ]);
  });

  it("passes on an outage if it does not follow the stream", async () => {
    for (const code of ["UNAVAILABLE", "OUTCOME_UNKNOWN"] as const)
      expect(await consume({ commitErrors: [errorOf(code)] })).to.deep.equal(["0123", code]);
  });

  it("passes on an unexpected error even while it follows the stream", async () => {
    expect(await consume({ follow: true, isClosed: true, commitErrors: [new Error("bug")] })).to.deep.equal([
      "0123",
      "bug",
    ]);
  });

  it("ends quietly only if it follows the stream, and the client's close may have caused the error", async () => {
    for (const [follow, isClosed, handlerError, isQuiet] of [
      [true, true, errorOf("CLOSED"), true],
      [true, true, errorOf("OUTCOME_UNKNOWN"), true],
      [true, true, errorOf("TOO_LARGE"), false],
      [true, true, new Error("bug"), false],
      [true, false, errorOf("CLOSED"), false],
      [false, true, errorOf("CLOSED"), false],
    ] as const)
      expect(await consume({ follow, isClosed, handlerError })).to.deep.equal(
        isQuiet ? [] : [handlerError.message],
      );
    expect(
      await consume({ follow: true, isClosed: true, commitErrors: [errorOf("OUTCOME_UNKNOWN")] }),
    ).to.deep.equal(["0123"]);
  });
});
