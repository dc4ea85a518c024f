import type { Client, RaftKvError } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { addBalancer, pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, abortOf, all, forEver, onOneNode, reaches, storedKeys } from "./scene.js";

// `reaches` waits until the queue has the given counts, and no other jobs. A job's "entry" is its key under `due/`. A
// live worker has a key under `claimer/`, and lists the entries that it takes, with their revisions, under `claim/`.

/** Returns the key of an entry that is due at time 0. Such entries sort by `digit`. */
function dueAtOnce(digit: string): string {
  return `queues/jobs/v1/due/${"0".repeat(15)}-${"0".repeat(12)}-${digit.repeat(16)}`;
}

/** Holds back the next commit of a transaction, by any client, until `act` has finished. */
function beforeNextCommit(client: Client, act: () => Promise<void>): void {
  const txns = Object.getPrototypeOf(client.txn()) as { commit: (...args: unknown[]) => Promise<unknown> };
  const { commit } = txns;
  txns.commit = async function (...args) {
    txns.commit = commit;
    await act();
    return commit.apply(this, args);
  };
}

/** Holds back the result of the client's next `getRange` until `act` has finished. */
function afterNextGetRange(client: Client, act: () => Promise<void>): void {
  const getRange = client.getRange.bind(client);
  client.getRange = (async (...args: Parameters<typeof getRange>) => {
    client.getRange = getRange;
    const page = await getRange(...args);
    await act();
    return page;
  }) as typeof getRange;
}

/** Returns a list to which each watch is added that the client starts. */
function recordWatches(client: Client): { readonly endReason: unknown }[] {
  const watches: { readonly endReason: unknown }[] = [];
  const watch = client.watch.bind(client);
  client.watch = ((...args: Parameters<typeof watch>) => {
    const started = watch(...args);
    watches.push(started);
    return started;
  }) as typeof watch;
  return watches;
}

