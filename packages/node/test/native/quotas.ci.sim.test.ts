import { del, put } from "@raftkv/client";
import { LOG_FORMAT } from "@raftkv/fsm";
import { codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

async function teams(cluster: SimulatedCluster) {
  const { auth } = await cluster.connect();
  for (const name of ["root", "reports", "shop"]) {
    await auth.addUser(name, name);
    await auth.addRole(name);
    if (name !== "root") await auth.allow(name, "readwrite", { prefix: `${name}/` });
    await auth.grant(name, name);
  }
  await auth.enable();
  const as = (user: string) => cluster.connect({ user, password: user });
  return { root: await as("root"), reports: await as("reports"), shop: await as("shop") };
}

describe("teams that share a cluster", () => {
  for (const limits of [{ keys: 30 }, { bytes: 6_000 }])
    it(`drain a queue that has filled the quota ${JSON.stringify(limits)}, and run each job once (F19)`, () =>
      simulate({ nodes: 1 }, async (cluster) => {
        const client = await cluster.connect();
        await client.quotas.set({ prefix: "reports/" }, limits);
        const queue = client.namespace("reports/").queue<number>("mail");
        const add = (job: number) => queue.add(job, { attempts: 2, backoffMs: 10, keepMs: 60_000 });
        let jobs = 0;
        while (
          await add(jobs).then(
            () => true,
            () => false,
          )
        )
          jobs += 1;
        expect([jobs > 5, await codeOf(add(jobs))]).to.deep.equal([true, "QUOTA_EXCEEDED"]);
        expect(await queue.counts()).to.include({ waiting: jobs });
        const runs: number[] = [];
        const handler = ({ data }: { data: number }): string => {
          runs.push(data);
          if (data === 0) throw new Error("a long message ".repeat(100));
          return "a long result ".repeat(50);
        };
        // A new client must first write to the queue's stream, to learn the cluster's time.
        (await cluster.connect())
          .namespace("reports/")
          .queue<number>("mail")
          .work(handler, { concurrency: 4 });
        await until("the queue is drained", async () => {
          const { active, delayed, waiting } = await queue.counts();
          return active + delayed + waiting === 0;
        });
        expect(runs.toSorted((a, b) => a - b)).to.deep.equal([0, ...Array(jobs).keys()]);
      }));

  it("cannot fill a prefix with jobs from another queue, or with keys that only resemble a queue's (F19)", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      const [from, to] = ["a/queues/q/v1/due/1", "b/queues/q/v1/due/1"];
      await Promise.all([client.put(from, ""), client.put("b/full", "")]);
      for (const prefix of ["a/", "b/"]) await client.quotas.set({ prefix }, { keys: 1 });
      const move = client.txn().then(del(from), put(to, "")).commit();
      expect(await codeOf(move)).to.equal("QUOTA_EXCEEDED");
      expect(await codeOf(client.put("b/queues/q/v1/blob", ""))).to.equal("QUOTA_EXCEEDED");
    }));

  it("see only their own quotas and leases' owners, and only root sets quotas (A11)", () =>
    simulate({}, async (cluster) => {
      const { reports, root, shop } = await teams(cluster);
      await root.quotas.set({ user: "reports" }, { leases: 1 });
      await root.namespace("shop/").quotas.set({ prefix: "" }, { bytes: "1KiB" });
      await reports.lease({ ttlSeconds: 60 });
      expect(await reports.lease({ ttlSeconds: 60 }).then(() => "", String)).to.match(
        /"reports" has a quota of 1 leases and uses 1.*raftkv quota list/,
      );
      expect(await codeOf(reports.quotas.remove({ user: "reports" }))).to.equal("PERMISSION_DENIED");
      expect(await codeOf(root.quotas.set({ user: "root" }, { leases: 1 }))).to.equal("INVALID_ARGUMENT");
      expect(await codeOf(root.quotas.set({ user: "shop" }, { keys: 1 }))).to.equal("INVALID_ARGUMENT");
      const seen = [];
      for (const client of [root, reports, shop]) {
        const quotas = (await client.quotas.list()).map(({ prefix, user }) => user ?? prefix);
        seen.push([quotas, (await client.leases())[0]?.owner?.user]);
      }
      expect(seen).to.deep.equal([
        [["reports", "shop/"], "reports"],
        [["reports"], "reports"],
        [["shop/"], undefined],
      ]);
      await root.auth.deleteUser("reports");
      expect((await root.leases())[0]?.owner?.user).to.equal("reports");
    }));

  it("keep their locks when one has taken all leases, whose own lock names the limit (F18)", () =>
    simulate({ settings: { maxLeases: 4 } }, async (cluster) => {
      const { reports, shop } = await teams(cluster);
      for (let count = 0; count < 4; count++) await reports.lease({ ttlSeconds: 60 });
      expect(await shop.withLock("shop/nightly", () => "ran")).to.equal("ran");
      const soon = { timeoutMs: 500 };
      for (const attempt of [
        () => reports.lock("reports/nightly", soon),
        () => reports.register("reports/me", "", soon),
      ])
        expect(await attempt().then(() => "", String)).to.match(
          /leasesMax is 4 .*raftkv lease revoke --owner/,
        );
    }));

  it("cannot outgrow twice a quota with a job that enqueues its own next step (F19)", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      await client.quotas.set({ prefix: "reports/" }, { keys: 20 });
      const queue = client.namespace("reports/").queue<number>("sync");
      const kept = { keepMs: 86_400_000, attempts: 2, backoffMs: 10 };
      await queue.add(0, kept);
      let refusals = 0;
      queue.work(({ data }, tx) => tx.enqueue(queue.job(data + 1, kept)), { onError: () => (refusals += 1) });
      await until("the job has been refused more often than it has attempts", () => refusals > 2);
      expect((await queue.counts()).dead).to.equal(0);
      expect(await client.count({ prefix: "reports/queues/sync/v1/result/" })).to.equal(39);
    }));

  for (const [limit, max] of [
    ["keys", 20],
    ["bytes", 2_000],
  ] as const)
    for (const failures of [0, 1])
      it(`cannot add more than ${max} ${limit} with a loop that writes a key after ${failures} failures, once all members are upgraded (F1, F19)`, () =>
        simulate({ partsOf: { n2: { logFormat: 11 } } }, async (cluster) => {
          const client = await cluster.connect();
          const queue = client.namespace("reports/").queue<number>("sync");
          const options = { attempts: 4, backoffMs: 1 };
          const pages = () => client.count({ prefix: "reports/pages/" });
          await client.quotas.set({ prefix: "reports/" }, { [limit]: max });
          let refusals = 0;
          const work = () =>
            queue.work(
              async ({ attempt, data }, tx) => {
                await pause(10);
                if (attempt <= failures) throw new Error("the source is busy");
                tx.enqueue(queue.job(data + 1, options));
                tx.put(`pages/${data}`, "x".repeat(60));
              },
              { onError: (_error, job) => (refusals += Number(job === null)) },
            );
          await queue.add(0, options);
          const worker = work();
          await until("the loop has passed the quota", async () => (await pages()) > 60);
          await worker.close();
          const written = await pages();

          await cluster.stop("n2");
          cluster.partsOf.delete("n2");
          await cluster.start("n2");
          await until("the format is raised", async () => (await cluster.leader()).logFormat === LOG_FORMAT);
          refusals = 0;
          work();
          await until("the job has been refused three times", () => refusals >= 3);
          // A page has 76 bytes.
          expect((await pages()) - written).to.be.within(20, limit === "keys" ? max : max / 76);
          expect((await queue.counts()).dead).to.equal(0);
        }));

  it("revert a full prefix if the result fits, in whatever order its keys are (F19)", () =>
    simulate({ nodes: 1, settings: { maxTxnOperations: 10 } }, async (cluster) => {
      const client = await cluster.connect();
      const fill = (folder: string) =>
        Promise.all([...Array(25).keys()].map((at) => client.put(`r/${folder}/${at}`, "")));
      await fill("a");
      const { revision: fromRevision } = await client.delete({ prefix: "r/" });
      await fill("z");
      await client.quotas.set({ prefix: "r/" }, { keys: 25 });
      expect(await codeOf(client.revert({ prefix: "r/a/" }, { fromRevision }))).to.equal("QUOTA_EXCEEDED");
      const { restored, revisions } = await client.revert({ prefix: "r/" }, { fromRevision });
      expect([restored, revisions.length, await client.count({ prefix: "r/a/" })]).to.deep.equal([50, 5, 25]);
    }));

  it("see the use of a quota at the fullest member, and in its metrics (A10)", () =>
    simulate({}, async (cluster) => {
      const { root, shop } = await teams(cluster);
      await root.quotas.set({ user: "shop" }, { watches: 4 });
      await root.quotas.set({ prefix: "shop/" }, { keys: 4 });
      await shop.put("shop/flag", "");
      const { name: leader } = await cluster.leader();
      const follower = cluster.names.find((name) => name !== leader) as string;
      const watcher = await cluster.connect({
        endpoints: [cluster.endpoint(follower)],
        user: "shop",
        password: "shop",
      });
      for (let at = 0; at < 3; at += 1) await watcher.watch("shop/flag").started;
      for (const client of [root, shop]) expect((await client.quotas.list())[0]?.used.watches).to.equal(3);
      const asRoot = { authorization: `Basic ${btoa("root:root")}` };
      expect((await cluster.page(follower, "/metrics", asRoot)).text)
        .to.contain(`raftkv_quota_used_ratio{kind="watches",holder="shop",node="${follower}"} 0.75\n`)
        .and.contain(`raftkv_quota_used_ratio{kind="keys",holder="shop/",node="${follower}"} 0.25\n`);
      expect((await cluster.page(follower, "/metrics")).text)
        .to.contain('raftkv_quota_used_ratio{kind="keys",holder="#1"')
        .and.not.contain("shop");
    }));
});
