import { mock } from "node:test";
import { failure, standIn } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { Consumer } from "../../dist/consumer/consumer.js";
import { PositionKey } from "../../dist/consumer/position-key.js";
import { parsePosition, textOf } from "../../dist/consumer/position.js";
import { ChunkSource } from "../../dist/reading/chunk-source.js";
import type { ReadPlan } from "../../dist/reading/read-plan.js";
import { StreamReading } from "../../dist/reading/reading.js";
import { Attempt } from "../../dist/recipes/stm-attempt.js";
import { LostTransactionError } from "../../dist/recipes/stm.js";
import { Claim } from "../../dist/consumer/claim.js";
import { warningsOf } from "../support/warnings.js";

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
function stubCluster({ commitErrors = [], found = [] }: Script, onCommit: () => void) {
  let committedKey = positionKey({ next: 0 });
  let writtenKey = committedKey;
  const position = () => parsePosition(committedKey);
  const stream = { id: 1, next: RECORDS.length };
  mock.restoreAll();
  const hold = mock.method(Claim.prototype, "hold", async () => {});
  const settle = mock.method(PositionKey.prototype, "settle", async () => ({ position: position(), stream }));
  const read = mock.method(
    PositionKey.prototype,
    "read",
    async (): Promise<ReturnType<typeof position> | null> => position(),
  );
  const batches = mock.method(StreamReading.prototype, "batches", () => [RECORDS.slice(position().next)]);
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
    return "committed";
  });
  return { batches: batches.mock, hold: hold.mock, read: read.mock, settle: settle.mock };
}

