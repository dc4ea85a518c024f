import { setTimeout as delay } from "node:timers/promises";
import { KV, Lease } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { needsEtcd, startMove } from "./move.js";
import type { Side } from "./side.js";

/** Keeps doing `act` until `work` has ended. */
async function during<Result>(work: Promise<Result>, act: (at: number) => Promise<unknown>): Promise<Result> {
  const over = new AbortController();
  const ended = work.finally(() => over.abort());
  for (let at = 0; !over.signal.aborted; at += 1) await act(at);
  return ended;
}

/** Writes enough that a comparison takes longer than many writes of another client. */
async function fill(side: Side): Promise<void> {
  for (let at = 0; at < 30; at += 1) {
    const puts = Array.from({ length: 100 }, (_, more) => ({ key: Buffer.from(`stock/${at}-${more}`) }));
    await side.call(KV.Txn, { success: puts.map((request_put) => ({ request_put })) });
  }
}

describe("a move while a program still writes", () => {
  needsEtcd();

  it("fails the import at the switch, and the same command then succeeds", async () => {
    const { cluster, etcd, follow } = await startMove();
    const first = await follow();
    const write = async (at: number): Promise<void> => {
      await etcd.put(`orders/${at}`);
      await delay(300);
      if (at === 1) first.child.kill("SIGINT");
    };
    expect(await during(first.ended(), write), first.said).to.equal(5);
    expect(first.said).to.match(/etcd has changed \d+ keys?, such as "orders\/.*SIDES_DIFFER/);

    const second = await follow();
    second.child.kill("SIGINT");
    expect(await second.ended(), second.said).to.equal(0);
    expect(await cluster.keys()).to.deep.equal(await etcd.keys());
  });

  it("fails the export for a write", async () => {
    const { cluster, run } = await startMove();
    await fill(cluster);
    const failed = await during(run("export --to-etcd ETCD"), (at) => cluster.put(`orders/${at}`));
    expect(failed.said).to.match(/the cluster has changed.*SIDES_DIFFER/);
    expect(failed.end).to.equal(5);
  });

  it("only reports the keys of leases that end during the export", async () => {
    const { cluster, etcd, run } = await startMove();
    await fill(cluster);
    const { ID } = await cluster.call(Lease.LeaseGrant, { TTL: 600 });
    await cluster.put("instance", "", ID);
    const exported = run("export --to-etcd ETCD");
    await until("the copy has begun", async () => (await etcd.call(Lease.LeaseLeases, {})).leases.length > 0);
    await cluster.call(Lease.LeaseRevoke, { ID });
    const { end, said } = await exported;
    expect(said).to.contain("1 key expired in the cluster");
    expect(end).to.equal(0);
  });
});

describe("following a quiet prefix", () => {
  needsEtcd();

  it("shows no lag, and copies nothing again when etcd restarts after a compaction", async () => {
    const { cluster, etcd, follow, server } = await startMove();
    await etcd.put("shop/a");
    const follower = await follow("--from-prefix", "shop/");
    await etcd.put("other");
    await etcd.put("other");
    const revision = await etcd.put("other");
    await follower.printed(new RegExp(`at revision ${revision} of etcd, 0 behind`));
    await etcd.call(KV.Compact, { revision });
    await server.restart();
    await etcd.put("shop/b");
    await until("the key arrives", async () => (await cluster.keys("shop/b")).length > 0);
    expect(follower.said).not.to.contain("copying again");
  });
});
