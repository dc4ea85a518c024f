import type { Client, Queue, Stm } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, onOneNode, reaches, storedKeys } from "./scene.js";

// `reaches` waits until the queue has the given counts, and no other jobs. `promote` ends a job's delay. An `stm` is an
// optimistic transaction, whose function runs again after a conflict.

const MONTH_MS = 30 * 86_400_000;

const fill = (jobs: Queue, count: number) =>
  Promise.all(Array.from({ length: count }, () => jobs.add(null, { attempts: 1 })));

/**
 * Starts an stm that takes 5 s to set "usage" to 10, and returns once a job's handler has asked to increment that key.
 * The stm makes itself conflict twice. It is then urgent: the client's other transactions on the key give way to it.
 */
async function runJobBesideUrgentStm(client: Client, jobs: Queue) {
  const runs = { ofHandler: 0, ofStm: 0 };
  async function setUsageSlowly(tx: Stm): Promise<void> {
    await tx.get("usage");
    runs.ofStm += 1;
    if (runs.ofStm <= 2) await client.put("usage", "0");
    await pause(5_000);
    tx.put("usage", "10");
  }
  const urgent = client.stm(setUsageSlowly, { timeoutMs: 600_000 });
  await until("the stm has lost twice", () => runs.ofStm === 3, LONG);
  await fill(jobs, 1);
  const worker = jobs.work(async (_, tx) => {
    await tx.get("setting");
    runs.ofHandler += 1;
    tx.increment("usage");
  });
  await until("the handler has run", () => runs.ofHandler > 0, LONG);
  return { runs, urgent, worker };
}

describe("a job's handler (C21)", () => {
  it(
    "runs once beside an urgent stm, which commits first",
    onOneNode(async ({ client, jobs }) => {
      const { runs, urgent } = await runJobBesideUrgentStm(client, jobs);
      await reaches(jobs);
      expect(runs).to.deep.equal({ ofHandler: 1, ofStm: 3 });
      expect((await client.get("usage"))?.text()).to.equal("11");
      await urgent;
    }),
  );

  it(
    "runs once beside an urgent stm, which does not delay close()",
    onOneNode(async ({ client, jobs }) => {
      const { runs, urgent, worker } = await runJobBesideUrgentStm(client, jobs);
      await worker.close({ graceMs: 0 });
      expect(runs).to.deep.equal({ ofHandler: 1, ofStm: 3 });
      expect((await client.get("usage"))?.text()).to.equal("1");
      await urgent;
    }),
  );

  it(
    "runs once if promote() is called around the job's due time",
    onOneNode(async ({ client, cluster, jobs }) => {
      const runs: string[] = [];
      const handler = ({ id }: { id: string }) => {
        runs.push(id);
        return pause(2_000);
      };
      (await cluster.connect()).queue("jobs").work(handler, { concurrency: 100 });
      await jobs.add(null, { id: "far", delayMs: MONTH_MS });
      await pause(1_000);
      cluster.world.network.latencyMs = 30;
      const ids = Array.from({ length: 80 }, (_, at) => String(at));
      await Promise.all(ids.map((id, at) => jobs.add(null, { id, attempts: 1, delayMs: 10 * at })));
      const promoted = await Promise.all(["far", ...ids].map((id) => jobs.promote(id)));
      await reaches(jobs);
      expect(runs).to.have.members(["far", ...ids]);
      // "far" was still delayed, and "0" never was.
      expect(promoted.slice(0, 2)).to.deep.equal([true, false]);
      expect((await storedKeys(client)).filter((key) => key.startsWith("delay/"))).to.deep.equal([]);
    }),
  );

  it(
    "keeps its job if promote() finds the job delayed but already claimed",
    onOneNode(async ({ client, jobs }) => {
      const { id } = await jobs.add(null, { delayMs: MONTH_MS });
      const entry = await client.get(`queues/jobs/v1/due/${id}`);
      // These two keys make up a worker named "early" and its claim on the job.
      await client.put("queues/jobs/v1/claimer/early", "host:1");
      await client.put("queues/jobs/v1/claim/early/1", `${id} ${entry?.modRevision}`);
      expect([await jobs.promote(id), (await jobs.get(id))?.state]).to.deep.equal([false, "active"]);
      expect(await storedKeys(client)).not.to.include(`delay/${id}`);
    }),
  );

  it(
    "does not start on a claim that arrives during a promotion",
    onOneNode(async ({ client, cluster, jobs }) => {
      const { id } = await jobs.add(null, { delayMs: 2_000 });
      const versions: unknown[] = [];
      jobs.work(async () => versions.push((await client.get(`queues/jobs/v1/due/${id}`))?.version));
      await pause(1_500);
      // A promotion begins by writing the job's `delay` key. Pausing the log puts that write just before the claim.
      const release = cluster.holdLog(...cluster.names);
      const holding = client.put(`queues/jobs/v1/delay/${id}`, "", { ttlSeconds: 2 });
      await pause(800);
      release();
      await holding;
      await reaches(jobs);
      // The promotion could have moved the first version, so the worker must have replaced that.
      expect(versions).to.deep.equal([2]);
    }),
  );

  it(
    "does not seem to have run, through an earlier job's result, when its job is removed or purged",
    onOneNode(async ({ jobs }) => {
      jobs.work(({ data }) => (data === "fails" ? Promise.reject(new Error("no")) : data), QUIET);
      for (const id of ["a", "b"]) await jobs.add("first", { id, keepMs: MONTH_MS });
      await reaches(jobs);
      await jobs.add("second", { id: "a", delayMs: MONTH_MS });
      await jobs.add("fails", { id: "b", attempts: 1 });
      await reaches(jobs, { delayed: 1, dead: 1 });
      expect([await jobs.remove("a"), await jobs.purge("dead")]).to.deep.equal([true, 1]);
      expect([await jobs.get("a"), await jobs.get("b")]).to.deep.equal([null, null]);
    }),
  );
});

describe("a rate limit with a very long window (C20)", () => {
  it(
    "is used up exactly while workers compete, close, crash and get a higher limit",
    onOneNode(async ({ cluster, jobs }) => {
      let runs = 0;
      const perMs = 100 * MONTH_MS;
      // Each round starts four workers, and adds 16 jobs. Closing the workers' clients stands for a crash.
      for (const { max, runsSoFar, ending } of [
        { max: 50, runsSoFar: 16, ending: "close" },
        { max: 50, runsSoFar: 32, ending: "crash" },
        { max: 50, runsSoFar: 48, ending: "close" },
        { max: 50, runsSoFar: 50, ending: "crash" },
        { max: 70, runsSoFar: 70, ending: "close" },
      ]) {
        const clients = await Promise.all([1, 2, 3, 4].map(() => cluster.connect()));
        const options = { concurrency: 16, ttlSeconds: 2, rate: { max, perMs } };
        const workers = clients.map((one) => one.queue("jobs").work(() => (runs += 1), options));
        await pause(1_000);
        await fill(jobs, 16);
        await pause(15_000);
        const { heldByRate, waiting } = await jobs.status();
        expect(runs).to.equal(runsSoFar);
        const untilMs = Math.ceil(cluster.driver.machine.wallMs(cluster.world.nowMs) / perMs) * perMs;
        expect(heldByRate).to.deep.equal(waiting === 0 ? undefined : { max, perMs, untilMs });
        await Promise.all((ending === "close" ? workers : clients).map((one) => one.close()));
      }
    }),
  );
});
