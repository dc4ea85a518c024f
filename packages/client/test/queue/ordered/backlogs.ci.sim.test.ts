import { PermanentError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, NONE, QUIET, all, codeOf, forEver, onOneNode, reaches } from "../scene.js";
import { ITEMS, filled, leftOver, upTo } from "./scene.js";

/** Leaves the keys as a purge of 0.13.0 did. */
async function stopAll(client: Client): Promise<void> {
  for (const kind of ["due", "job", "dead"]) await client.delete({ prefix: `queues/jobs/v1/${kind}/` });
}

describe("the backlogs of an ordered queue (C35)", () => {
  it(
    "are counted by their items, in folders that are smaller and larger than a page",
    onOneNode(async ({ client, jobs }) => {
      const sizes = { a: 127, "a/1": 300, b: 1, c: 126, é: 700, z: 2 };
      const queue = await filled(client, sizes);
      await queue.add("b", 2, { id: "noted" });
      for (const foreign of ["%/tail", "%/1", "loose", "x/y/1"]) await client.put(ITEMS + foreign, "");
      expect(await jobs.counts()).to.deep.equal({ ...NONE, waiting: 1_257 });
      const listed = (await all(queue.keys())).map(({ items, key }) => [key, items]);
      expect(Object.fromEntries(listed)).to.deep.equal({ ...sizes, b: 2 });
    }),
  );

  it(
    "have the age of the oldest item that waits, also after a compaction",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { dead: 1, running: 1 });
      await pause(100_000);
      await queue.add("running", 2);
      await pause(100_000);
      await client.compact((await client.put("other", "")).revision);
      expect((await jobs.status()).oldestWaitingMs).to.be.closeTo(200_000, 5_000);
      queue.work(({ key }) => (key === "dead" ? Promise.reject(new PermanentError("no")) : forEver()), QUIET);
      await reaches(jobs, { dead: 1, active: 1, waiting: 1 });
      const status = await jobs.status();
      expect(status.oldestWaitingMs).to.be.closeTo(100_000, 5_000);
      expect(status).to.include({ ordered: true });
      expect(await all(jobs.list({ state: "active" }))).to.containSubset([
        { id: "running", items: 2, data: 1 },
      ]);
    }),
  );

  it(
    "are not left behind by a removal, a purge or a plain worker",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { a: 3 });
      expect(await jobs.purge("dead")).to.equal(0);
      const worker = queue.work(() => Promise.reject(new PermanentError("no")), QUIET);
      await reaches(jobs, { dead: 1, waiting: 2 });
      await worker.close();
      for (const change of [() => jobs.remove("a"), () => jobs.purge("dead")])
        expect(await codeOf(change)).to.equal("INVALID_ARGUMENT");
      const seen: unknown[] = [];
      jobs.work(({ data }) => void seen.push(data));
      await jobs.retryAll();
      await reaches(jobs);
      expect([seen, await leftOver(client)]).to.deep.equal([[1, 2, 3], 0]);
      await jobs.pause();
      await filled(client, { a: 2, b: 3 });
      expect([await jobs.purge("all"), await leftOver(client)]).to.deep.equal([5, 0]);
      const purged = new AbortController();
      const producing = (async () => {
        while (!purged.signal.aborted) await queue.add("busy", 1);
      })();
      await jobs.purge("all").finally(() => purged.abort());
      await producing;
      expect(await queue.get("busy")).to.include({ state: "waiting" });
    }),
  );

  it(
    "count as dead if they are stopped, and can be retried, skipped and removed",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { a: 2, b: 2, c: 2, d: 2 });
      await stopAll(client);
      expect(await jobs.counts()).to.deep.equal({ ...NONE, dead: 4, waiting: 4 });
      expect(await all(client.queues())).to.deep.equal(["jobs"]);
      expect((await all(jobs.dead())).map(({ data, id }) => [id, data].join(""))).to.deep.equal([
        "a1",
        "b1",
        "c1",
        "d1",
      ]);
      expect(await queue.get("a")).to.include({ state: "stopped", items: 2 });
      expect(await queue.skip("a", { id: "another" })).to.equal(null);
      const answers = [
        await queue.retry("a"),
        (await queue.skip("b"))?.data,
        await queue.remove("c"),
        await jobs.retryAll(),
      ];
      expect(answers).to.deep.equal([true, 1, true, 1]);
      expect(await jobs.get("a"), "the handle's attempts").to.include({ attempts: 2 });
      const seen: string[] = [];
      queue.work(({ data, key }) => void seen.push(key + data));
      await reaches(jobs);
      expect([seen.toSorted(), await leftOver(client)]).to.deep.equal([["a1", "a2", "b2", "d1", "d2"], 0]);
    }),
  );

  it(
    "are removed in steps beyond the limit of a deletion, and stay in order if that is interrupted",
    onOneNode(
      async ({ client, jobs }) => {
        const queue = await filled(client, { a: 100, b: 100 });
        const stop = new AbortController();
        const onProgress = (removed: number) => void (removed > 0 && stop.abort({ code: "aborted" }));
        expect(await codeOf(() => queue.remove("a", { signal: stop.signal, onProgress }))).to.equal(
          "aborted",
        );
        const { items = 0, state } = (await queue.get("a")) ?? {};
        expect([state, items > 0 && items < 100]).to.deep.equal(["stopped", true]);
        let told = 0;
        expect([await queue.remove("b", { onProgress: (removed) => (told = removed) }), told]).to.deep.equal([
          true,
          100,
        ]);
        const seen: number[] = [];
        await queue.retry("a");
        queue.work(({ data }) => void seen.push(data));
        await reaches(jobs);
        expect([seen, await leftOver(client)]).to.deep.equal([upTo(100).slice(-items), 0]);
      },
      { maxRangeDeleteKeys: 50, maxTxnOperations: 128 },
    ),
  );

  it(
    "give up their job at a pause, so that no further item is held",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { a: 5 });
      const entryName = async () => (await client.get("queues/jobs/v1/job/a"))?.text();
      const [first, seen] = [await entryName(), [] as number[]];
      queue.work(async ({ data }) => (seen.push(data), jobs.pause()));
      await until("the first item is done", async () => (await queue.get("a"))?.items === 4, LONG);
      expect([seen, (await entryName()) === first]).to.deep.equal([[1], false]);
    }),
  );
});
