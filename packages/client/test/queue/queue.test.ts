import { mock } from "node:test";
import { closeWithTest, codeOf, failure, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import type { Transaction } from "../../dist/model/operations.js";
import { Txn } from "../../dist/model/txn.js";
import { Layout, decodeJob, dueMsOf } from "../../dist/queue/layout.js";
import { Queue } from "../../dist/queue/queue.js";
import { decodeSchedule } from "../../dist/queue/schedules.js";
import { warningsOf } from "../support/warnings.js";

// `Queue` is a program's handle on a queue of jobs. It checks the arguments, and turns each call into requests.

const CLUSTER_MS = Date.UTC(2030, 0);
const STALE_AFTER_MS = 30_000;
const LAYOUT = new Layout("q");

describe("Queue", () => {
  const clock = stoppedClock();

  /** Returns an empty queue. `requests` lists its writes, and "time" for each reading of the cluster's time. */
  function setUp({ isIdTaken = false } = {}) {
    mock.reset();
    mock.method(Date, "now", () => CLUSTER_MS + clock.nowMs);
    closeWithTest({ close: () => mock.reset() });
    const requests: string[] = [];
    const putValues: Uint8Array[] = [];
    async function append() {
      requests.push("time");
      return { first: 0, timestampMs: CLUSTER_MS + clock.nowMs };
    }
    async function commit({ txn }: Transaction) {
      requests.push("txn");
      for (const op of txn.then) if (op.kind === "put") putValues.push(op.value);
      return { revision: 1, succeeded: true, results: [{ kind: "txn", succeeded: !isIdTaken }] };
    }
    const client = {
      stream: () => ({ append, delete: async () => {} }),
      txn: () => new Txn(commit),
      put: async () => requests.push("put"),
      get: async () => null,
      getRange: async () => ({ entries: [] }),
    };
    const shared = { stm: { prefix: "", closed: new AbortController().signal }, limits: () => null };
    return { putValues, queue: new Queue(client as never, shared as never, "q", {}), requests };
  }

  it("adds a job with a plain put only if it needs no key but its entry", async () => {
    for (const { data, options, write } of [
      { data: 1, options: {}, write: "put" },
      { data: 1, options: { delayMs: 1_000 }, write: "put" },
      { data: 1, options: { id: "own" }, write: "txn" },
      { data: 1, options: { priority: "high" as const }, write: "txn" },
      { data: "x".repeat(2_000), options: {}, write: "txn" },
    ]) {
      const { queue, requests } = setUp();
      expect((await queue.add(data, options)).added).to.equal(true);
      expect(requests).to.deep.equal(["time", write]);
    }
  });

  it("does not add a job whose id is taken", async () => {
    const { queue } = setUp({ isIdTaken: true });
    expect(await queue.add(1, { id: "own" })).to.deep.equal({ id: "own", added: false });
  });

  it("waits for the cluster's time before its first job", async () => {
    const { id } = await setUp().queue.add(1);
    expect(dueMsOf(id)).to.equal(CLUSTER_MS);
  });

  it("waits to replace a stale reading of the time only for a delayed job", async () => {
    const { queue, requests } = setUp();
    await queue.add(1);
    clock.nowMs += STALE_AFTER_MS + 1;
    const delayed = await queue.add(1, { delayMs: 1_000 });
    expect(dueMsOf(delayed.id)).to.be.at.least(CLUSTER_MS + clock.nowMs + 1_000);

    clock.nowMs += STALE_AFTER_MS + 1;
    const adding = queue.add(1);
    expect(requests).to.deep.equal(["time", "put", "time", "put", "time", "put"]);
    await adding;
  });

  it("warns once if the result of job() is added as data", async () => {
    const { queue } = setUp();
    const warnings = await warningsOf(async () => {
      await queue.add(queue.job(1));
      await queue.add(queue.job(2));
    });
    expect(warnings.filter((warning) => warning.includes("got the result of job()"))).to.have.length(1);
  });

  it("does not warn of data that only resembles the result of job()", async () => {
    const { queue } = setUp();
    const warnings = await warningsOf(async () => {
      for (const data of [null, "op", { nested: 1, op: 1 }, { asText: 1, op: 1 }, { nested: 1, asText: 1 }])
        await queue.add(data);
    });
    expect(warnings).to.deep.equal([]);
  });

  it("stores a job's priority in the name of its entry", () => {
    const { nested } = setUp().queue.job(1, { priority: "low" });
    const keys = nested?.txn.then.map((op) => (op.kind === "put" ? Buffer.from(op.key).toString() : ""));
    expect(keys?.[0]).to.include(`${LAYOUT.due}low/`);
  });

  it("purges the dead, the done or all jobs, and nothing else", async () => {
    const { queue } = setUp();
    for (const which of ["dead", "done", "all"] as const) expect(await queue.purge(which)).to.equal(0);
    expect(await codeOf(queue.purge("waiting" as never))).to.equal("INVALID_ARGUMENT");
  });

  it("refuses to purge with a filter, but takes the options of a request", async () => {
    const { queue } = setUp();
    const refusal = await failure(queue.purge("dead", { olderThanMs: 1 } as never));
    expect(refusal.message).to.include("it removes all such jobs");
    expect(await queue.purge("dead", { timeoutMs: 1_000 })).to.equal(0);
  });

  it("stores overlap in a schedule only if it is turned off", async () => {
    const { putValues, queue } = setUp();
    await queue.schedule("serial", { cron: "0 * * * *", overlap: false });
    await queue.schedule("plain", { cron: "0 * * * *" });
    const [serial, plain] = putValues.map((value) => decodeJob(decodeSchedule(value).job));
    expect(serial?.extras?.overlap).to.equal(false);
    expect(plain?.extras).to.equal(undefined);
  });

  it("warns once of each cron expression that looks like one of AWS", async () => {
    const { queue } = setUp();
    const warnings = await warningsOf(async () => {
      for (const cron of ["0 12 * * 2", "0 12 ? * 2", "0 12 ? * 2"]) await queue.schedule("name", { cron });
    });
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.include('"0 12 ? * 2" looks like one of AWS');
  });
});
