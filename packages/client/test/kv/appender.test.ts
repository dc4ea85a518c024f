import { failure } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { Appender, toPipelineSize } from "../../dist/kv/appender.js";
import { put } from "../../dist/model/operations.js";

// An `Appender` sends batches of writes in order, with at most `pipelineSize` unanswered, and then runs their callbacks
// in order. Code inside a callback never waits for later callbacks, because that would be a deadlock.

const BATCH = [put("k", "v")];
const RESULT = { revision: 1, succeeded: true, results: [] };
const ignore = (): void => {};
const neverReturn = () => new Promise<never>(ignore);

/** Returns an appender whose batches wait until the test answers them, oldest first. */
function setUp(pipelineSize: number) {
  const unanswered: { resolve: (result: object) => void; reject: (error: Error) => void }[] = [];
  const submit = () => new Promise((resolve, reject) => void unanswered.push({ resolve, reject }));
  return {
    appender: new Appender({ check: ignore, submit }, { pipelineSize }),
    unanswered,
    answer: async (): Promise<void> => {
      unanswered.shift()?.resolve(RESULT);
      await nextTurn();
    },
  };
}

/** Returns whether the promise resolves without any further event. */
function resolvesNow(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => true), nextTurn().then(() => false)]);
}

describe("Appender (C3)", () => {
  it("sends nothing after a batch has failed", async () => {
    const { appender, unanswered } = setUp(1);
    const refusal = new RaftKvError("NO_SPACE", "");
    const first = failure(appender.append(BATCH));
    unanswered.shift()?.reject(refusal);
    await first;
    expect(await failure(appender.append(BATCH, ignore))).to.include({ code: "CLOSED", cause: refusal });
    expect(unanswered).to.have.length(0);
  });

  it("keeps the batches that a callback appends within the pipeline's size", async () => {
    const { answer, appender, unanswered } = setUp(1);
    await appender.append(BATCH, () => {
      for (let count = 0; count < 3; count += 1) void appender.append(BATCH, ignore);
    });
    await answer();
    expect(unanswered).to.have.length(1);
    await answer();
    expect(unanswered).to.have.length(1);
  });

  it("waits in flush() for the callback of a batch that is already answered", async () => {
    const { answer, appender } = setUp(1);
    await appender.append(BATCH, neverReturn);
    await answer();
    expect(await resolvesNow(appender.flush())).to.equal(false);
  });

  it("waits in a callback's flush() for the replies to later batches", async () => {
    const { answer, appender } = setUp(2);
    let isFlushed = false;
    await appender.append(BATCH, () => appender.flush().then(() => (isFlushed = true)));
    await appender.append(BATCH, ignore);
    await answer();
    expect(isFlushed).to.equal(false);
    await answer();
    expect(isFlushed).to.equal(true);
  });

  it("waits for its own callbacks if flush() is called from a callback of another appender", async () => {
    const [slow, other] = [setUp(1), setUp(1)];
    await slow.appender.append(BATCH, neverReturn);
    await slow.answer();
    let isFlushed = false;
    await other.appender.append(BATCH, () => slow.appender.flush().then(() => (isFlushed = true)));
    await other.answer();
    expect(isFlushed).to.equal(false);
  });

  it("waits for callbacks if flush() is called by work that has outlived its callback", async () => {
    const { answer, appender } = setUp(2);
    let continueWork = ignore;
    const mayContinue = new Promise<void>((resolve) => (continueWork = resolve));
    let work = Promise.resolve();
    await appender.append(BATCH, () => void (work = mayContinue.then(() => appender.flush())));
    await appender.append(BATCH, neverReturn);
    await answer();
    await answer();
    continueWork();
    expect(await resolvesNow(work)).to.equal(false);
  });

  it("has a pipeline of one batch if its size is not a number", () => {
    expect(toPipelineSize(Number.NaN)).to.equal(1);
  });
});