/** Consumes `RECORDS`. Returns the records of each batch that it tried to commit, and its error's message, or null. */
async function consume(script: Script): Promise<{ batches: number[][]; error: string | null }> {
  const { follow = false, isClosed = false, handlerError } = script;
  const batches: number[][] = [];
  const handled: number[] = [];
  stubCluster(script, () => batches.push(handled.splice(0)));
  const consumer = new Consumer(
    standIn({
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
    }),
  );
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
    // Each of the three finds leads to an empty transaction. The fourth transaction finds the real position.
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
    // A transaction fails with this when conflicts have used up its time.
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

describe("Consumer, around its batches (C12)", () => {
  afterEach(() => mock.reset());
  const ALL_RECORDS = [0, 1, 2, 3];

  /** Returns a consumer of `RECORDS` in two batches, and the stubs through which a test changes single answers. */
  function setUp({ follow = false, onRecord = (_seq: number): unknown => null } = {}) {
    const stubs = stubCluster({}, () => {});
    const handled: number[] = [];
    const consumer = new Consumer(
      standIn({
        context: { stm: { client: {}, prefix: "" }, watches: {}, closed: new AbortController().signal },
        plan: { follow, signal: null, timeoutMs: 60_000, endSeq: Infinity, id: null },
        handler({ seq }: { seq: number }) {
          handled.push(seq);
          return onRecord(seq);
        },
        name: Buffer.from("s"),
        key: Buffer.from("k"),
        batchSize: 2,
        takeOverMs: 60_000,
      }),
    );
    return { consumer, handled, stubs };
  }

  /** Returns the plan of the read that a consumer begins at this position, and stops it at its first request. */
  async function readPlanAt(position: object, { follow = false } = {}): Promise<ReadPlan | undefined> {
    const { consumer, stubs } = setUp({ follow });
    stubs.settle.mockImplementationOnce(async () => ({
      position: { ...parsePosition(positionKey({ next: 0 })), ...position },
      stream: { id: 1, next: 4 },
    }));
    stubs.batches.restore();
    let plan: ReadPlan | undefined;
    mock.method(ChunkSource.prototype, "peek", async function (this: ChunkSource) {
      plan = this.plan;
      throw new Error("the read has begun");
    });
    await failure(consumer.run());
    return plan;
  }

  it("reads from the position's number, time or the first record", async () => {
    for (const { fromTimestampMs, from } of [
      { fromTimestampMs: null, from: { by: "seq", at: 2 } },
      { fromTimestampMs: 50, from: { by: "timestampMs", at: 50 } },
      { fromTimestampMs: 0, from: { by: "first", at: 0 } },
    ])
      expect((await readPlanAt({ next: 2, fromTimestampMs }))?.from).to.deep.equal(from);
  });

  it("stops at the stream's present end unless it follows the stream", async () => {
    const position = { next: 2, fromTimestampMs: null };
    expect((await readPlanAt(position))?.endSeq).to.equal(4);
    expect((await readPlanAt(position, { follow: true }))?.endSeq).to.equal(Infinity);
  });

  it("waits for a missing stream, and ends if the read ends without a record", async () => {
    for (const appears of [true, false]) {
      const { consumer, handled, stubs } = setUp();
      // The first `settle` finds no stream, so the consumer reads in order to wait for a record.
      stubs.settle.mockImplementationOnce(async () => null);
      stubs.batches.mockImplementationOnce(
        standIn(async function* () {
          if (appears) yield RECORDS;
        }),
      );
      await consumer.run();
      expect(handled).to.deep.equal(appears ? ALL_RECORDS : []);
    }
  });

  it("claims the work before its first batch, and again only if its lease has lapsed", async () => {
    // `mayWork` is false once the lease has lapsed, and `hold` makes a claim. There are two batches.
    for (const { mayWork, claims } of [
      { mayWork: true, claims: 1 },
      { mayWork: false, claims: 2 },
    ]) {
      const { consumer, stubs } = setUp();
      mock.getter(Claim.prototype, "mayWork", () => mayWork);
      await consumer.run();
      expect(stubs.hold.callCount()).to.equal(claims);
    }
  });

  it("settles its position again if the key is deleted, replaced or moved before the claim", async () => {
    const current = parsePosition(positionKey({ next: 0 }));
    for (const found of [null, { ...current, isOriginal: false }, { ...current, next: 1 }]) {
      const { consumer, handled, stubs } = setUp();
      stubs.read.mockImplementationOnce(async () => found);
      await consumer.run();
      expect(stubs.settle.callCount()).to.equal(2);
      expect(handled).to.deep.equal(ALL_RECORDS);
    }
  });

  it("takes over from another copy only when that one's lease has ended", async () => {
    const { consumer, stubs } = setUp();
    const events: string[] = [];
    const ofOtherCopy = parsePosition(positionKey({ next: 0, worker: 9 }));
    // The first two reads of the position name another copy, whose lease is alive only at the first check.
    for (const call of [0, 1]) stubs.read.mockImplementationOnce(async () => ofOtherCopy, call);
    mock.method(Claim.prototype, "isHeldByOther", async () => {
      const isHeld = events.length === 0;
      events.push(isHeld ? "lease is alive" : "lease has ended");
      return isHeld;
    });
    mock.method(PositionKey.prototype, "write", async () => {
      events.push("take over");
      return true;
    });
    await consumer.run();
    expect(events.slice(0, 3)).to.deep.equal(["lease is alive", "lease has ended", "take over"]);
  });

  it("names the failed record in the handler's error, or in a warning if that cannot be changed", async () => {
    const plain = new Error("plain");
    for (const { thrown, warnings } of [
      { thrown: plain, warnings: [] },
      { thrown: Object.freeze(new Error("frozen")), warnings: ["a consumer ends: the record 0 has failed"] },
      { thrown: "text", warnings: ["a consumer ends: the record 0 has failed"] },
    ]) {
      const { consumer } = setUp({ onRecord: () => Promise.reject(thrown) });
      expect(await warningsOf(() => consumer.run().catch(() => {}))).to.deep.equal(warnings);
    }
    expect(plain).to.have.property("recordSeq", 0);
  });

  it("stops at an outage that the handler has met outside the transaction", async () => {
    const outage = errorOf("UNAVAILABLE");
    const errors = [outage];
    const onRecord = () => (errors.length > 0 ? Promise.reject(errors.shift()) : null);
    expect(await failure(setUp({ follow: true, onRecord }).consumer.run())).to.equal(outage);
  });

  it("warns only once of handlers that outlast takeOverMs", async () => {
    const { consumer } = setUp();
    mock.method(Claim.prototype, "releaseAfter", (_ms: number, onRelease: () => void) => onRelease());
    const warnings = await warningsOf(() => consumer.run());
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.include("another copy may take over");
  });
});
