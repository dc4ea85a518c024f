import type { Client, RaftKvError } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { warningsOf } from "../support/simulated.js";
import { LONG, NONE, QUIET, codeOf, onOneNode, reaches } from "./scene.js";

const ONCE = { attempts: 1 };

/** Adds jobs until the quota of "shop/" refuses one. The first step of each stores `notes` keys, and the second deletes them. */
async function twoStepBacklog(client: Client, limits: object, notes: number) {
  await client.quotas.set({ prefix: "shop/" }, limits);
  const queue = client.namespace("shop/").queue<{ order: number; step: number }>("orders");
  let orders = 0;
  while ((await codeOf(() => queue.add({ order: orders, step: 1 }, ONCE))) !== "QUOTA_EXCEEDED") orders += 1;
  const seen = { runs: 0, refusals: 0, finished: new Set<number>() };
  const work = (concurrency: number) =>
    queue.work(
      async ({ data: { order, step } }, tx) => {
        seen.runs += 1;
        await pause(100);
        for (let note = 0; note < notes; note += 1)
          if (step === 1) tx.put(`notes/${order}/${note}`, "x".repeat(200));
          else tx.delete(`notes/${order}/${note}`);
        if (step === 1) tx.enqueue(queue.job({ order, step: 2 }, ONCE));
        else seen.finished.add(order);
      },
      { concurrency, onError: () => (seen.refusals += 1) },
    );
  return { orders, queue, seen, work };
}

describe("a job whose step a quota refuses (F19)", () => {
  for (const limits of [{ keys: 30 }, { bytes: 4_000 }])
    for (const workers of [[1], [4, 4]])
      it(
        `lets the jobs behind it free the room, under ${JSON.stringify(limits)} with workers of ${workers.join(" and ")}${"bytes" in limits ? " @long" : ""}`,
        onOneNode(async ({ client }) => {
          const { orders, queue, seen, work } = await twoStepBacklog(client, limits, 5);
          for (const concurrency of workers) work(concurrency);
          await reaches(queue);
          expect([seen.finished.size, seen.refusals > 0]).to.deep.equal([orders, true]);
          expect(seen.runs).to.be.below(6 * orders);
          expect(await client.count({ prefix: "shop/notes/" })).to.equal(0);
        }),
      );

  it(
    "waits with a warning, runs seldom, keeps its attempt, and goes on once the quota is raised",
    onOneNode(async ({ client, cluster, jobs }) => {
      const warnings = warningsOf(cluster);
      await client.quotas.set({ prefix: "full/" }, { keys: 0 });
      for (let job = 0; job < 10; job += 1) await jobs.add(`full/${job}`, ONCE);
      const attempts: number[] = [];
      const worker = jobs.work(({ attempt, data }, tx) => {
        attempts.push(attempt);
        tx.put(String(data), "");
      });
      await pause(50_000);
      expect(attempts.length).to.be.within(12, 20);
      expect(warnings).to.have.length(1);
      expect(warnings[0]).to.match(/the job \S+ waits, because the prefix "full\/" has a quota of 0 keys/);
      await jobs.add("free", ONCE);
      await until("another job has passed them", () => client.get("free"));
      await client.quotas.remove({ prefix: "full/" });
      await reaches(jobs);
      await worker.close();
      expect([await client.count({ prefix: "full/" }), [...new Set(attempts)]]).to.deep.equal([10, [1]]);
    }),
  );

  it(
    "cannot carry growing data beyond twice the quota, and does not hold up its worker's close",
    onOneNode(async ({ client, jobs }) => {
      await client.quotas.set({ prefix: "queues/" }, { bytes: 3_000 });
      for (let job = 0; job < 10; job += 1) await jobs.add("", ONCE);
      const worker = jobs.work(
        ({ data }, tx) => tx.enqueue(jobs.job(String(data) + "x".repeat(200), ONCE)),
        QUIET,
      );
      await pause(10_000);
      await worker.close();
      expect((await client.quotas.list())[0]?.used.bytes).to.be.within(5_000, 6_000);
      expect(await jobs.counts()).to.deep.equal({ ...NONE, waiting: 10 });
    }),
  );

  it(
    "still fails and dies of its own errors, however full the prefix is",
    onOneNode(async ({ client, jobs }) => {
      await jobs.add("poison", { attempts: 3, backoffMs: 10 });
      await client.quotas.set({ prefix: "queues/" }, { keys: 0, bytes: 0 });
      const codes: unknown[] = [];
      const onError = (error: unknown) => codes.push((error as RaftKvError).code);
      jobs.work(() => Promise.reject(new Error("no")), { onError });
      await reaches(jobs, { dead: 1 });
      expect(codes).to.deep.equal([undefined, undefined, undefined]);
    }),
  );

  it("outlasts the stricter rule of a cluster that is not yet upgraded (F1)", () =>
    simulate({ partsOf: { n2: { logFormat: 12 } } }, async (cluster) => {
      const { orders, queue, seen, work } = await twoStepBacklog(await cluster.connect(), { keys: 10 }, 1);
      work(4);
      await until("every job has been refused", () => seen.refusals >= orders, LONG);
      expect(seen.finished.size).to.equal(0);
      await cluster.stop("n2");
      cluster.partsOf.delete("n2");
      await cluster.start("n2");
      await reaches(queue);
      expect(seen.finished.size).to.equal(orders);
    }));
});
