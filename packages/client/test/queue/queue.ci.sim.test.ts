// `reaches(jobs, counts)` waits for these counts, with all others 0, so `reaches(jobs)` waits for an empty queue. The
// "driver" is the simulated machine of the clients, and `QUIET` silences a worker's error reports.
import type { Client, Job, Queue, RaftKvError, Schema } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, NONE, QUIET, abortOf, all, codeOf, forEver, onOneNode, reaches, storedKeys } from "./scene.js";

const HOUR_MS = 3_600_000;
const NUMBERS: Schema<number> = {
  "~standard": {
    version: 1,
    validate: (value) => (typeof value === "number" ? { value } : { issues: [{ message: "not a number" }] }),
  },
};

const textOf = async (client: Client, key: string): Promise<string | undefined> =>
  (await client.get(key))?.text();
const writesOf = (cluster: SimulatedCluster): Promise<number> =>
  cluster.metric("n1", "raftkv_proposals_total");

/** Adds `count` jobs, whose data are the numbers from 0, in transactions of 100. */
async function fill(client: Client, jobs: Queue, count: number): Promise<void> {
  await jobs.add(0);
  for (let from = 1; from < count; from += 100) {
    const some = Array.from({ length: Math.min(100, count - from) }, (_, at) => jobs.job(from + at));
    await client
      .txn()
      .then(...some)
      .commit();
  }
}

