import type { RaftKvError } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { addBalancer, pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, all, onOneNode, reaches } from "./scene.js";

const abortOf = (signal: AbortSignal): Promise<unknown> =>
  new Promise((resolve) => signal.addEventListener("abort", resolve));

describe("a work queue under faults (C15)", () => {
  it(
    "backs off and buries a job although the cluster has no room for the time stream",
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
            runs.push(
              `${String(data)} ${attempt} ${cluster.world.nowMs - startMs < 3_000 ? "early" : "late"}`,
            );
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
    "does not start a job that was removed before the reply to its claim arrived",
    onOneNode(async ({ client, jobs }) => {
      for (const id of ["removed", "next"]) await jobs.add(0, { id });
      // The next transaction is the worker's first claim, whose reply is held back until the watch has run ahead.
      const txns = Object.getPrototypeOf(client.txn()) as {
        commit: (...args: unknown[]) => Promise<unknown>;
      };
      const { commit } = txns;
      txns.commit = async function (...args) {
        txns.commit = commit;
        const reply = await commit.apply(this, args);
        await jobs.remove("removed");
        await pause(100);
        return reply;
      };
      const seen: string[] = [];
      jobs.work(({ id }) => seen.push(id));
      await until("a handler runs", () => seen.length > 0);
      expect(seen).to.deep.equal(["next"]);
    }),
  );

  it(
    "aborts a job that was removed, and finds one that was added, while the worker's watch was compacted",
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
      const [events, watch] = [[] as string[], own.watch.bind(own)];
      let first: { readonly endReason: unknown } | undefined;
      own.watch = ((...args: Parameters<typeof watch>) => {
        const started = watch(...args);
        first ??= started;
        return started;
      }) as typeof watch;
      await jobs.add(0, { id: "removed" });
      own.queue("jobs").work(
        async ({ id, signal }) => {
          events.push(id);
          if (id === "removed")
            await abortOf(signal).then(() => events.push((signal.reason as RaftKvError).code));
        },
        { ttlSeconds: 600, ...QUIET },
      );
      await until("the handler runs", () => events.length === 1);
      isOpen = false;
      await restart();
      await jobs.remove("removed");
      await jobs.add(0, { id: "added" });
      await client.compact((await client.put("k", "")).revision);
      isOpen = true;
      await reaches(jobs);
      expect([first?.endReason, ...events]).to.deep.equal(["failed", "removed", "KEY_NOT_FOUND", "added"]);
    }),
  );

  it(
    "purges a job that fails after the purge has read its entry",
    onOneNode(async ({ client, cluster, jobs }) => {
      await jobs.add(0, { backoffMs: 3_600_000 });
      let hasRead = false;
      jobs.work(async () => {
        await until("the purge has read the entry", () => hasRead, LONG);
        throw new Error("no");
      }, QUIET);
      await reaches(jobs, { active: 1 });
      const own = await cluster.connect();
      const getRange = own.getRange.bind(own);
      own.getRange = (async (...args: Parameters<typeof getRange>) => {
        own.getRange = getRange;
        const page = await getRange(...args);
        hasRead = true;
        await reaches(jobs, { delayed: 1 });
        return page;
      }) as typeof getRange;
      expect(await own.queue("jobs").purge("all")).to.equal(1);
      expect(await client.count({ prefix: "queues/" }, { skipStreams: true })).to.equal(0);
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
          if (attempts.push(attempt) > 1) return;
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
