// These tests check how a worker holds its jobs, and how it ends: by `close`, or by the loss of its lease.
import { mock } from "node:test";
import type { Client, Job, RaftKvError } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { track } from "../support/settle.js";
import { warningsOf } from "../support/simulated.js";
import { LONG, QUIET, forEver, onOneNode, reaches } from "./scene.js";

const ROOT = "queues/jobs/v1/";

/** Returns a handler that lists its runs. Each of them goes on until the test ends it. */
function heldRuns() {
  const runs: { readonly job: Job; readonly end: () => void }[] = [];
  return { runs, handler: (job: Job) => new Promise<void>((end) => runs.push({ job, end })) };
}

/** Returns worker options that list the code of each error. */
function reporting() {
  const codes: string[] = [];
  return { codes, onError: (error: unknown) => void codes.push((error as RaftKvError).code) };
}

/** Returns the key by which the queue's only worker shows that it is alive. */
async function workerKey(client: Client) {
  const { entries } = await client.getRange({ prefix: `${ROOT}claimer/` });
  expect(entries).to.have.length(1);
  return entries[0]!;
}

/** Stores a job with five attempts that has crashed its workers, ahead of all ordinary jobs. */
function addSuspect(client: Client, { at, crashes }: { at: number; crashes: number }) {
  const key = `${ROOT}due/${"0".repeat(15)}-${"0".repeat(12)}-${String(at).padStart(16, "0")}`;
  // The header is [id, failed, attempts, backoffMs, error, diedAtMs]. A failure without an error is a crash.
  return client.put(key, `[null,${crashes},5,0,null,null]\n"suspect"`);
}