describe("a work queue (C15)", () => {
  describe("adding", () => {
    it(
      "adds a job only once for an id, and commits the rest of a transaction that repeats the id",
      onOneNode(async ({ client, cluster, jobs }) => {
        const { put } = cluster.product.client;
        expect(await jobs.add("first", { id: "a/ü" })).to.deep.equal({ id: "a/ü", added: true });
        expect(await jobs.add("second", { id: "a/ü" })).to.deep.equal({ id: "a/ü", added: false });
        const { results } = await client
          .txn()
          .then(put("txn", "1"), jobs.job("third", { id: "a/ü" }))
          .commit();
        expect(results[1]).to.include({ succeeded: false });
        await client.stm((tx) => {
          tx.put("stm", "1");
          tx.enqueue(jobs.job("fourth", { id: "a/ü" }));
          tx.enqueue(jobs.job("first", { id: "b" }));
          tx.enqueue(jobs.job("second", { id: "b" }));
        });
        expect([await textOf(client, "txn"), await textOf(client, "stm")]).to.deep.equal(["1", "1"]);
        const seen: unknown[] = [];
        const worker = jobs.work(({ data, id }) => seen.push({ id, data }));
        await reaches(jobs);
        await worker.close();
        expect(seen).to.deep.equal([
          { id: "a/ü", data: "first" },
          { id: "b", data: "first" },
        ]);
        expect(await storedKeys(client)).to.deep.equal([]);
      }),
    );

    for (const data of ["small", "large".repeat(1_000)])
      it(
        `recognizes a job of ${data.length} bytes by its generated id, whether it is waiting, delayed or dead`,
        onOneNode(async ({ client, jobs }) => {
          const job = jobs.job(data, { attempts: 2, backoffMs: 1_000 });
          /** Commits the job, and then tries to add another with its id. */
          async function addTwice() {
            const [result] = (await client.txn().then(job).commit()).results;
            const second = await jobs.add(0, { id: job.id });
            return { first: result?.kind === "txn" && result.succeeded, second: second.added };
          }
          expect(await addTwice()).to.deep.equal({ first: true, second: false });
          expect(await jobs.remove(job.id)).to.equal(true);
          expect(await storedKeys(client)).to.deep.equal([]);
          expect(await addTwice()).to.deep.equal({ first: true, second: false });

          const seen: unknown[] = [];
          const worker = jobs.work((running) => {
            seen.push([running.id, running.data]);
            if (seen.length <= 2) throw new Error("no");
          }, QUIET);
          await reaches(jobs, { delayed: 1 });
          expect(await addTwice(), "delayed").to.deep.equal({ first: false, second: false });
          await reaches(jobs, { dead: 1 });
          expect(await addTwice(), "dead").to.deep.equal({ first: false, second: false });
          expect((await all(jobs.dead()))[0]).to.include({ id: job.id, data });
          await jobs.retry(job.id);
          await reaches(jobs);
          await worker.close();
          expect(seen).to.deep.equal(Array.from({ length: 3 }, () => [job.id, data]));
          expect(await storedKeys(client)).to.deep.equal([]);
        }),
      );

    it(
      "refuses bad input with a code, and stores nothing",
      onOneNode(async ({ client, jobs }) => {
        for (const act of [
          () => client.queue("a/b"),
          () => client.queue(""),
          () => jobs.add(1, { id: "" }),
          () => jobs.add(1, { id: "a\n" }),
          () => jobs.add(1, { id: "x".repeat(257) }),
          () => jobs.job(1, { delayMs: -1 }),
          () => jobs.job(1, { delayMs: NaN }),
          () => jobs.job(1, { attempts: 0 }),
          () => jobs.job(1, { backoffMs: Infinity }),
          () => jobs.job(1, { atempts: 2 } as never),
          () => jobs.work(() => {}, { concurrency: 0 }),
          () => jobs.work("handler" as never),
          () => jobs.purge(undefined as never),
          () => client.stm((tx) => tx.enqueue({ to: "ann" } as never)),
        ])
          expect(await codeOf(act), String(act)).to.equal("INVALID_ARGUMENT");
        expect(await codeOf(() => jobs.add(undefined))).to.equal("INVALID_VALUE");
        expect(await codeOf(() => client.queue("jobs", { schema: NUMBERS }).add("1" as never))).to.equal(
          "INVALID_VALUE",
        );
        expect(await jobs.counts()).to.deep.equal(NONE);
        expect(await client.count({ prefix: "" })).to.equal(0);
      }),
    );
  });

  describe("time", () => {
    for (const errorMs of [HOUR_MS, -HOUR_MS]) {
      it(
        `delays and backs off by the cluster's time, if the clients' clock is off by ${errorMs} ms`,
        onOneNode(async ({ client, cluster, jobs }) => {
          cluster.driver.machine.wallErrorMs = errorMs;
          const startMs = cluster.world.nowMs;
          // The first job is made before the client has read the cluster's time.
          await client
            .txn()
            .then(jobs.job(0, { id: "cold", delayMs: 4_000 }))
            .commit();
          await jobs.add(0, { id: "warm", delayMs: 2_000 });
          await jobs.add(0, { id: "failing", backoffMs: 3_000, attempts: 3 });
          expect(await jobs.counts()).to.deep.equal({ ...NONE, waiting: 1, delayed: 2 });
          const starts: string[] = [];
          jobs.work(({ id }) => {
            const seconds = Math.floor((cluster.world.nowMs - startMs) / 1000);
            starts.push(`${id} at ${seconds} s`);
            if (id === "failing") throw new Error("no");
          }, QUIET);
          await reaches(jobs, { dead: 1 });
          // The backoff of 3 s doubles, so the third attempt starts at 3 + 6 s.
          expect(starts).to.deep.equal([
            "failing at 0 s",
            "warm at 2 s",
            "failing at 3 s",
            "cold at 4 s",
            "failing at 9 s",
          ]);
        }),
      );
    }

    it(
      "costs an idle worker no requests but those of its lease",
      onOneNode(async ({ cluster, jobs }) => {
        await jobs.add(0, { delayMs: HOUR_MS });
        jobs.work(() => {}, { ttlSeconds: 600 });
        await pause(1_000);
        const answers = async (): Promise<string[]> => {
          const lines = (await cluster.page("n1", "/metrics")).text.split("\n");
          return lines.filter(
            (line) => line.startsWith("raftkv_client_answers_total") && !/session/i.test(line),
          );
        };
        const before = await answers();
        expect(before.join()).to.include("range");
        await pause(45_000);
        expect(await answers()).to.deep.equal(before);
      }),
    );
  });

  describe("handlers", () => {
    it(
      "get the jobs of one worker in order, across pages, with few transactions",
      onOneNode(async ({ client, cluster, jobs }) => {
        await fill(client, jobs, 700);
        const before = await writesOf(cluster);
        const seen: unknown[] = [];
        let running = 0;
        let mostRunning = 0;
        const handler = async ({ data }: Job): Promise<void> => {
          seen.push(data);
          running += 1;
          mostRunning = Math.max(mostRunning, running);
          await pause(1);
          running -= 1;
        };
        jobs.work(handler, { concurrency: 200 });
        await reaches(jobs);
        expect(seen).to.deep.equal(Array.from({ length: 700 }, (_, at) => at));
        expect(mostRunning).to.be.within(100, 200);
        expect((await writesOf(cluster)) - before).to.be.below(70);
      }),
    );

    it(
      "seldom compete for the same job among sixteen workers @long",
      onOneNode(async ({ client, cluster, jobs }) => {
        await fill(client, jobs, 300);
        const clients = await Promise.all(Array.from({ length: 16 }, () => cluster.connect()));
        const before = await writesOf(cluster);
        for (const one of clients) one.queue("jobs").work((_, tx) => tx.increment("done"));
        await reaches(jobs);
        expect(await textOf(client, "done")).to.equal("300");
        // Each worker needs four writes: for its session, its lease, its own key and the time.
        const writesForJobs = (await writesOf(cluster)) - before - 16 * 4;
        expect(writesForJobs / 300).to.be.below(1.6);
      }),
    );

    it(
      "run again within the attempt if their reads conflict",
      onOneNode(async ({ client, jobs }) => {
        await fill(client, jobs, 30);
        const attempts = new Set<number>();
        jobs.work(
          async ({ attempt }, tx) => {
            attempts.add(attempt);
            tx.put("sum", String(Number((await tx.get("sum"))?.text() ?? 0) + 1));
          },
          { concurrency: 10 },
        );
        await reaches(jobs);
        expect(await textOf(client, "sum")).to.equal("30");
        expect([...attempts]).to.deep.equal([1]);
      }),
    );

    it(
      "see each other's writes even if they finish together (no write skew)",
      onOneNode(async ({ client, jobs }) => {
        await fill(client, jobs, 2);
        jobs.work(
          async ({ data }, tx) => {
            const [own, other] = data === 0 ? ["on-call/0", "on-call/1"] : ["on-call/1", "on-call/0"];
            if ((await tx.get(other)) === null) tx.put(own, "");
          },
          { concurrency: 2 },
        );
        await reaches(jobs);
        expect(await client.count({ prefix: "on-call/" })).to.equal(1);
      }),
    );

    it(
      "fail alone if the cluster refuses their writes",
      onOneNode(
        async ({ client, jobs }) => {
          await client.put("text", "no number");
          for (let at = 0; at < 12; at += 1) await jobs.add(at, { id: `j${at}`, attempts: 1 });
          jobs.work(
            ({ data, id }, tx) => {
              tx.put(`done/${id}`, "");
              if (data === 3) tx.increment("text");
              if (data === 4) for (let at = 0; at < 40; at += 1) tx.put(`many/${at}`, "");
              if (data === 5) tx.enqueue(client.namespace("other/").queue("jobs").job(0, { id }));
              if (data === 6) tx.enqueue(jobs.job("next"));
            },
            { concurrency: 12, ...QUIET },
          );
          await reaches(jobs, { dead: 3 });
          const errors = (await all(jobs.dead())).map(({ error, id }) => `${id} ${error.split(":")[0]}`);
          expect(errors).to.deep.equal(["j3 NOT_A_NUMBER", "j4 TOO_LARGE", "j5 INVALID_ARGUMENT"]);
          // Of the twelve jobs three are dead, and j6 has added one more.
          expect(await client.count({ prefix: "done/" })).to.equal(12 - 3 + 1);
        },
        { maxTxnOperations: 32 },
      ),
    );

    it(
      "may throw anything, also for a job that fills its value",
      onOneNode(
        async ({ jobs }) => {
          const loop: Record<string, unknown> = {};
          loop["self"] = loop;
          const cases = [
            { data: "x".repeat(3_900), thrown: new Error("x".repeat(5e6)), stored: `${"x".repeat(2_000)}…` },
            { data: 1, thrown: "a text", stored: "a text" },
            { data: 2, thrown: null, stored: "null" },
            { data: 3, thrown: { status: 503 }, stored: '{"status":503}' },
            { data: 4, thrown: loop, stored: "the handler threw a value that cannot be printed" },
          ];
          for (const [at, { data }] of cases.entries())
            await jobs.add(data, { id: `${at}`, attempts: 2, backoffMs: 0 });
          const reportedAsDead: unknown[] = [];
          jobs.work(({ id }) => Promise.reject(cases[Number(id)]?.thrown), {
            onError: (_, job) => reportedAsDead.push(job?.isDead),
          });
          await reaches(jobs, { dead: 5 });
          const errors = (await all(jobs.dead())).map(({ error }) => error);
          expect(errors).to.deep.equal(cases.map(({ stored }) => stored));
          // Each job is reported after both of its attempts, and is dead after the second.
          expect(reportedAsDead).to.have.members(cases.flatMap(() => [false, true]));
        },
        { maxValueBytes: 4_096 },
      ),
    );

    it(
      "never see data that fails the schema, nor keys that are not jobs",
      onOneNode(async ({ client, jobs }) => {
        const root = "queues/jobs/v1/";
        // Three jobs are unfit: one has a damaged entry, one has lost its large data, and one fails the schema.
        const garbage = await jobs.add(1);
        await client.put(`${root}due/${garbage.id}`, "\xff");
        await jobs.add("x".repeat(2_000), { id: "gone", attempts: 1 });
        await client.delete(`${root}payload/gone`);
        await jobs.add("wrong", { id: "wrong", attempts: 1 });
        // These two keys are neither jobs nor claims.
        await client.put(`${root}due/zzz`, "");
        await client.put(`${root}claim/nobody`, "\xff");
        const seen: string[] = [];
        client.queue("jobs", { schema: NUMBERS }).work(({ id }) => seen.push(id), QUIET);
        await reaches(jobs, { dead: 3 });
        expect(seen).to.deep.equal([]);
        const dead = await all(jobs.dead());
        expect(dead.map(({ data }) => data)).to.deep.equal([undefined, undefined, "wrong"]);
        expect(dead[2]?.error).to.match(/^INVALID_VALUE: .*not a number/);
        expect(await codeOf(() => jobs.retry(garbage.id))).to.equal("INVALID_VALUE");
        expect(await jobs.remove(garbage.id)).to.equal(true);
      }),
    );
  });

  describe("workers", () => {
    it(
      "use up a job's attempts by dying, and leave its last error",
      onOneNode(async ({ cluster, jobs }) => {
        await jobs.add("poison", { id: "p", attempts: 3, backoffMs: 0 });
        const attempts: number[] = [];
        const startWorker = async (): Promise<void> => {
          const own = await cluster.connect();
          own.queue("jobs").work(
            async ({ attempt }) => {
              attempts.push(attempt);
              if (attempts.length === 1) throw new Error("out of paper");
              // Closing its client stands for the worker's death.
              await own.close();
              await startWorker();
            },
            { ttlSeconds: 1, ...QUIET },
          );
        };
        await startWorker();
        await reaches(jobs, { dead: 1 });
        const [dead] = await all(jobs.dead());
        expect(attempts).to.deep.equal([1, 2, 3]);
        expect(dead).to.include({ id: "p", data: "poison", attempts: 3 });
        expect(dead?.error).to.match(/worker died.*out of paper/);
      }),
    );

    it(
      "abort the signal before a lost lease ends, discard the writes, and go on",
      onOneNode(async ({ client, cluster, jobs }) => {
        await jobs.add(0);
        const codes: string[] = [];
        let lost: { leaseEndMs: number; abortedAtMs: number } | null = null;
        jobs.work(
          async ({ attempt, signal }, tx) => {
            tx.append("effects", [{ body: `attempt ${attempt}` }]);
            if (attempt > 1) return;
            const [lease] = await client.leases();
            const leaseEndMs = cluster.world.nowMs + (lease?.remainingMs ?? 0);
            const mend = cluster.cut("driver", "n1");
            await abortOf(signal);
            lost = { leaseEndMs, abortedAtMs: cluster.world.nowMs };
            await pause(1_000);
            mend();
          },
          { ttlSeconds: 3, onError: (error) => codes.push((error as RaftKvError).code) },
        );
        const { abortedAtMs, leaseEndMs } = await until("the signal aborts", () => lost, LONG);
        expect(abortedAtMs).to.be.below(leaseEndMs);
        await reaches(jobs);
        expect((await all(client.stream("effects").read())).map((record) => record.text())).to.deep.equal([
          "attempt 2",
        ]);
        expect(codes).to.include("LEASE_NOT_FOUND");
      }),
    );

    it(
      "recognize a claim and a completion whose replies were lost",
      onOneNode(async ({ client, cluster, jobs }) => {
        await fill(client, jobs, 2);
        const runs: string[] = [];
        const codes = new Set<string>();
        const hasty = await cluster.connect({ timeoutMs: 400 });
        hasty.queue("jobs").work(
          ({ attempt, data }, tx) => {
            tx.increment("done");
            runs.push(`job ${Number(data)}, attempt ${attempt}`);
            if (runs.length > 1) return;
            // The end of the first job and the claim of the second are sent together, so this cut loses both replies.
            // It outlasts the connection, on which the worker would wait for them.
            const mend = cluster.cut("n1", "driver");
            void pause(5_000).then(mend);
          },
          { ttlSeconds: 600, onError: (error) => codes.add((error as RaftKvError).code) },
        );
        await reaches(jobs);
        expect(await textOf(client, "done")).to.equal("2");
        expect(runs).to.deep.equal(["job 0, attempt 1", "job 1, attempt 1"]);
        expect([...codes]).to.include("OUTCOME_UNKNOWN");
      }),
    );

    it(
      "find the jobs that were added while their watch was compacted",
      onOneNode(async ({ client, cluster, jobs }) => {
        const seen: unknown[] = [];
        jobs.work(({ data }) => seen.push(data), { ttlSeconds: 600, ...QUIET });
        await jobs.add("before");
        await reaches(jobs);
        // The node is gone for so long that the worker's client waits a while before it connects again.
        cluster.kill("n1");
        await pause(20_000);
        await cluster.start();
        const other = await cluster.connect();
        await other.queue("jobs").add("missed");
        await other.compact((await other.put("k", "")).revision);
        await reaches(client.queue("jobs"));
        expect(seen).to.deep.equal(["before", "missed"]);
      }),
    );

    it(
      "finish their jobs when they are closed, and leave no lease",
      onOneNode(async ({ client, jobs }) => {
        await fill(client, jobs, 5);
        const worker = jobs.work((_, tx) => pause(1_000).then(() => tx.increment("done")), {
          concurrency: 2,
        });
        await reaches(jobs, { active: 2, waiting: 3 });
        await worker[Symbol.asyncDispose]();
        expect(await textOf(client, "done")).to.equal("2");
        expect(await client.leases()).to.deep.equal([]);
        expect(await jobs.counts()).to.deep.equal({ ...NONE, waiting: 3 });
        await jobs.work(() => {}).close();
      }),
    );

    it(
      "stop without an error when the client is closed",
      onOneNode(async ({ client, jobs }) => {
        await jobs.add(0);
        const errors: unknown[] = [];
        let code = "";
        const worker = jobs.work(
          async ({ signal }) => {
            await abortOf(signal);
            ({ code } = signal.reason as RaftKvError);
          },
          { onError: (error) => errors.push(error) },
        );
        await reaches(jobs, { active: 1 });
        await client.close();
        await worker.close();
        expect(code).to.equal("CLOSED");
        expect(errors).to.deep.equal([]);
      }),
    );

    it(
      "need one permission, and report its absence",
      onOneNode(async ({ client, cluster }) => {
        for (const name of ["root", "ann", "bob"]) await client.auth.addUser(name, "secret");
        await client.auth.grant("root", "root");
        for (const [name, access] of [
          ["ann", "readwrite"],
          ["bob", "read"],
        ] as const) {
          await client.auth.addRole(name);
          await client.auth.allow(name, access, { prefix: "queues/jobs/" });
          await client.auth.grant(name, name);
        }
        await client.auth.enable({ force: true });
        const queueAs = async (user: string) =>
          (await cluster.connect({ user, password: "secret" })).queue("jobs");
        const [ann, bob] = [await queueAs("ann"), await queueAs("bob")];
        await ann.add(0);
        const codes = new Set<string>();
        const denied = bob.work(() => {}, { onError: (error) => codes.add((error as RaftKvError).code) });
        await until("the denial is reported", () => codes.has("PERMISSION_DENIED"));
        await denied.close();
        expect(await bob.counts()).to.deep.equal({ ...NONE, waiting: 1 });
        ann.work(() => {});
        await reaches(bob);
      }),
    );
  });

  describe("managing", () => {
    it(
      "retries a dead job, and discards the writes of an active job that is removed",
      onOneNode(async ({ client, jobs }) => {
        await jobs.add(0, { id: "j", attempts: 1 });
        const runs: string[] = [];
        jobs.work(async ({ attempt, signal }, tx) => {
          runs.push(`attempt ${attempt}`);
          if (runs.length === 1) throw new Error("no");
          await abortOf(signal);
          tx.put("effect", "");
          runs.push("aborted");
        }, QUIET);
        await reaches(jobs, { dead: 1 });
        expect(await jobs.add(0, { id: "j" })).to.include({ added: false });
        expect(await jobs.retry("j")).to.equal(true);
        expect(await jobs.retry("j")).to.equal(false);

        await reaches(jobs, { active: 1 });
        expect(await jobs.remove("j")).to.equal(true);
        expect(await jobs.remove("j")).to.equal(false);
        await until("the handler is told", () => runs.length === 3);
        await reaches(jobs);
        expect(await client.get("effect")).to.equal(null);
        expect(runs).to.deep.equal(["attempt 1", "attempt 1", "aborted"]);
      }),
    );

    it(
      "lists queues among other keys, and purges one without a trace",
      onOneNode(async ({ client, cluster, jobs }) => {
        for (const key of ["queues/a", "queues/jobs/note", "queues/other/x", "queues/z/v2/x"])
          await client.put(key, "");
        await client.namespace("app/").queue("hidden").add(0);
        await client.queue("jobs-2").add(0);
        await jobs.add("dies", { attempts: 1 });
        await fill(client, jobs, 300);
        await jobs.add(0, { delayMs: HOUR_MS });
        const own = await cluster.connect();
        own
          .queue("jobs")
          .work(({ data }) => (data === "dies" ? Promise.reject(new Error("no")) : forEver()), QUIET);
        await reaches(jobs, { waiting: 299, delayed: 1, active: 1, dead: 1 });
        expect((await all(client.queues())).toSorted()).to.deep.equal(["jobs", "jobs-2"]);
        expect(await jobs.purge("dead")).to.equal(1);
        // Workers of 0.13.0 leave claims under this prefix too.
        await client.put("queues/jobs/v1/claimed/1/1", "");
        expect(await jobs.purge("all")).to.equal(299 + 1 + 1);
        await own.close();
        await until("no key is left", async () => (await client.count({ prefix: "queues/jobs/v1/" })) === 0);
        expect(await all(client.namespace("app/").queues())).to.deep.equal(["hidden"]);
      }),
    );
  });
});
