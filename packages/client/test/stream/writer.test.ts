// `StreamWriter` combines appends into batches, keeps a few batches in flight, and reports the outcomes in call order.
import { closeWithTest, codeOf, standIn, stopClock } from "@raftkv/kit";
import {
  RaftKvError,
  measureRecords,
  DEFAULT_LIMITS,
  Op,
  decodeClientFrame,
  encodeRequests,
} from "@raftkv/protocol";
import { expect } from "chai";
import type { Call } from "../../dist/calls/call.js";
import { StreamWriter } from "../../dist/stream/writer.js";
import type { StreamWriterOptions } from "../../dist/stream/writer.js";
import { settle, track } from "../support/settle.js";

const RECORD = { body: "x" };
const REFUSAL = new RaftKvError("APPEND_CONDITION", "refused");

interface SentBatch {
  readonly count: number;
  readonly matchSeq: number | null;
  readonly resolve: (result: object) => void;
  readonly reject: (error: RaftKvError) => void;
}

/** Returns a writer whose batches stay in flight until the test applies or refuses them, by their index. */
function setUp(options: StreamWriterOptions = {}) {
  const client = new AbortController();
  closeWithTest({ close: () => client.abort() });
  const batches: SentBatch[] = [];
  const submit = (call: Call) =>
    new Promise((resolve, reject) => {
      const [request] = decodeClientFrame(
        encodeRequests([call.toWire(1, 1_000, 0)], null),
        DEFAULT_LIMITS,
      ).requests;
      const { matchSeq, records } =
        request?.op === Op.append ? request.append : expect.fail("no append is sent");
      batches.push({ count: measureRecords(records)?.count ?? 0, matchSeq, resolve, reject });
    });
  const context = { limits: () => null, closed: client.signal, requests: { check() {}, submit } };
  const writer = new StreamWriter(standIn(context), Buffer.from("s"), options);
  return {
    batches,
    client,
    writer,
    sizes: () => batches.map(({ count }) => count),
    /** Appends one record at a time. */
    appendEach: (count: number) => Array.from({ length: count }, () => track(writer.append([RECORD]))),
    apply: (index: number, first = 0): Promise<void> => {
      batches[index]?.resolve({ first, timestampMs: 7, revision: 9 });
      return settle();
    },
    refuse: (index: number): Promise<void> => {
      batches[index]?.reject(REFUSAL);
      return settle();
    },
  };
}

const statesOf = (appends: readonly { state: string }[]): string[] => appends.map(({ state }) => state);

describe("StreamWriter", () => {
  it("sends the appends of one turn as a batch, and gives each its own numbers", async () => {
    const { apply, sizes, writer } = setUp({ lingerMs: 0 });
    const results = Promise.all([writer.append([RECORD, RECORD]), writer.append([RECORD])]);
    await settle();
    expect(sizes()).to.deep.equal([3]);
    await apply(0, 10);
    expect(await results).to.deep.equal([
      { first: 10, next: 12, timestampMs: 7, revision: 9 },
      { first: 12, next: 13, timestampMs: 7, revision: 9 },
    ]);
  });

  it("sends a full batch at once, and lets the rest linger on one timer", async () => {
    const timers = stopClock();
    const { appendEach, apply, sizes } = setUp({ maxBatchRecords: 3, lingerMs: 500 });
    appendEach(5);
    expect(sizes()).to.deep.equal([3]);
    await apply(0);
    expect(sizes()).to.deep.equal([3]);
    // An earlier file in this process may set a short timer while this test waits.
    expect(timers.delays().filter((ms) => ms === 500)).to.have.length(1);
    timers.fire();
    await settle();
    expect(sizes()).to.deep.equal([3, 2]);
  });

  it("lingers anew after a flush that had nothing to wait for", async () => {
    const timers = stopClock();
    const { appendEach, writer } = setUp({ lingerMs: 500 });
    const flush = track(writer.flush());
    appendEach(1);
    await settle();
    expect(flush.state).to.equal("resolved");
    expect(timers.delays()).to.deep.equal([500]);
  });

  it("holds appends back while the pipeline is full, and sends them as soon as it has room", async () => {
    const { appendEach, apply, sizes } = setUp({ maxBatchRecords: 2, pipelineSize: 2 });
    appendEach(5);
    await settle();
    expect(sizes()).to.deep.equal([2, 2]);
    await apply(0);
    expect(sizes()).to.deep.equal([2, 2, 1]);
  });

  it("makes a caller with a callback wait only while a full batch cannot be sent", async () => {
    const { apply, writer } = setUp({ maxBatchRecords: 2, pipelineSize: 1 });
    const appends = [1, 2, 3, 4].map(() => track(writer.append([RECORD], () => {})));
    await settle();
    expect(statesOf(appends)).to.deep.equal(["resolved", "resolved", "resolved", "pending"]);
    await apply(0);
    expect(appends.at(-1)?.state).to.equal("resolved");
  });

  it("advances matchSeq with each batch, and sets none of its own", () => {
    function conditionsOf(options: StreamWriterOptions): (number | null)[] {
      const { appendEach, batches } = setUp({ ...options, maxBatchRecords: 2 });
      appendEach(4);
      return batches.map(({ matchSeq }) => matchSeq);
    }
    expect(conditionsOf({ matchSeq: 5 })).to.deep.equal([5, 7]);
    expect(conditionsOf({})).to.deep.equal([null, null]);
  });

  it("reports outcomes in call order, even if a later batch is answered first (C3)", async () => {
    const { appendEach, apply } = setUp({ maxBatchRecords: 1 });
    const appends = appendEach(2);
    await apply(1);
    expect(statesOf(appends)).to.deep.equal(["pending", "pending"]);
    await apply(0);
    expect(statesOf(appends)).to.deep.equal(["resolved", "resolved"]);
  });

  it("ends a flush when all appends before it are reported, whatever follows it", async () => {
    const { appendEach, apply, writer } = setUp({ maxBatchRecords: 1 });
    appendEach(2);
    const flush = track(writer.flush());
    appendEach(1);
    await apply(0);
    expect(flush.state).to.equal("pending");
    await apply(1);
    expect(flush.state).to.equal("resolved");
  });

  it("sends nothing after a failure, and fails the unsent appends after those in flight (F3)", async () => {
    const { appendEach, refuse, sizes } = setUp({ maxBatchRecords: 1, pipelineSize: 2 });
    const appends = appendEach(3);
    await refuse(0);
    expect(statesOf(appends)).to.deep.equal([REFUSAL.code, "pending", "pending"]);
    await refuse(1);
    expect(statesOf(appends)).to.deep.equal([REFUSAL.code, REFUSAL.code, "CLOSED"]);
    expect(sizes()).to.deep.equal([1, 1]);
  });

  it("fails a flush after a failed batch", async () => {
    const { appendEach, refuse, writer } = setUp({ maxBatchRecords: 1 });
    appendEach(1);
    await refuse(0);
    expect(await codeOf(writer.flush())).to.equal(REFUSAL.code);
  });

  it("refuses appends once it has failed, it is closed, or its client is closed", async () => {
    const failed = setUp({ maxBatchRecords: 1 });
    failed.appendEach(1);
    await failed.refuse(0);
    const closed = setUp();
    await closed.writer.close();
    const withoutClient = setUp();
    withoutClient.client.abort();
    const appends = [failed, closed, withoutClient].flatMap(({ appendEach }) => appendEach(1));
    await settle();
    expect(statesOf(appends)).to.deep.equal(["CLOSED", "CLOSED", "CLOSED"]);
  });
});