describe("a work queue under faults (C15)", () => {
  it(
    "backs off and marks a job dead although maxStreams leaves no room for the queue's time stream",
    onOneNode(
      async ({ client, cluster, jobs }) => {
        await client.stream("other").append([{ body: "" }]);
        await client
          .txn()
          .then(jobs.job("fails", { attempts: 2, backoffMs: 3_000 }), jobs.job("slow"))
          .commit();
        const startMs = cluster.world.nowMs;
        const runs: string[] = [];
        jobs.work(
          async ({ attempt, data }) => {
            const when = cluster.world.nowMs - startMs < 3_000 ? "early" : "late";
            runs.push(`${String(data)} ${attempt} ${when}`);
            if (data === "fails") throw new Error("no");
            await pause(1_000);
          },
          { concurrency: 2, ...QUIET },
        );
        await reaches(jobs, { dead: 1 });
        expect(runs).to.deep.equal(["fails 1 early", "slow 1 early", "fails 2 late"]);
        const [dead] = await all(jobs.dead());
        expect(dead?.error).to.equal("no");
        expect(dead?.diedAtMs).to.be.closeTo(cluster.driver.machine.wallMs(cluster.world.nowMs), 5_000);
      },
      { maxStreams: 1 },
    ),
  );

  it(
    "marks a job dead whose data nearly fills maxValueBytes, and keeps the data after a damaged header",
    onOneNode(
      async ({ client, jobs }) => {
        const data = "x".repeat(988);
        await jobs.add(data, { attempts: 2, backoffMs: 0 });
        // A stored job is a JSON header, a newline and the data. Three are written directly: one with a damaged header,
        // one that is all garbage, and a valid one that fills the value.
        await client.put(dueAtOnce("0"), '[oops\n"kept"');
        await client.put(dueAtOnce("1"), "?".repeat(1_024));
        const full = "y".repeat(999);
        await client.put(dueAtOnce("2"), `[null,0,3,0,null,null]\n"${full}"`);
        jobs.work(() => Promise.reject(new Error("no")), QUIET);
        await reaches(jobs, { dead: 4 });
        const dead = await all(jobs.dead());
        expect(dead.map((job) => job.data)).to.deep.equal(["kept", undefined, full, data]);
        expect(dead[2]?.error).to.equal("no");
      },
      { maxValueBytes: 1_024 },
    ),
  );

  it(
    "runs a job whose data is larger than the answer of a transaction may be",
    onOneNode(
      async ({ jobs }) => {
        const lengths: number[] = [];
        await jobs.add("x".repeat(2_600_000), { attempts: 1 });
        jobs.work(({ data }) => lengths.push(String(data).length));
        await reaches(jobs);
        expect(lengths).to.deep.equal([2_600_000]);
      },
      { maxValueBytes: "3MiB" },
    ),
  );

  it(
    "deletes a claim key in its worker's name that the worker does not know, as a delayed write leaves it",
    onOneNode(async ({ client, jobs }) => {
      jobs.work(() => undefined);
      const claimer = await until(
        "the worker has started",
        async () => (await storedKeys(client))[0] ?? null,
      );
      const late = `${claimer.replace("claimer/", "claim/")}/999`;
      await client.put(`queues/jobs/v1/${late}`, "gone 1");
      await jobs.add(0);
      await until("the copy is deleted", async () => !(await storedKeys(client)).includes(late));
    }),
  );

  it("ends a job and closes its worker on a full disk", () => {
    // On a disk of 100 MiB, a node needs 50 MiB free for puts and 38 MiB for deletes.
    let freeMib = 90;
    const statfs = async () => ({ bsize: 4_096, blocks: 100 * 256, bavail: freeMib * 256 });
    return simulate({ nodes: 1, partsOf: { n1: { statfs } } }, async (cluster) => {
      const jobs = (await cluster.connect()).queue("jobs");
      for (const data of [0, 1]) await jobs.add(data);
      // The end of the first job and the claim of the second are sent together.
      const worker = jobs.work(async () => {
        freeMib = 40;
        await until("the disk is full", async () => (await cluster.status("n1")).diskFull, LONG);
      }, QUIET);
      await reaches(jobs, { waiting: 1 });
      let isClosed = false;
      void worker.close().then(() => (isClosed = true));
      await until("the worker is closed", () => isClosed, LONG);
      // The next seed starts with the same disk.
      freeMib = 90;
    });
  });

  it(
    "runs a job again that is removed and added again while its completion is in flight",
    onOneNode(async ({ client, cluster, jobs }) => {
      const job = jobs.job(0);
      await client.txn().then(job).commit();
      const own = await cluster.connect();
      let runs = 0;
      own.queue("jobs").work(() => {
        runs += 1;
        if (runs > 1) return;
        // The next transaction is the end of the job.
        beforeNextCommit(own, async () => {
          await jobs.remove(job.id);
          await client.txn().then(job).commit();
        });
      });
      await until("the job runs again", () => runs === 2, LONG);
      await reaches(jobs);
    }),
  );

  it(
    "returns the jobs of a dead worker in order, except one that another worker had claimed first",
    onOneNode(async ({ client, jobs }) => {
      const root = "queues/jobs/v1/";
      for (const id of ["held", "returned", "later"]) await jobs.add(0, { id });
      const runs: string[] = [];
      jobs.work(({ attempt, id }) => {
        runs.push(`${id} ${attempt}`);
        return forEver();
      });
      await reaches(jobs, { active: 1, waiting: 2 });
      // A made-up worker claims "held", which is already taken, and "returned". Revoking its lease stands for its
      // death.
      const { entries } = await client.getRange({ prefix: `${root}due/` }, { limit: 2 });
      const versions = entries.map(({ key, modRevision }) => `${key.split("/").at(-1)} ${modRevision}`);
      const lease = await client.lease({ ttlSeconds: 600 });
      await client.put(`${root}claimer/other`, "", { lease });
      await client.put(`${root}claim/other/1`, versions.join("\n"));
      await reaches(jobs, { active: 2, waiting: 1 });
      await lease.revoke();
      await until("the claim is deleted", async () => !(await storedKeys(client)).includes("claim/other/1"));
      jobs.work(({ attempt, id }) => runs.push(`${id} ${attempt}`));
      await reaches(jobs, { active: 1 });
      expect(runs).to.deep.equal(["held 1", "returned 2", "later 1"]);
    }),
  );

  it(
    "aborts only a job that was removed, and finds one that was added, while the worker's watch was compacted",
    onOneNode(async ({ client, cluster, jobs }) => {
      let isOpen = true;
      const advertiseClient = addBalancer(cluster, ([name]) => (isOpen ? name : undefined));
      const restart = (): Promise<unknown> => {
        cluster.kill("n1");
        return cluster.start();
      };
      // The worker's client knows no other address than the balancer's, so it cannot connect while that is closed.
      cluster.configure("n1", { advertiseClient });
      await restart();
      const own = await cluster.connect({ endpoints: [advertiseClient] });
      const watches = recordWatches(own);
      const events: string[] = [];
      for (const id of ["removed", "kept"]) await jobs.add(0, { id });
      own.queue("jobs").work(
        async ({ id, signal }) => {
          events.push(id);
          if (id === "kept") await until("the new job has run", () => events.includes("added"), LONG);
          if (id === "kept" && signal.aborted) events.push("kept is aborted");
          if (id === "removed")
            await abortOf(signal).then(() => events.push((signal.reason as RaftKvError).code));
        },
        { concurrency: 2, ttlSeconds: 600, ...QUIET },
      );
      await until("both handlers run", () => events.length === 2);

      isOpen = false;
      await restart();
      await jobs.remove("removed");
      await jobs.add(0, { id: "added" });
      await client.compact((await client.put("k", "")).revision);
      isOpen = true;
      await reaches(jobs);
      expect(watches[0]?.endReason).to.equal("failed");
      expect(events).to.deep.equal(["removed", "kept", "KEY_NOT_FOUND", "added"]);
    }),
  );

  it(
    "purges a job that fails after the purge has read its entry",
    onOneNode(async ({ client, cluster, jobs }) => {
      await jobs.add(0, { backoffMs: 3_600_000 });
      let hasRead = false;
      const worker = jobs.work(async () => {
        await until("the purge has read the entry", () => hasRead, LONG);
        throw new Error("no");
      }, QUIET);
      await reaches(jobs, { active: 1 });
      const own = await cluster.connect();
      afterNextGetRange(own, async () => {
        hasRead = true;
        await reaches(jobs, { delayed: 1 });
      });
      expect(await own.queue("jobs").purge("all")).to.equal(1);
      await worker.close();
      expect(await storedKeys(client)).to.deep.equal([]);
    }),
  );

  it(
    "runs a handler again whose first conflict comes after more than a minute",
    onOneNode(async ({ client, jobs }) => {
      await jobs.add(0);
      const attempts: number[] = [];
      jobs.work(
        async ({ attempt }, tx) => {
          await tx.get("read");
          tx.put("written", "");
          attempts.push(attempt);
          if (attempts.length > 1) return;
          await client.put("read", "");
          await pause(61_000);
        },
        { ttlSeconds: 600, ...QUIET },
      );
      await pause(61_000);
      await reaches(jobs);
      expect(attempts).to.deep.equal([1, 1]);
    }),
  );

  it(
    "follows the cluster's time again once a time stream from the future is deleted",
    onOneNode(async ({ client, cluster, jobs }) => {
      const restart = async (wallErrorMs: number): Promise<void> => {
        await cluster.stop("n1");
        cluster.machine("n1").wallErrorMs = wallErrorMs;
        await cluster.start();
      };
      // A queue reads the cluster's time by appending to this stream, whose timestamps never go back.
      const time = client.stream("queues/jobs/v1/time");
      const aheadMs = async (): Promise<number> =>
        (await time.append([{ body: "" }])).timestampMs - cluster.driver.machine.wallMs(cluster.world.nowMs);
      await restart(86_400_000);
      await aheadMs();
      await restart(0);
      expect(await aheadMs()).to.be.above(86_000_000);
      await time.delete();
      await jobs.add(0, { delayMs: 40_000 });
      expect(await aheadMs()).to.be.closeTo(0, 5_000);
      jobs.work(() => {}, { ttlSeconds: 600 });
      await pause(40_000);
      await reaches(jobs);
    }),
  );
});
