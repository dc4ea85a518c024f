// Shares an ordered queue with 0.13.0, and takes over one that examples/src/ordered-queue.ts of 0.12.0 has stored.
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { closeWithTest, skipFor, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { ROOT } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const RELEASE = RELEASES[11];
const KEYS = ["a", "a/1", "Zoë 客户"];

describe(`the ordered queue that a program has copied from ${RELEASE.version} (C35)`, () => {
  it("goes on under client.orderedQueue, also with its dead and skipped items", async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    const source = execFileSync("git", ["show", `${RELEASE.commit}:examples/src/ordered-queue.ts`], {
      cwd: ROOT,
    });
    const { connect } = await (await releasedBuild(RELEASE)).load("@raftkv/client");
    const nodes = await startCluster({ nodes: 1 });
    mkdirSync(join(nodes.dir, "src"));
    writeFileSync(join(nodes.dir, "src", "example.ts"), source);
    writeFileSync(join(nodes.dir, "package.json"), '{"type":"module"}');
    execFileSync(process.execPath, [join(ROOT, "scripts", "strip-types.mjs"), nodes.dir]);
    const { OrderedQueue } = await import(pathToFileURL(join(nodes.dir, "dist", "example.js")).href);
    const oldClient = closeWithTest(await connect({ endpoints: nodes.endpoints }));
    const copied = new OrderedQueue(oldClient, "hooks", { attempts: 1 });
    const hooks = (await nodes.connect()).orderedQueue<number>("hooks");
    const delivered = new Map(KEYS.map((key) => [key, [] as number[]]));
    const deliver = (key: string, item: number): void => void delivered.get(key)?.push(item);
    const isDrained = async (): Promise<boolean> =>
      (await oldClient.count({ prefix: "queues/hooks/ordered/" })) === 0;

    for (const item of [1, 2, 3, 4])
      for (const key of KEYS) await oldClient.stm((tx) => copied.add(tx, key, item));
    const oldWorker = copied.work(
      (item: number, { id }: { id: string }) =>
        item === 2 ? Promise.reject(new Error("no")) : deliver(id, item),
      { onError() {} },
    );
    await until("every key is dead", async () => (await hooks.jobs.counts()).dead === KEYS.length);
    await oldWorker.close();
    await oldClient.stm((tx) => copied.skip(tx, "a"));
    expect(await hooks.skip("a/1")).to.include({ data: 2 });
    await hooks.jobs.retryAll();
    const worker = hooks.work(({ data, key }) => deliver(key, data));
    await until("the class has delivered all items", isDrained);
    await worker.close();
    expect([...delivered.values()]).to.deep.equal([
      [1, 3, 4],
      [1, 3, 4],
      [1, 2, 3, 4],
    ]);
  });
});

describe(`an ordered queue that is shared with ${RELEASES[12].version} (C35)`, () => {
  it("delivers each side's items unchanged and in order, under the same ids", async function () {
    skipFor(this, whyNoReleasedBuild(RELEASES[12]));
    const { connect } = await (await releasedBuild(RELEASES[12])).load("@raftkv/client");
    const nodes = await startCluster({ nodes: 1 });
    const client = await nodes.connect();
    const today = client.orderedQueue<number>("hooks");
    const released = closeWithTest(await connect({ endpoints: nodes.endpoints })).orderedQueue<number>(
      "hooks",
    );
    const once = { id: "request", keepMs: 3_600_000, once: true };
    for (const queue of [released, today]) {
      const { id } = await today.add("a", 1);
      await released.add("a", 2);
      if (queue === released) await today.add("a", 3, once);
      else await released.add("a", 3);
      const seen: { data: number; id: string }[] = [];
      const worker = queue.work(({ data, id }) => void seen.push({ data, id }));
      await until("the key has ended", async () => (await today.get("a")) === null);
      await worker.close();
      expect(seen.map(({ data }) => data)).to.deep.equal([1, 2, 3]);
      expect([seen[0]?.id, seen[2]?.id === once.id]).to.deep.equal([id, false]);
      expect((await today.add("a", 3, once)).added, "the request runs once").to.equal(false);
      expect(await today.jobs.counts()).to.deep.equal({ waiting: 0, delayed: 0, active: 0, dead: 0 });
    }
  });
});
