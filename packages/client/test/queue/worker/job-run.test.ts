import { mock } from "node:test";
import { closeWithTest, standIn } from "@raftkv/kit";
import { delay, nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { JOB_END, JOB_START } from "../../../dist/queue/observation/diagnostics.js";
import type { JobAttemptMessage } from "../../../dist/queue/observation/diagnostics.js";
import { PermanentError } from "../../../dist/queue/failures.js";
import { Layout, NO_DATA, encodeJob } from "../../../dist/queue/layout.js";
import type { JobHandler } from "../../../dist/queue/queue-options.js";
import { HeldJob } from "../../../dist/queue/worker/held-job.js";
import type { Ending } from "../../../dist/queue/worker/held-job.js";
import { JobRun } from "../../../dist/queue/worker/job-run.js";
import { KeyTurns } from "../../../dist/recipes/key-turns.js";

// `JobRun` is one attempt at a queue's job. It calls the handler, and then ends the attempt with one of the
// transactions of `HeldJob`, which are stubbed here. A job's "entry" is the key that stores it.

const HOUR_MS = 3_600_000;
const BROKEN = new Error("broken");

const throwing = () => Promise.reject(BROKEN);
const hanging = () => new Promise<never>(() => {});
/** Reads a key and writes it, so its commit can meet a conflict. */
const updating: JobHandler = async (_job, tx) => {
  await tx.get("k");
  tx.put("k", "new");
};

/** Returns the stored form of a job that has three attempts. */
function storedJob(fields: object = {}): Uint8Array {
  const job = { id: "id", failed: 0, attempts: 3, backoffMs: 0, error: null, diedAtMs: null };
  return encodeJob({ ...job, data: Buffer.from("1"), ...fields });
}

interface Scene {
  readonly handler?: JobHandler;
  readonly value?: Uint8Array;
  readonly timeLimitMs?: number | null;
  /** Plays the cluster's answer to the first transaction. Later ones are committed. */
  readonly firstAnswer?: (run: JobRun) => Ending;
}

/** Returns a run. `events` lists its calls of the handler, its transactions, and what it asks of its worker. */
function setUp({ handler = () => {}, value = storedJob(), timeLimitMs = null, firstAnswer }: Scene = {}) {
  const events: string[] = [];
  const reportedErrors: unknown[] = [];
  const turns = new KeyTurns();
  const read = { revision: 1, results: [{ kind: "get", kv: { value: NO_DATA, modRevision: 1 } }] };
  const client = { txn: () => ({ then: () => ({ commit: async () => read }) }) };
  const { signal } = new AbortController();
  const epoch = {
    context: { name: "q", layout: new Layout("q"), stm: { client, turns, prefix: "", closed: signal } },
    handler(...parameters: Parameters<JobHandler>) {
      events.push("handler");
      return handler(...parameters);
    },
    schema: null,
    signal,
    timeLimitMs,
    lease: 1,
    renewals: { keepUp() {} },
    batcher: { commit: async () => events.push("write progress") },
    wake() {},
    report: (error: unknown) => reportedErrors.push(error),
    abandon: () => events.push("abandon lease"),
    warnOfPostpone: () => events.push("warn"),
  };
  const run = new JobRun(standIn(epoch), { name: "entry", revision: 5, version: "entry 5", value });
  const answers = [firstAnswer];
  mock.reset();
  closeWithTest({ close: () => mock.reset() });
  for (const name of ["finish", "postpone", "fail", "bury", "giveBack"] as const)
    mock.method(HeldJob.prototype, name, async () => {
      events.push(name);
      return answers.shift()?.(run) ?? "committed";
    });
  return { events, reportedErrors, run, turns };
}

/** Makes the attempt, and returns the outcome that it publishes at its end. */
async function outcomeOf(run: JobRun): Promise<string | null> {
  let outcome: string | null = null;
  const listen = (message: unknown) => void (outcome = (message as JobAttemptMessage).outcome);
  JOB_END.subscribe(listen);
  await run.run().finally(() => JOB_END.unsubscribe(listen));
  return outcome;
}

describe("JobRun (C15)", () => {
  describe("when the handler returns", () => {
    it("finishes the job, which counts as done only if its entry was still there", async () => {
      const { events, run } = setUp();
      expect(await outcomeOf(run)).to.equal("done");
      expect(events).to.deep.equal(["handler", "finish"]);
      expect(await outcomeOf(setUp({ firstAnswer: () => "gone" }).run)).to.equal("interrupted");
    });

    it("postpones the job, and warns if the handler does not return the postponement", async () => {
      const returning = setUp({ handler: (job) => job.postpone(1) });
      expect(await outcomeOf(returning.run)).to.equal("postponed");
      expect(returning.events).to.deep.equal(["handler", "postpone"]);

      const forgetful = setUp({
        handler: (job) => {
          job.postpone(1);
        },
      });
      await forgetful.run.run();
      expect(forgetful.events).to.deep.equal(["handler", "warn", "postpone"]);
    });

    it("refuses a postponement that comes during the commit", async () => {
      const { run } = setUp({
        firstAnswer(committing) {
          expect(() => committing.postpone(1)).to.throw("an await may be missing");
          return "committed";
        },
      });
      expect(await outcomeOf(run)).to.equal("done");
    });

    it("stores no progress that is reported afterwards", async () => {
      const { events, run } = setUp();
      await run.run();
      run.progress(1);
      expect(events).to.deep.equal(["handler", "finish"]);
    });

    it("publishes the start even if nobody listens for the end", async () => {
      const messages: unknown[] = [];
      const listen = (message: unknown) => void messages.push(message);
      JOB_START.subscribe(listen);
      closeWithTest({ close: () => JOB_START.unsubscribe(listen) });
      await setUp().run.run();
      expect(messages).to.have.length(1);
      expect(messages[0]).to.include({ queue: "q", id: "id", attempt: 1 });
    });
  });

  describe("when an urgent transaction of the same client waits for the handler's key (C21)", () => {
    function setUpBehindRival(handler: JobHandler) {
      const scene = setUp({ handler });
      const rival = scene.turns.join(new Map([["k", true]]));
      rival.isUrgent = true;
      const endRival = () => scene.turns.leave(rival);
      closeWithTest({ close: endRival });
      return { ...scene, endRival };
    }

    it("commits after that transaction", async () => {
      const { endRival, events, run } = setUpBehindRival(updating);
      const running = run.run();
      await nextTurn();
      expect(events).to.deep.equal(["handler"]);
      endRival();
      await running;
      expect(events).to.deep.equal(["handler", "finish"]);
    });
  });

  describe("when the handler throws", () => {
    it("buries the job on its last attempt or for a permanent error, and otherwise fails it", async () => {
      for (const { failed, error, transaction, outcome } of [
        { failed: 1, error: BROKEN, transaction: "fail", outcome: "failed" },
        { failed: 2, error: BROKEN, transaction: "bury", outcome: "dead" },
        { failed: 0, error: new PermanentError("hopeless"), transaction: "bury", outcome: "dead" },
      ]) {
        const { events, run } = setUp({ value: storedJob({ failed }), handler: () => Promise.reject(error) });
        expect(await outcomeOf(run)).to.equal(outcome);
        expect(events).to.deep.equal(["handler", transaction]);
      }
    });

    it("publishes no failure that it could not store", async () => {
      const { run } = setUp({ handler: throwing, firstAnswer: () => "gone" });
      expect(await outcomeOf(run)).to.equal("interrupted");
    });

    it("gives up the lease if the failure is refused, unless the job is gone anyway", async () => {
      for (const isGone of [false, true]) {
        const { events, run } = setUp({
          handler: throwing,
          firstAnswer(failing) {
            if (isGone) failing.entryGone();
            throw new Error("refused");
          },
        });
        await run.run();
        expect(events.includes("abandon lease")).to.equal(!isGone);
      }
    });
  });

  describe("when the job's data is not in its entry", () => {
    const WITHOUT_DATA = storedJob({ data: NO_DATA });

    it("buries a damaged job without calling the handler", async () => {
      const { events, reportedErrors, run } = setUp({ value: Buffer.from("junk\n1") });
      await run.run();
      expect(events).to.deep.equal(["bury"]);
      expect(String(reportedErrors[0])).to.include("is damaged");
    });

    it("fails the attempt with the error of the payload's read", async () => {
      const { events, reportedErrors, run } = setUp({ value: WITHOUT_DATA });
      mock.method(HeldJob.prototype, "readPayload", throwing);
      await run.loadPayload();
      await run.run();
      expect(events).to.deep.equal(["fail"]);
      expect(reportedErrors).to.deep.equal([BROKEN]);
    });

    it("becomes void if the read finds the job removed", async () => {
      const { run } = setUp({ value: WITHOUT_DATA });
      mock.method(HeldJob.prototype, "readPayload", async () => null);
      await run.loadPayload();
      expect(run.needsPermit).to.equal(false);
    });
  });

  describe("when it is interrupted (C18)", () => {
    it("waits for an aborted handler if it has no time limit, and then writes nothing", async () => {
      let returnFromHandler = (): void => {};
      const handler = () => new Promise<void>((resolve) => (returnFromHandler = resolve));
      const { events, run } = setUp({ handler });
      const running = run.run().then(() => events.push("over"));
      run.abort(BROKEN);
      // This timer fires after any timer that the run has set without a delay.
      await delay(1);
      await nextTurn();
      expect(events).to.deep.equal(["handler"]);
      returnFromHandler();
      await running;
      expect(events).to.deep.equal(["handler", "over"]);
    });

    it("does not wait for an aborted handler if it has a time limit, and ignores its postponement", async () => {
      const { events, run } = setUp({ handler: hanging, timeLimitMs: HOUR_MS });
      const running = run.run();
      run.abort(BROKEN);
      await running;
      run.postpone(1);
      expect(events).to.deep.equal(["handler"]);
    });

    it("fails the job or gives it back, as the one who cuts it short asks", async () => {
      for (const isFailure of [true, false]) {
        const { events, run } = setUp({ handler: hanging });
        const running = run.run();
        run.cutShort(BROKEN, { isFailure });
        await running;
        expect(events).to.deep.equal(["handler", isFailure ? "fail" : "giveBack"]);
      }
    });

    it("lets a commit in flight finish the job", async () => {
      const { events, run } = setUp({
        firstAnswer(committing) {
          committing.cutShort(BROKEN, { isFailure: true });
          committing.entryGone();
          return "committed";
        },
      });
      expect(await outcomeOf(run)).to.equal("done");
      expect(events).to.deep.equal(["handler", "finish"]);
      expect(run.signal.aborted).to.equal(false);
    });

    it("is cut short afterwards if that commit meets a conflict", async () => {
      const { events, run } = setUp({
        handler: updating,
        firstAnswer(committing) {
          committing.cutShort(BROKEN, { isFailure: false });
          return "conflict";
        },
      });
      await run.run();
      expect(events).to.deep.equal(["handler", "finish", "giveBack"]);
    });
  });
});
