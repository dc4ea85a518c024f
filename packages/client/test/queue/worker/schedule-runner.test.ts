// `ScheduleRunner` is a worker's copy of the queue's schedules. It adds the job of each one that is due, and tells the
// worker in `nextDueMs` when to call it again.
import { DEFAULT_LIMITS, RaftKvError } from "@raftkv/protocol";
import { standIn, until } from "@raftkv/kit";
import { expect } from "chai";
import { Layout, encodeJob, entryName } from "../../../dist/queue/layout.js";
import { encodeSchedule } from "../../../dist/queue/schedules/schedules.js";
import { ScheduleRunner } from "../../../dist/queue/worker/schedule-runner.js";
import { KeyValue } from "../../../dist/model/key-value.js";

const MINUTE_MS = 60_000;
const NOW_MS = 10 * MINUTE_MS;
const LAYOUT = new Layout("q");
const PLAIN_JOB = {
  id: null,
  failed: 0,
  attempts: 2,
  backoffMs: 0,
  error: null,
  diedAtMs: null,
  data: Buffer.from("1"),
};

/** `added` collects the names of the schedules that try to add a job. Each try fails with `cluster.refusal`, if set. */
function setUp() {
  const added: string[] = [];
  const reports: string[] = [];
  const stop = new AbortController();
  const cluster = { refusal: null as Error | null, jobKeys: new Map<string, string>() };
  async function get(key: string): Promise<object | null> {
    const value = cluster.jobKeys.get(key.slice(LAYOUT.job.length));
    return value === undefined ? null : { text: () => value };
  }
  async function commit({ keys }: { keys: Map<string, boolean> }): Promise<void> {
    for (const key of keys.keys()) added.push(key.slice(LAYOUT.cron.length));
    if (cluster.refusal !== null) throw cluster.refusal;
  }
  const clock = { earliestMs: 0, isFresh: true, nameAfter: () => entryName(NOW_MS, 0, "0".repeat(16)) };
  let batchesEnded = 0;
  const runner = new ScheduleRunner(
    standIn({
      context: { client: { get }, clock, layout: LAYOUT, limits: () => DEFAULT_LIMITS },
      batcher: { commit },
      signal: stop.signal,
      report: ({ code }: RaftKvError) => reports.push(code),
      wake: () => (batchesEnded += 1),
    }),
  );

  /** Declares a schedule for every minute. With `overlap: false`, it waits for the job `lastId`. */
  function declare(name: string, { nextAtMs = NOW_MS, overlap = true, lastId = "last" } = {}): void {
    const job = encodeJob(overlap ? PLAIN_JOB : { ...PLAIN_JOB, extras: { overlap } });
    const value = encodeSchedule({ cron: "* * * * *", timeZone: "UTC", nextAtMs, job, lastId });
    runner.apply(
      LAYOUT.cron + name,
      new KeyValue(LAYOUT.cron + name, value, { createRevision: 2, modRevision: 2, version: 1, lease: 0 }),
    );
  }

  /** Waits until the batch that starts at `nowMs` has ended. */
  async function runBatch(nowMs = NOW_MS): Promise<void> {
    const endedBefore = batchesEnded;
    runner.addDueJobs(nowMs);
    await until("the batch has ended", () => batchesEnded > endedBefore);
  }

  return { added, cluster, declare, reports, runBatch, runner, stop };
}

describe("ScheduleRunner (C19)", () => {
  it("adds the job of every schedule from its very time on, but not of a later or removed one", async () => {
    const { added, declare, runBatch, runner } = setUp();
    for (const name of ["a", "b", "removed"]) declare(name);
    declare("later", { nextAtMs: NOW_MS + 1 });
    runner.apply(`${LAYOUT.cron}removed`, null);
    await runBatch();
    expect(added).to.deep.equal(["a", "b"]);
    expect(runner.nextDueMs).to.equal(NOW_MS + 1);
  });

  it("runs one batch of 128 at a time, and needs no timer meanwhile", async () => {
    const { added, declare, runBatch, runner } = setUp();
    for (let number = 0; number <= 128; number += 1) declare(String(number));
    declare("later", { nextAtMs: NOW_MS + MINUTE_MS });
    const firstBatch = runBatch();
    runner.addDueJobs(NOW_MS);
    expect(runner.nextDueMs).to.equal(Infinity);
    await firstBatch;
    expect(added).to.have.length(128);
    await runBatch();
    expect(added).to.have.length(129);
  });

  it("reports a failure, and retries soon after an outage but only after a minute otherwise", async () => {
    async function afterFailure(refusal: Error) {
      const { cluster, declare, reports, runBatch, runner } = setUp();
      cluster.refusal = refusal;
      declare("a");
      await runBatch();
      return { reports, retryMs: runner.nextDueMs - NOW_MS };
    }
    const outage = await afterFailure(new RaftKvError("UNAVAILABLE", "down"));
    expect(outage).to.deep.equal({ reports: ["UNAVAILABLE"], retryMs: 250 });
    const other = await afterFailure(new Error("no such time zone"));
    expect(other).to.deep.equal({ reports: ["INVALID_VALUE"], retryMs: MINUTE_MS });
  });

  it("reports nothing once the worker has stopped", async () => {
    const { declare, reports, runBatch, stop } = setUp();
    declare("a");
    stop.abort();
    await runBatch();
    expect(reports).to.deep.equal([]);
  });

  it("waits for the previous job only with overlap: false, and only while that is unfinished", async () => {
    const { added, cluster, declare, runBatch } = setUp();
    // An unfinished job's key names its entry. A dead job's key is empty, and a job that is done has none.
    cluster.jobKeys.set("running", "its entry").set("dead", "");
    declare("may overlap", { lastId: "running" });
    for (const lastId of ["running", "dead", "done"]) declare(`after ${lastId}`, { overlap: false, lastId });
    await runBatch();
    expect(added).to.have.members(["may overlap", "after dead", "after done"]);
  });
});
