import { queueMetrics } from "@raftkv/client";
import type { Client, JobState, Queue } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, all, codeOf, forEver, onOneNode, reaches, storedKeys } from "./scene.js";

// `reaches` waits until the queue has the given counts, where an omitted count is 0. `pause` passes simulated time.

const HOUR_MS = 3_600_000;
const STATES: readonly JobState[] = ["waiting", "delayed", "active", "dead", "done"];

async function idsByState(jobs: Queue): Promise<Record<string, string[]>> {
  const idsIn = async (state: JobState) => (await all(jobs.list({ state }))).map(({ id }) => id);
  return Object.fromEntries(
    await Promise.all(STATES.map(async (state) => [state, await idsIn(state)] as const)),
  );
}

/** Adds the job "held" before the client has read the cluster's time, so an expiring key implements its delay. */
async function addHeldJob(client: Client, jobs: Queue): Promise<void> {
  const job = jobs.job("held", { id: "held", delayMs: HOUR_MS });
  await client.txn().then(job).commit();
}

describe("inspecting and managing a Queue", () => {
  it(
    "shows the jobs of every state, by their ids and in lists",
    onOneNode(async ({ client, cluster, jobs }) => {
      await addHeldJob(client, jobs);
      await jobs.add("done", { id: "done", keepMs: HOUR_MS });
      await jobs.add("dead", { id: "dead", attempts: 1 });
      await jobs.add("active", { id: "active" });
      await jobs.add("later", { id: "later", delayMs: HOUR_MS, priority: "low" });
      const startMs = cluster.driver.machine.wallMs(cluster.world.nowMs);
      jobs.work((job) => {
        if (job.data === "dead") throw new Error("no");
        if (job.data === "done") return { sent: 2 };
        for (let percent = 0; percent <= 50; percent += 1) job.progress(percent);
        return forEver();
      }, QUIET);
      await reaches(jobs, { active: 1, delayed: 2, dead: 1 });
      // The worker runs one job at a time, so these two wait behind "active".
      const { id: plain } = await jobs.add("x".repeat(2_000));
      await jobs.add("urgent", { id: "urgent", priority: "high" });
      await pause(20_000);

      expect(await idsByState(jobs)).to.deep.equal({
        waiting: ["urgent", plain],
        delayed: ["held", "later"],
        active: ["active"],
        dead: ["dead"],
        done: ["done"],
      });

      const active = await jobs.get("active");
      expect(active).to.include({
        state: "active",
        progress: 50,
        worker: `${cluster.driver.machine.name}:1`,
      });
      expect(active?.sinceMs).to.be.closeTo(startMs, 2_000);
      expect(await jobs.get("done")).to.deep.include({ state: "done", data: "done", result: { sent: 2 } });
      expect(await jobs.get(plain)).to.include({
        state: "waiting",
        data: "x".repeat(2_000),
        priority: "normal",
      });
      for (const id of ["held", "later"])
        expect((await jobs.get(id))?.dueAtMs).to.be.closeTo(startMs + HOUR_MS, 2_000);
      expect(await jobs.get("nobody")).to.equal(null);

      const { oldestWaitingMs, ...status } = await jobs.status();
      const counts = { waiting: 2, delayed: 2, active: 1, dead: 1, done: 1 };
      expect(status).to.deep.equal({ ...counts, paused: false, workers: 1 });
      expect(oldestWaitingMs).to.be.within(19_900, 22_000);
    }),
  );

  it(
    "keeps a result for keepMs, frees the id at once, and leaves no progress behind",
    onOneNode(async ({ client, jobs }) => {
      const worker = jobs.work(async ({ data, progress }) => {
        progress("begun");
        await pause(100);
        return data;
      });
      for (const data of [1, 2]) {
        expect(await jobs.add(data, { id: "a", keepMs: 10_000 })).to.include({ added: true });
        await reaches(jobs);
        expect(await jobs.get("a")).to.include({ state: "done", result: data });
      }
      await pause(12_000);
      expect((await storedKeys(client)).filter((key) => !key.startsWith("claim"))).to.deep.equal([]);

      for (const id of ["b", "c", "d"]) await jobs.add(0, { id, keepMs: HOUR_MS });
      await reaches(jobs);
      await worker.close();
      expect(await jobs.remove("b")).to.equal(true);
      expect(await jobs.remove("b")).to.equal(false);
      expect(await jobs.purge("done")).to.equal(2);
    }),
  );

  it(
    "finishes a job whose result cannot be kept, and reports that",
    onOneNode(
      async ({ jobs }) => {
        for (const id of ["large", "map"]) await jobs.add(0, { id, keepMs: HOUR_MS });
        const reports: string[] = [];
        jobs.work(({ id }) => (id === "map" ? new Map() : "x".repeat(5_000)), {
          onError: (error) => reports.push((error as Error).message),
        });
        await reaches(jobs);
        const done = await all(jobs.list({ state: "done" }));
        expect(done).to.have.length(2);
        for (const { failures, result } of done)
          expect({ failures, result }).to.deep.equal({ failures: 0, result: undefined });
        expect(reports.map((report) => report.split(":")[0])).to.deep.equal([
          "the result of the job large is not kept",
          "the result of the job map is not kept",
        ]);
      },
      { maxValueBytes: 4_096 },
    ),
  );

  it(
    "retries all dead jobs once, with their priorities, and passes over a damaged one",
    onOneNode(async ({ client, jobs }) => {
      const priorities = ["low", "normal", "high"] as const;
      await Promise.all(
        Array.from({ length: 300 }, (_, at) => jobs.add(at, { attempts: 1, priority: priorities[at % 3] })),
      );
      const worker = jobs.work(() => Promise.reject(new Error("no")), { concurrency: 64, ...QUIET });
      await reaches(jobs, { dead: 300 });
      await client.put("queues/jobs/v1/dead/damaged", "\n?");
      expect(await jobs.retryAll()).to.equal(300);
      // The worker fails all 300 again, and the damaged one has stayed.
      await reaches(jobs, { dead: 301 });
      await worker.close();
      expect(await jobs.retryAll()).to.equal(300);
      const waiting = await all(jobs.list({ state: "waiting" }));
      const expected = ["high", "normal", "low"].flatMap((priority) => Array<string>(100).fill(priority));
      expect(waiting.map(({ priority }) => priority)).to.deep.equal(expected);
    }),
  );

  it(
    "promotes a delayed job, and no other",
    onOneNode(async ({ client, jobs }) => {
      await addHeldJob(client, jobs);
      const { id } = await jobs.add("later", { delayMs: HOUR_MS });
      expect(await jobs.promote("held")).to.equal(true);
      expect(await jobs.promote(id)).to.equal(true);
      expect(await jobs.promote(id)).to.equal(false);
      expect(await jobs.promote("nobody")).to.equal(false);
      const seen: string[] = [];
      const worker = jobs.work((job) => seen.push(job.id));
      await until("both have run", () => seen.length === 2, LONG);
      await worker.close();
      expect(await storedKeys(client)).to.deep.equal([]);
      expect(seen).to.deep.equal(["held", id]);
    }),
  );

  it(
    "gives Prometheus one group of lines for each metric, whatever the number of queues",
    onOneNode(async ({ client, jobs }) => {
      const other = client.namespace("shop/").queue('a"b');
      await jobs.add(1);
      await other.pause();
      await pause(90_000);
      const lines = (await queueMetrics([jobs, other, client.queue("jobs")])).split("\n");
      const age = lines.find((line) => line.startsWith('raftkv_queue_oldest_waiting_seconds{queue="jobs"'));
      expect(Number(age?.split(" ")[1])).to.be.within(89, 92);
      expect(lines.filter((line) => /paused|state="waiting"/.test(line))).to.deep.equal([
        'raftkv_queue_jobs{queue="jobs",prefix="",state="waiting"} 1',
        'raftkv_queue_jobs{queue="a\\"b",prefix="shop/",state="waiting"} 0',
        "# HELP raftkv_queue_paused 1 while the queue is paused.",
        "# TYPE raftkv_queue_paused gauge",
        'raftkv_queue_paused{queue="jobs",prefix=""} 0',
        'raftkv_queue_paused{queue="a\\"b",prefix="shop/"} 1',
      ]);
    }),
  );

  it(
    "refuses the bad arguments of its calls",
    onOneNode(async ({ jobs }) => {
      const calls = [
        () => all(jobs.list({ state: "failed" as never })),
        () => all(jobs.list(undefined as never)),
        () => all(jobs.list({ state: "dead", limit: 1 } as never)),
        () => jobs.get(7 as never),
        () => jobs.retryAll({ olderThan: 5 } as never),
        () => jobs.pause({ forMs: 5 } as never),
        () => queueMetrics(jobs as never),
      ];
      for (const call of calls) expect(await codeOf(call), String(call)).to.equal("INVALID_ARGUMENT");
    }),
  );
});
