import { PermanentError } from "@raftkv/client";
import type { Job, Queue, RaftKvError } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, abortOf, all, codeOf, forEver, onOneNode, reaches, storedKeys } from "./scene.js";

/** Removes a job whose handler hangs. Returns the ids of the jobs that begin, and the reports, up to a minute later. */
async function removeHungJob(jobs: Queue, { timeLimitMs }: { timeLimitMs?: number }): Promise<string[]> {
  for (const id of ["hangs", "next"]) await jobs.add(null, { id });
  const seen: string[] = [];
  const handler = ({ id }: Job) => {
    seen.push(id);
    return id === "hangs" ? forEver() : null;
  };
  jobs.work(handler, {
    timeLimitMs,
    onError: (error) => seen.push((error as Error).message.split(":")[0] ?? ""),
  });
  await until("the first job runs", () => seen.length === 1, LONG);
  await jobs.remove("hangs");
  await pause(60_000);
  return seen;
}

describe("a queue's Worker, ending an attempt (C18)", () => {
  it(
    "fails an attempt at timeLimitMs, frees its slot, and discards the writes of a handler that continues @long",
    onOneNode(async ({ client, jobs }) => {
      await jobs.add("hangs", { id: "hangs", attempts: 2, backoffMs: 0 });
      await jobs.add("late", { id: "late", attempts: 1 });
      await jobs.add("quick");
      const reasons: string[] = [];
      jobs.work(
        async ({ data, signal }, tx) => {
          void abortOf(signal).then((reason) => reasons.push((reason as RaftKvError).code));
          tx.put(`done/${String(data)}`, "");
          if (data === "hangs") await forEver();
          // This handler returns while the failure of its attempt is on its way.
          if (data === "late") await abortOf(signal);
        },
        { timeLimitMs: 2_000, ...QUIET },
      );
      await reaches(jobs, { dead: 2 });
      const dead = (await all(jobs.dead())).map(({ attempts, error }) => `${attempts} ${error}`);
      const error = "TIMEOUT: the attempt has reached its time limit of 2000 ms";
      expect(dead).to.deep.equal([`2 ${error}`, `1 ${error}`]);
      expect(reasons).to.deep.equal(["TIMEOUT", "TIMEOUT", "TIMEOUT"]);
      const { entries } = await client.getRange({ prefix: "done/" });
      expect(entries.map(({ key }) => key)).to.deep.equal(["done/quick"]);
    }),
  );

  it(
    "completes a job whose commit is in flight when the time limit passes",
    onOneNode(async ({ cluster, jobs }) => {
      await jobs.add(1, { attempts: 1 });
      const reports: unknown[] = [];
      jobs.work(
        () => {
          const release = cluster.holdLog("n1");
          void pause(1_000).then(release);
        },
        { timeLimitMs: 200, onError: (error) => reports.push(error) },
      );
      await reaches(jobs);
      expect(reports).to.deep.equal([]);
    }),
  );

  it(
    "reports the hung handler of a removed job",
    onOneNode(async ({ jobs }) => {
      const report = "the job hangs was removed, but its handler has not returned and keeps its place";
      expect(await removeHungJob(jobs, {})).to.deep.equal(["hangs", report]);
    }),
  );

  it(
    "with a time limit, abandons the hung handler of a removed job",
    onOneNode(async ({ jobs }) => {
      expect(await removeHungJob(jobs, { timeLimitMs: 3_600_000 })).to.deep.equal(["hangs", "next"]);
    }),
  );

  it(
    "marks a job dead at once for a PermanentError, even one from another copy of the library",
    onOneNode(async ({ jobs }) => {
      await jobs.add(1, { id: "a" });
      const reports: unknown[] = [];
      jobs.work(() => Promise.reject(new PermanentError("no such user")), {
        onError: (_, job) => reports.push(job),
      });
      await reaches(jobs, { dead: 1 });
      expect(reports).to.deep.equal([{ id: "a", attempt: 1, isDead: true }]);
      expect(await jobs.get("a")).to.include({ error: "no such user", failures: 1, attempts: 5 });
    }),
  );

  it(
    "postpones a job without its writes and without counting the attempt",
    onOneNode(async ({ client, cluster, jobs }) => {
      const { id } = await jobs.add("x".repeat(2_000), { attempts: 1 });
      const runs: { attempt: number; atMs: number; refusal: unknown }[] = [];
      jobs.work(async ({ attempt, postpone }, tx) => {
        runs.push({ attempt, atMs: cluster.world.nowMs, refusal: await codeOf(() => postpone(-1)) });
        tx.increment("count");
        if (runs.length < 3) return postpone(5_000);
      });
      await reaches(jobs, { delayed: 1 });
      expect(await jobs.get(id)).to.include({ state: "delayed", failures: 0, error: null });
      await reaches(jobs);
      expect(runs).to.have.length(3);
      for (const run of runs) expect(run).to.include({ attempt: 1, refusal: "INVALID_ARGUMENT" });
      const twoPostponementsMs = (runs[2]?.atMs ?? 0) - (runs[0]?.atMs ?? 0);
      expect(twoPostponementsMs).to.be.within(9_990, 11_000);
      expect((await client.get("count"))?.text()).to.equal("1");
    }),
  );

  it(
    "closes after graceMs, and returns unfinished jobs to their places without counting an attempt",
    onOneNode(async ({ client, jobs }) => {
      for (const id of ["hangs", "quick", "stops"]) await jobs.add(null, { id, attempts: 1 });
      const reasons: string[] = [];
      const worker = jobs.work(
        async ({ id, signal }, tx) => {
          tx.put(`done/${id}`, "");
          if (id === "hangs") await forEver();
          if (id === "quick") await pause(1_000);
          else reasons.push(((await abortOf(signal)) as RaftKvError).code);
        },
        { concurrency: 3 },
      );
      await reaches(jobs, { active: 3 });
      await jobs.add(null, { id: "last" });
      await Promise.all([worker.close(), worker.close({ graceMs: 3_000 })]);
      const waiting = await all(jobs.list({ state: "waiting" }));
      expect(waiting.map(({ failures, id }) => `${id} ${failures}`)).to.deep.equal([
        "hangs 0",
        "stops 0",
        "last 0",
      ]);
      expect(await client.count({ prefix: "done/" })).to.equal(1);
      expect(reasons).to.deep.equal(["CLOSED"]);
      expect((await storedKeys(client)).filter((key) => key.startsWith("claim"))).to.deep.equal([]);
    }),
  );

  it(
    "closes with graceMs although the cluster is down",
    onOneNode(async ({ cluster, jobs }) => {
      await jobs.add(1);
      const worker = jobs.work(forEver, QUIET);
      await reaches(jobs, { active: 1 });
      cluster.kill("n1");
      const startMs = cluster.world.nowMs;
      await worker.close({ graceMs: 1_000 });
      expect(cluster.world.nowMs - startMs).to.be.below(11_000);
    }),
  );

  it("closes with graceMs although the disk is too full to return its job, and reports that", () => {
    // The disk has 100 MiB, of which a node needs 50 MiB free to accept puts.
    let freeMib = 90;
    const statfs = async () => ({ bsize: 4_096, blocks: 100 * 256, bavail: freeMib * 256 });
    return simulate({ nodes: 1, partsOf: { n1: { statfs } } }, async (cluster) => {
      const jobs = (await cluster.connect()).queue("jobs");
      await jobs.add(1);
      const errors: unknown[] = [];
      const worker = jobs.work(forEver, { onError: (error) => void errors.push(error) });
      await reaches(jobs, { active: 1 });
      freeMib = 40;
      await until("the disk is full", async () => (await cluster.status("n1")).diskFull, LONG);
      const closing = worker.close({ graceMs: 1_000 }).then(() => "closed");
      expect(await Promise.race([closing, pause(11_500)])).to.equal("closed");
      expect(errors.at(-1)).to.include({ code: "TIMEOUT" });
      // The next seed starts with the same disk.
      freeMib = 90;
    });
  });

  it(
    "stops isolating a job whose worker crashed once the job has been postponed",
    onOneNode(async ({ cluster, jobs }) => {
      await jobs.add("polls", { attempts: 2 });
      // Closing this client in the handler stands for a crash, after which the job's last attempt must run alone.
      const own = await cluster.connect();
      own.queue("jobs").work(() => own.close(), { ttlSeconds: 1 });
      await pause(5_000);
      let polls = 0;
      const handler = ({ data, postpone }: Job) => {
        if (data !== "polls") return forEver();
        polls += 1;
        return postpone(1_000);
      };
      jobs.work(handler, { concurrency: 2 });
      await until("the job has polled", () => polls > 0, LONG);
      await jobs.add("hangs");
      await pause(10_000);
      expect(polls).to.be.at.least(9);
    }),
  );

  it(
    "lets a handler enqueue its own id, whether the data is large or small",
    onOneNode(async ({ client, jobs }) => {
      await jobs.add("x".repeat(5_000));
      const nextLengths = [2_000, 3_000, 1, 2, 4_000];
      const seen: number[] = [];
      const ids = new Set<string>();
      const worker = jobs.work(({ data, id }, tx) => {
        seen.push(String(data).length);
        ids.add(id);
        const next = nextLengths.shift();
        if (next !== undefined) tx.enqueue(jobs.job("x".repeat(next), { id, delayMs: 100 }));
      });
      await reaches(jobs);
      await worker.close();
      expect(seen).to.deep.equal([5_000, 2_000, 3_000, 1, 2, 4_000]);
      expect(ids.size).to.equal(1);
      expect(await storedKeys(client)).to.deep.equal([]);
    }),
  );

  it(
    "stores an error with its causes and the head of its stack, until the job is retried",
    onOneNode(async ({ jobs }) => {
      const refused = Object.assign(new Error("no route"), { code: "EHOSTUNREACH" });
      const cause = new AggregateError([new Error("connect ECONNREFUSED ::1:80"), refused], "");
      const error = new Error("fetch failed", { cause });
      // The causes form a cycle.
      Object.assign(refused, { cause: error });
      await jobs.add(1, { id: "a", attempts: 1 });
      const worker = jobs.work(() => Promise.reject(error), QUIET);
      await reaches(jobs, { dead: 1 });
      await worker.close();
      const job = await jobs.get("a");
      expect(job?.error?.split("; caused by: ")).to.deep.equal([
        "fetch failed",
        "AggregateError",
        "connect ECONNREFUSED ::1:80",
        "EHOSTUNREACH: no route",
      ]);
      expect(job?.stack).to.match(/^at .*attempts\.[\w.]*test/);
      await jobs.retry("a");
      expect(await jobs.get("a")).to.include({ state: "waiting", error: null, stack: null });
    }),
  );

  it(
    "gives the handler a job that can be wrapped, copied and sent to a thread",
    onOneNode(async ({ jobs }) => {
      await jobs.add(1, { id: "a" });
      const copies: object[] = [];
      const worker = jobs.work((job) => {
        const { signal, ...rest } = new Proxy(job, {});
        copies.push({ ...structuredClone(rest), isAborted: signal.aborted, fields: Object.keys(job).length });
      });
      await reaches(jobs);
      const fields = { id: "a", data: 1, attempt: 1, attempts: 5, scheduledAtMs: null, missed: 0 };
      expect(copies).to.deep.equal([{ ...fields, isAborted: false, schedule: null, fields: 8 }]);
      // A test runner passes a callback to a hook that declares a parameter.
      expect(worker.close.bind(worker)).to.have.length(0);
    }),
  );
});
