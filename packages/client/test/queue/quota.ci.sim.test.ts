import type { Client, RaftKvError } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { warningsOf } from "../support/simulated.js";
import { LONG, NONE, QUIET, codeOf, onOneNode, reaches } from "./scene.js";

const TWICE = { attempts: 2 };

/** Leaves no room under a prefix that could take one key. */
async function fill(client: Client, prefix: string): Promise<void> {
  await client.put(`${prefix}taken`, "");
  await client.quotas.set({ prefix }, { keys: 1 });
}

/** Adds jobs until the quota of "shop/" refuses one. The first step of each stores `notes` keys, and the second deletes them. */
async function twoStepBacklog(client: Client, limits: object, notes: number, failures = 0) {
  await client.quotas.set({ prefix: "shop/" }, limits);
  const queue = client.namespace("shop/").queue<{ order: number; step: number }>("orders");
  let orders = 0;
  while (
    (await codeOf(() => queue.add({ order: orders, step: 1 }, { attempts: failures + 2 }))) !==
    "QUOTA_EXCEEDED"
  )
    orders += 1;
  const seen = { runs: 0, refusals: 0, finished: new Set<number>() };
  const work = (concurrency: number) =>
    queue.work(
      async ({ attempt, data: { order, step } }, tx) => {
        seen.runs += 1;
        await pause(100);
        if (step === 1 && attempt <= failures) throw new Error("the provider is down. ".repeat(40));
        for (let note = 0; note < notes; note += 1)
          if (step === 1) tx.put(`notes/${order}/${note}`, "x".repeat(200));
          else tx.delete(`notes/${order}/${note}`);
        if (step === 1) tx.enqueue(queue.job({ order, step: 2 }, TWICE));
        else seen.finished.add(order);
      },
      { concurrency, onError: (_error, job) => (seen.refusals += Number(job === null)) },
    );
  // Counting the jobs is costly, so that waits for the handlers.
  const drained = () =>
    until("all orders are finished", () => seen.finished.size === orders, LONG).then(() => reaches(queue));
  return { drained, orders, seen, work };
}

