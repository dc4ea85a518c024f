// `reaches(jobs, counts)` waits for these counts, with all others 0, so `reaches(jobs)` waits for an empty queue. The
// "driver" is the simulated machine of the clients, and `QUIET` silences a worker's error reports.
import type { Client, Job, Queue, RaftKvError, Schema } from "@raftkv/client";
import { itLong, until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, NONE, QUIET, all, onOneNode, reaches, storedKeys } from "./scene.js";

const HOUR_MS = 3_600_000;
const NUMBERS: Schema<number> = {
  "~standard": {
    version: 1,
    validate: (value) => (typeof value === "number" ? { value } : { issues: [{ message: "not a number" }] }),
  },
};

async function codeOf(act: () => unknown): Promise<string> {
  try {
    await act();
    return "none";
  } catch (error) {
    return (error as RaftKvError).code;
  }
}

const textOf = async (client: Client, key: string): Promise<string | undefined> =>
  (await client.get(key))?.text();
const writesOf = (cluster: SimulatedCluster): Promise<number> =>
  cluster.metric("n1", "raftkv_proposals_total");
const never = (): Promise<void> => new Promise(() => {});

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
          for (const [at, id] of ["a/ü", "b", "b"].entries()) tx.enqueue(jobs.job(at, { id }));
        });
        expect([await textOf(client, "txn"), await textOf(client, "stm")]).to.deep.equal(["1", "1"]);
        const seen: unknown[] = [];
        const worker = jobs.work(({ data, id }) => seen.push([id, data]));
        await reaches(jobs);
        await worker.close();
        expect(seen).to.deep.equal([
          ["a/ü", "first"],
          ["b", 1],
        ]);
        expect(await storedKeys(client)).to.deep.equal([]);
      }),
    );

    for (const data of ["small", "large".repeat(1_000)])
      it(
        `recognizes a job of ${data.length} bytes by its generated id, whether it is waiting, delayed or dead`,
        onOneNode(async ({ client, jobs }) => {
          const job = jobs.job(data, { attempts: 2, backoffMs: 1_000 });
          const add = async (): Promise<boolean[]> => {
            const [result] = (await client.txn().then(job).commit()).results;
            return [result?.kind === "txn" && result.succeeded, (await jobs.add(0, { id: job.id })).added];
          };
          expect(await add()).to.deep.equal([true, false]);
          expect([await jobs.remove(job.id), await storedKeys(client)]).to.deep.equal([true, []]);
          expect(await add()).to.deep.equal([true, false]);
          const seen: unknown[] = [];
          const worker = jobs.work(({ data: given, id }) => {
            if (seen.push([id, given]) < 3) throw new Error("no");
          }, QUIET);
          for (const state of ["delayed", "dead"]) {
            await reaches(jobs, { [state]: 1 });
            expect(await add(), state).to.deep.equal([false, false]);
          }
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
          ...["", "a\n", "x".repeat(257)].map((id) => () => jobs.add(1, { id })),
          ...[
            { delayMs: -1 },
            { delayMs: NaN },
            { attempts: 0 },
            { backoffMs: Infinity },
            { atempts: 2 },
          ].map((options) => () => jobs.job(1, options)),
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
            starts.push(`${id} ${Math.floor((cluster.world.nowMs - startMs) / 1000)}`);
            if (id === "failing") throw new Error("no");
          }, QUIET);
          await reaches(jobs, { dead: 1 });
          expect(starts).to.deep.equal(["failing 0", "warm 2", "failing 3", "cold 4", "failing 9"]);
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
        let [running, most] = [0, 0];
        const handler = async ({ data }: Job): Promise<void> => {
          seen.push(data);
          most = Math.max(most, (running += 1));
          await pause(1);
          running -= 1;
        };
        jobs.work(handler, { concurrency: 200 });
        await reaches(jobs);
        expect(seen).to.deep.equal(Array.from({ length: 700 }, (_, at) => at));
        expect(most).to.be.within(100, 200);
        expect((await writesOf(cluster)) - before).to.be.below(70);
      }),
    );

    itLong(
      "seldom compete for the same job among sixteen workers",
      onOneNode(async ({ client, cluster, jobs }) => {
        await fill(client, jobs, 300);
        const clients = await Promise.all(Array.from({ length: 16 }, () => cluster.connect()));
        const before = await writesOf(cluster);
        for (const one of clients) one.queue("jobs").work((_, tx) => tx.increment("done"));
        await reaches(jobs);
        expect(await textOf(client, "done")).to.equal("300");
        // The workers need 64 writes for sessions, leases, their own keys and the time. The other writes are per job.
        expect(((await writesOf(cluster)) - before - 64) / 300).to.be.below(1.6);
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
        expect([await textOf(client, "sum"), ...attempts]).to.deep.equal(["30", 1]);
      }),
    );

    it(
      "see each other's writes even if they finish together (no write skew)",
      onOneNode(async ({ client, jobs }) => {
        await fill(client, jobs, 2);
        jobs.work(
          async ({ data }, tx) => {
            if ((await tx.get(`on-call/${1 - Number(data)}`)) === null) tx.put(`on-call/${Number(data)}`, "");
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
          expect(await client.count({ prefix: "done/" })).to.equal(10);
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
          const thrown = [new Error("x".repeat(5e6)), "a text", null, { status: 503 }, loop];
          const options = { attempts: 2, backoffMs: 0 };
          for (const at of thrown.keys())
            await jobs.add(at === 0 ? "x".repeat(3_900) : at, { id: `${at}`, ...options });
          const reports: unknown[] = [];
          jobs.work(({ id }) => Promise.reject(thrown[Number(id)]), {
            onError: (_, job) => reports.push(job?.isDead),
          });
          await reaches(jobs, { dead: 5 });
          const errors = (await all(jobs.dead())).map(({ error }) => error.replace(/x{2000}/, "X"));
          expect(errors).to.deep.equal([
            "X…",
            "a text",
            "null",
            '{"status":503}',
            "the handler threw a value that cannot be printed",
          ]);
          expect(reports).to.have.members([...Array(5).fill(false), ...Array(5).fill(true)]);
        },
        { maxValueBytes: 4_096 },
      ),
    );

    it(
      "never see data that fails the schema, nor keys that are not jobs",
      onOneNode(async ({ client, jobs }) => {
        const root = "queues/jobs/v1/";
        const garbage = await jobs.add(1);
        await client.put(`${root}due/${garbage.id}`, "\xff");
        await jobs.add("x".repeat(2_000), { id: "gone", attempts: 1 });
        await client.delete(`${root}payload/gone`);
        await jobs.add("wrong", { id: "wrong", attempts: 1 });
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
        const start = async (): Promise<void> => {
          const own = await cluster.connect();
          own.queue("jobs").work(
            async ({ attempt }) => {
              if (attempts.push(attempt) === 1) throw new Error("out of paper");
              await own.close();
              await start();
            },
            { ttlSeconds: 1, ...QUIET },
          );
        };
        await start();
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
        let lost: { leaseMs: number; atMs: number } | null = null;
        jobs.work(
          async ({ attempt, signal }, tx) => {
            tx.append("effects", [{ body: `attempt ${attempt}` }]);
            if (attempt > 1) return;
            const [lease] = await client.leases();
            const leaseMs = cluster.world.nowMs + (lease?.remainingMs ?? 0);
            const mend = cluster.cut("driver", "n1");
            await new Promise((resolve) => signal.addEventListener("abort", resolve));
            lost = { leaseMs, atMs: cluster.world.nowMs };
            await pause(1_000);
            mend();
          },
          { ttlSeconds: 3, onError: (error) => codes.push((error as RaftKvError).code) },
        );
        const { atMs, leaseMs } = await until("the signal aborts", () => lost, LONG);
        expect(atMs).to.be.below(leaseMs);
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
        const [runs, codes] = [[] as string[], new Set<string>()];
        const hasty = await cluster.connect({ timeoutMs: 400 });
        hasty.queue("jobs").work(
          ({ attempt, data }, tx) => {
            tx.increment("done");
            // The end of the first job and the claim of the second are sent together.
            if (runs.push(`job ${Number(data)}, attempt ${attempt}`) > 1) return;
            const mend = cluster.cut("n1", "driver");
            void pause(1_500).then(mend);
          },
          { ttlSeconds: 600, onError: (error) => codes.add((error as RaftKvError).code) },
        );
        await reaches(jobs);
        expect([...runs, await textOf(client, "done")]).to.deep.equal([
          "job 0, attempt 1",
          "job 1, attempt 1",
          "2",
        ]);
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
        expect([await textOf(client, "done"), await client.leases()]).to.deep.equal(["2", []]);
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
            await new Promise((resolve) => signal.addEventListener("abort", resolve));
            ({ code } = signal.reason as RaftKvError);
          },
          { onError: (error) => errors.push(error) },
        );
        await reaches(jobs, { active: 1 });
        await client.close();
        await worker.close();
        expect([code, errors]).to.deep.equal(["CLOSED", []]);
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
        const as = async (user: string) =>
          (await cluster.connect({ user, password: "secret" })).queue("jobs");
        const [ann, bob] = [await as("ann"), await as("bob")];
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
          if (runs.push(`attempt ${attempt}`) === 1) throw new Error("no");
          await new Promise((resolve) => signal.addEventListener("abort", resolve));
          tx.put("effect", "");
          runs.push("aborted");
        }, QUIET);
        await reaches(jobs, { dead: 1 });
        expect([
          (await jobs.add(0, { id: "j" })).added,
          await jobs.retry("j"),
          await jobs.retry("j"),
        ]).to.deep.equal([false, true, false]);
        await reaches(jobs, { active: 1 });
        expect([await jobs.remove("j"), await jobs.remove("j")]).to.deep.equal([true, false]);
        await until("the handler is told", () => runs.length === 3);
        await reaches(jobs);
        expect([runs, await client.get("effect")]).to.deep.equal([
          ["attempt 1", "attempt 1", "aborted"],
          null,
        ]);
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
          .work(({ data }) => (data === "dies" ? Promise.reject(new Error("no")) : never()), QUIET);
        await reaches(jobs, { waiting: 299, delayed: 1, active: 1, dead: 1 });
        expect((await all(client.queues())).toSorted()).to.deep.equal(["jobs", "jobs-2"]);
        expect([await jobs.purge("dead"), await jobs.purge("all")]).to.deep.equal([1, 301]);
        await own.close();
        await until("no key is left", async () => (await client.count({ prefix: "queues/jobs/v1/" })) === 0);
        expect(await all(client.namespace("app/").queues())).to.deep.equal(["hidden"]);
      }),
    );
  });
});
