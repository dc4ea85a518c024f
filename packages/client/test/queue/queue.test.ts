import { mock } from "node:test";
import { closeWithTest, codeOf, failure, standIn, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { Txn } from "../../dist/model/txn.js";
import { dueMsOf } from "../../dist/queue/layout.js";
import { Queue } from "../../dist/queue/queue.js";
import { warningsOf } from "../support/warnings.js";

// `Queue` is a program's handle on a queue of jobs. It checks the arguments, and turns each call into requests.

const CLUSTER_MS = Date.UTC(2030, 0);
const STALE_AFTER_MS = 30_000;

describe("Queue", () => {
  const clock = stoppedClock();

  /** Returns an empty queue. `requests` lists its writes, and "time" for each reading of the cluster's time. */
  function setUp() {
    mock.reset();
    mock.method(Date, "now", () => CLUSTER_MS + clock.nowMs);
    closeWithTest({ close: () => mock.reset() });
    const requests: string[] = [];

    async function append() {
      requests.push("time");
      return { first: 0, timestampMs: CLUSTER_MS + clock.nowMs };
    }
    async function commit() {
      requests.push("txn");

      return { revision: 1, succeeded: true, results: [{ kind: "txn", succeeded: true }] };
    }
    const client = {
      stream: () => ({ append, delete: async () => {} }),
      txn: () => new Txn(commit),
      put: async () => requests.push("put"),
      get: async () => null,
      getRange: async () => ({ entries: [] }),
    };
    const shared = { stm: { prefix: "", closed: new AbortController().signal }, limits: () => null };
    return { queue: new Queue(standIn(client), standIn(shared), "q", {}), requests };
  }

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

  it("does not warn of data that only resembles the result of job()", async () => {
    const { queue } = setUp();
    const warnings = await warningsOf(async () => {
      for (const data of [null, "op", { nested: 1, op: 1 }, { asText: 1, op: 1 }, { nested: 1, asText: 1 }])
        await queue.add(data);
    });
    expect(warnings).to.deep.equal([]);
  });

  it("purges the dead, the done or all jobs, and nothing else", async () => {
    const { queue } = setUp();
    for (const which of ["dead", "done", "all"] as const) expect(await queue.purge(which)).to.equal(0);
    expect(await codeOf(queue.purge("waiting" as never))).to.equal("INVALID_ARGUMENT");
  });

  it("refuses to purge with a filter, but takes the options of a request", async () => {
    const { queue } = setUp();
    const refusal = await failure(queue.purge("dead", { olderThanMs: 1 } as never));
    expect(refusal.message).to.include('no option "olderThanMs"');
    expect(await queue.purge("dead", { timeoutMs: 1_000 })).to.equal(0);
  });
});