describe("a job whose step a quota refuses (F19)", () => {
  for (const limits of [{ keys: 15 }, { bytes: 4_000 }])
    for (const workers of [[1], [4, 4]])
      it(
        `lets the jobs behind it free the room, under ${JSON.stringify(limits)} with workers of ${workers.join(" and ")}${"bytes" in limits || workers.length > 1 ? " @long" : ""}`,
        onOneNode(async ({ client }) => {
          const { drained, orders, seen, work } = await twoStepBacklog(client, limits, 5);
          for (const concurrency of workers) work(concurrency);
          await drained();
          expect([seen.finished.size, seen.refusals > 0]).to.deep.equal([orders, true]);
          expect(seen.runs).to.be.below(6 * orders);
          expect(await client.count({ prefix: "shop/notes/" })).to.equal(0);
        }),
      );

  // A worker before 0.9.0 drains a backlog only if no step is refused.
  for (const notes of [0, 5])
    it(
      `is ${notes === 0 ? "unknown to" : "no obstacle to"} a backlog that has failed once, whose steps write ${notes} keys`,
      onOneNode(async ({ client }) => {
        const { drained, orders, seen, work } = await twoStepBacklog(client, { bytes: 2_000 }, notes, 1);
        work(4);
        await until(
          "the errors fill the prefix",
          async () => Number((await client.quotas.list())[0]?.used.bytes) > 10_000,
        );
        await drained();
        expect([seen.finished.size, seen.refusals > 0]).to.deep.equal([orders, notes > 0]);
      }),
    );

  it(
    "runs soon after its own quota has room, though other jobs keep the worker busy in vain",
    onOneNode(async ({ client, jobs }) => {
      for (const prefix of ["a/", "b/"]) await fill(client, prefix);
      for (let job = 0; job < 10; job += 1) await jobs.add(`a/${job}`, TWICE);
      await jobs.add("b/0", TWICE);
      const tried = new Set<unknown>();
      jobs.work(async ({ data }, tx) => {
        tried.add(data);
        await pause(1_000);
        tx.put(String(data), "");
      }, QUIET);
      await until("the last job has had its turn", () => tried.has("b/0"), LONG);
      await pause(2_000);
      await client.quotas.remove({ prefix: "b/" });
      await until("it is done", () => client.get("b/0"), { limitMs: 20_000, everyMs: 500 });
    }),
  );

  it(
    "keeps its attempt if its time limit passes while the commit is on its way",
    onOneNode(async ({ client, cluster, jobs }) => {
      await fill(client, "full/");
      await jobs.add("", TWICE);
      const errors: unknown[] = [];
      const worker = jobs.work(
        (_job, tx) => {
          void pause(500).then(cluster.holdLog("n1"));
          tx.put("full/key", "");
        },
        { timeLimitMs: 200, onError: (error, job) => errors.push([(error as RaftKvError).code, job]) },
      );
      await until("the step is refused", () => errors.length > 0);
      await worker.close();
      expect([errors, await jobs.counts()]).to.deep.equal([
        [["QUOTA_EXCEEDED", null]],
        { ...NONE, delayed: 1 },
      ]);
    }),
  );

  it(
    "waits with a warning, runs ever more rarely, keeps its attempt, and goes on once the quota is raised",
    onOneNode(async ({ client, cluster, jobs }) => {
      const warnings = warningsOf(cluster);
      await fill(client, "full/");
      for (let job = 0; job < 10; job += 1) await jobs.add(`full/${job}`, TWICE);
      const attempts: number[] = [];
      const worker = jobs.work(({ attempt, data }, tx) => {
        attempts.push(attempt);
        tx.put(String(data), "");
      });
      await pause(10_000);
      expect(attempts.length).to.be.within(20, 30);
      expect(warnings).to.have.length(1);
      expect(warnings[0]).to.match(/the job \S+ waits, because the prefix "full\/" has a quota of 1 keys/);
      await jobs.add("free", TWICE);
      await until("another job has passed them", () => client.get("free"));
      await client.quotas.remove({ prefix: "full/" });
      await pause(16_500);
      await reaches(jobs);
      await worker.close();
      expect([await client.count({ prefix: "full/" }), [...new Set(attempts)]]).to.deep.equal([11, [1]]);
    }),
  );

  it(
    "doubles its delay up to a minute",
    onOneNode(async ({ client, jobs }) => {
      await fill(client, "full/");
      await jobs.add("", TWICE);
      let refusals = 0;
      jobs.work((_job, tx) => tx.put("full/key", ""), { onError: () => (refusals += 1) });
      await pause(245_000);
      // The delays are at most 4, 8, 16, 32 and then 60 seconds, and at least half of that.
      expect(refusals).to.be.within(8, 12);
    }),
  );

  for (const { why, attempts, keys } of [
    { why: "it has no attempt left", attempts: 1, keys: ["full/a"] },
    { why: "its step would not fit an empty prefix", attempts: 3, keys: ["full/a", "full/b"] },
    {
      why: "its step would never fit the second of two full prefixes",
      attempts: 3,
      keys: ["full/a", "more/a", "more/b"],
    },
  ])
    it(
      `fails the attempt if ${why}`,
      onOneNode(async ({ client, jobs }) => {
        for (const prefix of ["full/", "more/"]) await fill(client, prefix);
        await jobs.add("", { attempts, backoffMs: 10 });
        const codes: unknown[] = [];
        jobs.work((_job, tx) => keys.forEach((key) => tx.put(key, "")), {
          onError: (error) => codes.push((error as RaftKvError).code),
        });
        await reaches(jobs, { dead: 1 });
        expect(codes).to.deep.equal(Array.from({ length: attempts }, () => "QUOTA_EXCEEDED"));
      }),
    );

  it(
    "stops a loop that fetches a page in one step and stores it in the next, and does not hold up its worker's close",
    onOneNode(async ({ client }) => {
      await client.quotas.set({ prefix: "shop/" }, { bytes: 10_000 });
      const queue = client.namespace("shop/").queue<string>("pages");
      await queue.add("");
      let pages = 0;
      let isRefused = false;
      const worker = queue.work(
        ({ data }, tx) => {
          if (data !== "") tx.put(`pages/${(pages += 1)}`, data.slice(0, 3_000));
          tx.enqueue(queue.job(data === "" ? "x".repeat(4_000) : ""));
        },
        { onError: () => (isRefused = true) },
      );
      await until("the loop is refused or has run away", () => isRefused || pages > 20);
      await worker.close();
      expect(await client.count({ prefix: "shop/pages/" })).to.equal(6);
      expect(await queue.counts()).to.deep.equal({ ...NONE, delayed: 1 });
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

  it("outlasts the stricter rule of a cluster that is not yet upgraded (F1) @long", () =>
    simulate({ partsOf: { n2: { logFormat: 12 } } }, async (cluster) => {
      const { drained, orders, seen, work } = await twoStepBacklog(await cluster.connect(), { keys: 10 }, 1);
      work(4);
      await until("every job has been refused", () => seen.refusals >= orders, LONG);
      expect(seen.finished.size).to.equal(0);
      await cluster.stop("n2");
      cluster.partsOf.delete("n2");
      await cluster.start("n2");
      await drained();
      expect(seen.finished.size).to.equal(orders);
    }));
});