describe("a queue's worker", () => {
  it(
    "holds one job for each handler, aborts only a removed one, and takes none while it closes without a time limit",
    onOneNode(async ({ client, cluster, jobs }) => {
      const warnings = warningsOf(cluster);
      for (const id of ["a", "b", "c", "d"]) await jobs.add(id, { id });
      const { handler, runs } = heldRuns();
      const worker = jobs.work(handler, { concurrency: 2, rate: { max: 100, perMs: 1_000 } });
      await pause(3_000);
      expect(await jobs.counts()).to.include({ active: 2, waiting: 2 });
      await jobs.remove("a");
      await pause(100);
      expect(runs.map(({ job }) => job.signal.aborted)).to.deep.equal([true, false]);

      const closing = track(worker.close());
      runs[0]?.end();
      await pause(25_000);
      expect([closing.state, runs.length, runs[1]?.job.signal.aborted]).to.deep.equal(["pending", 2, false]);
      runs[1]?.end();
      await pause(1_000);
      expect(closing.state).to.equal("resolved");
      await reaches(jobs, { waiting: 2 });
      expect(await client.count({ prefix: `${ROOT}claimer/` }), "its lease is revoked").to.equal(0);
      expect(warnings).to.deep.equal([]);
    }),
  );

  it(
    "aborts its jobs as soon as its key is gone, takes a new lease, and closes only after every old handler",
    onOneNode(async ({ client, jobs }) => {
      for (const data of [1, 2]) await jobs.add(data, { attempts: 1 });
      const { handler, runs } = heldRuns();
      const { codes, onError } = reporting();
      const worker = jobs.work(handler, { concurrency: 2, onError });
      await until("both jobs run", () => runs.length === 2, LONG);
      const lost = await workerKey(client);
      await client.delete(lost.key);
      await pause(200);
      expect(runs.map(({ job }) => job.signal.aborted)).to.deep.equal([true, true]);
      expect(codes[0]).to.equal("LEASE_NOT_FOUND");
      await pause(1_000);
      expect((await workerKey(client)).lease).not.to.equal(lost.lease);
      const leases = (await client.leases()).map(({ lease }) => lease);
      expect(leases, "the old lease is left to expire, which gives the handlers time to stop").to.include(
        lost.lease,
      );

      const closing = track(worker.close());
      for (const { end } of runs) {
        await pause(1_000);
        expect(closing.state).to.equal("pending");
        end();
      }
      await pause(1_000);
      expect(closing.state).to.equal("resolved");
    }),
  );

  it(
    "leaves no timer that keeps the program alive if its grace ends after it has lost its lease",
    onOneNode(async ({ client, cluster, jobs }) => {
      await jobs.add(0);
      const { handler, runs } = heldRuns();
      const closings: Promise<void>[] = [];
      const onError = () => void closings.push(worker.close({ graceMs: 0 }));
      const worker = jobs.work(handler, { ttlSeconds: 600, onError });
      await until("the job runs", () => runs.length === 1, LONG);
      const timers = mock.method(cluster.world.current ?? expect.fail(), "setTimer");
      await client.delete((await workerKey(client)).key);
      await until("it closes", () => closings.length > 0, LONG);
      await pause(100);
      runs[0]?.end();
      await closings[0];
      await client.close();
      expect(timers.mock.callCount()).to.be.above(0);
      const uncleared = timers.mock.calls.filter(({ result }) => result?.run !== null);
      // The short timers have fired by now.
      expect(Math.max(...uncleared.map((call) => call.arguments[1]))).to.be.below(60_000);
    }),
  );

  it(
    "leaves the job of a dead worker to others while it closes",
    onOneNode(async ({ client, cluster, jobs }) => {
      for (const data of ["orphan", "own"]) await jobs.add(data, { backoffMs: 0 });
      const { handler, runs } = heldRuns();
      const doomed = await cluster.connect();
      doomed.queue("jobs").work(handler, { ttlSeconds: 2, ...QUIET });
      await until("the first job runs", () => runs.length === 1, LONG);
      const worker = jobs.work(handler);
      await until("both jobs run", () => runs.length === 2, LONG);
      const entries = async () =>
        (await client.getRange({ prefix: `${ROOT}due/` })).entries.map((kv) => kv.text());
      const before = await entries();
      void worker.close();
      await doomed.close();
      await pause(5_000);
      await workerKey(client);
      expect(await entries()).to.deep.equal(before);

      jobs.work(handler, QUIET);
      await until("another worker runs it", () => runs.length === 3, LONG);
      expect(runs[2]?.job).to.include({ data: "orphan", attempt: 2 });
    }),
  );

  it(
    "runs a job whose claim is in flight when it closes, but gives it back once the grace is over",
    onOneNode(async ({ cluster, jobs }) => {
      const attempts: number[] = [];
      for (const [options, waiting] of [
        [{}, 0],
        [{ graceMs: 0 }, 1],
      ] as const) {
        const worker = jobs.work(({ attempt }) => attempts.push(attempt), QUIET);
        await jobs.add(0, { attempts: 1, delayMs: 2_000 });
        // The log stalls from 1.5 s to 3 s, so the claim waits from 2 s on.
        await pause(1_500);
        const release = cluster.holdLog("n1");
        await pause(1_000);
        const closing = track(worker.close(options));
        await pause(500);
        expect(closing.state).to.equal("pending");
        release();
        await until("it is closed", () => closing.state === "resolved", LONG);
        expect(await jobs.counts()).to.include({ waiting, active: 0, dead: 0 });
        expect(attempts).to.deep.equal([1]);
      }
    }),
  );

  it(
    "finishes its job through an outage while it closes, and reports a missing lease only until it closes",
    onOneNode(async ({ cluster, jobs }) => {
      await jobs.add(0, { attempts: 1 });
      const { handler, runs } = heldRuns();
      const worker = jobs.work(handler, { ttlSeconds: 60, ...QUIET });
      await until("the job runs", () => runs.length === 1, LONG);
      const closing = worker.close();
      const impatient = await cluster.connect({ timeoutMs: 1_000 });
      cluster.kill("n1");

      const { codes, onError } = reporting();
      const latecomer = impatient.queue("jobs").work(forEver, { onError });
      await until("it has tried twice", () => codes.length === 2, LONG);
      await pause(500);
      await latecomer.close();
      expect(codes).to.deep.equal(["UNAVAILABLE", "UNAVAILABLE"]);

      await cluster.start("n1");
      runs[0]?.end();
      await closing;
      await reaches(jobs);
    }),
  );

  it(
    "aborts its job if it loses the permission while it closes",
    onOneNode(async ({ cluster }) => {
      const root = await cluster.connect({ user: "root", password: "of root" });
      await root.auth.addUser("root", "of root");
      await root.auth.grant("root", "root");
      await root.auth.addRole("worker");
      await root.auth.allow("worker", "readwrite", { prefix: "queues/" });
      await root.auth.addUser("worker", "secret");
      await root.auth.grant("worker", "worker");
      await root.auth.enable();
      const jobs = (await cluster.connect({ user: "worker", password: "secret" })).queue("jobs");
      await jobs.add(0);
      const { handler, runs } = heldRuns();
      const worker = jobs.work(handler, { ttlSeconds: 600, ...QUIET });
      await until("the job runs", () => runs.length === 1, LONG);
      const closing = worker.close();
      await root.auth.revoke("worker", "worker");
      await pause(3_000);
      expect(runs[0]?.job.signal.reason).to.include({ code: "PERMISSION_DENIED" });
      runs[0]?.end();
      await closing;
    }),
  );

  it(
    "stores up to 1,024 bytes of progress, holds back the reports that follow at once, and reports a failed one",
    onOneNode(
      async ({ client, jobs }) => {
        await jobs.add(0, { id: "a" });
        const { handler, runs } = heldRuns();
        const { codes, onError } = reporting();
        jobs.work(handler, { onError });
        await until("the job runs", () => runs.length === 1, LONG);
        const { end, job } = runs[0]!;
        const stored = async () => (await client.getRange({ prefix: `${ROOT}progress/` })).entries;
        // The value is stored as JSON, whose quotes add two bytes.
        expect(() => job.progress("x".repeat(1_023))).to.throw("1025 bytes");
        for (const value of [1, 2, 3]) job.progress(value);
        await pause(1_000);
        expect((await stored()).map((kv) => [kv.text(), kv.version])).to.deep.equal([["3", 2]]);
        job.progress("x".repeat(1_022));
        await pause(1_000);
        job.progress({ percent: Number.NaN });
        expect(codes).to.deep.equal(["TOO_LARGE", "INVALID_VALUE"]);
        job.progress(4);
        job.progress(5);
        end();
        await reaches(jobs);
        await pause(1_000);
        expect(await stored()).to.deep.equal([]);
      },
      { maxValueBytes: 1_000 },
    ),
  );

  it(
    "reads on past a whole page of jobs that may not run beside each other",
    onOneNode(async ({ client, jobs }) => {
      await Promise.all(Array.from({ length: 512 }, (_, at) => addSuspect(client, { at, crashes: 3 })));
      await jobs.add("harmless");
      const { handler, runs } = heldRuns();
      jobs.work(handler, { concurrency: 2 });
      await pause(2_000);
      expect(runs.map(({ job }) => job.data)).to.deep.equal(["suspect", "harmless"]);
    }),
  );

  for (const options of [{}, { rate: { max: 10, perMs: 1_000 } }])
    it(
      `lets a job join one that has hung alone for 30 s, ${"rate" in options ? "with" : "without"} a rate limit (C15)`,
      onOneNode(async ({ client, jobs }) => {
        await addSuspect(client, { at: 0, crashes: 4 });
        await jobs.add("harmless", { attempts: 2 });
        const { handler, runs } = heldRuns();
        jobs.work(handler, { concurrency: 2, ...options });
        await pause(28_000);
        expect(runs.map(({ job }) => job.data)).to.deep.equal(["suspect"]);
        await pause(4_000);
        expect(runs.map(({ job }) => job.data)).to.deep.equal(["suspect", "harmless"]);
      }),
    );
});
