import type { Stm } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, codeOf, onOneNode, reaches } from "../scene.js";
import { ITEMS, filled, leftOver, upTo } from "./scene.js";

describe("the adds to an ordered queue (C35)", () => {
  it(
    "are stored in the order of the calls, those that wait in one commit, and tell the ids that handlers get",
    onOneNode(async ({ client, jobs }) => {
      const adds = [];
      for (const item of upTo(60)) {
        adds.push(client.orderedQueue("jobs").add("a", item));
        if (item % 20 === 0) await pause(1);
      }
      const added = await Promise.all(adds);
      const { entries } = await client.getRange({ prefix: ITEMS });
      expect(new Set(entries.map(({ modRevision }) => modRevision)).size).to.be.at.most(3);
      const seen: unknown[] = [];
      client.orderedQueue("jobs").work(({ data, id }) => void seen.push([data, id]));
      await reaches(jobs);
      expect(seen).to.deep.equal(added.map(({ id }, at) => [at + 1, id]));
    }),
  );

  it(
    "fail alone if one is too large, aborted or out of time",
    onOneNode(
      async ({ client, cluster, jobs }) => {
        const queue = await filled(client, { a: 1 });
        const add = (item: unknown, options = {}) =>
          codeOf(async () => (await queue.add("a", item as number, options)).added);
        const release = cluster.holdLog("n1");
        const first = add(2);
        await pause(100);
        const stop = new AbortController();
        const others = [
          add(0, { timeoutMs: 200 }),
          add(3),
          add(0, { signal: stop.signal }),
          add(4),
          add("x".repeat(3_000)),
          add(5),
        ];
        stop.abort({ code: "aborted" });
        await pause(500);
        release();
        expect(await Promise.all([first, ...others])).to.deep.equal([
          true,
          "TIMEOUT",
          true,
          "aborted",
          true,
          "TOO_LARGE",
          true,
        ]);
        const seen: number[] = [];
        queue.work(({ data }) => void seen.push(data));
        await reaches(jobs);
        expect(seen).to.deep.equal(upTo(5));
      },
      { maxValueBytes: 2_000 },
    ),
  );

  it(
    "keep their own time limits in one commit, and a handler's has none",
    onOneNode(async ({ client, cluster, jobs }) => {
      const queue = await filled(client, { a: 1 });
      const add = (timeoutMs: number) => codeOf(async () => (await queue.add("a", 1, { timeoutMs })).added);
      const release = cluster.holdLog("n1");
      const adds = Promise.all([add(200), add(30_000)]);
      await pause(2_000);
      release();
      expect(await adds).to.deep.equal(["OUTCOME_UNKNOWN", true]);

      const checkouts = client.queue("checkouts");
      for (const item of upTo(2)) await checkouts.add(item);
      let runs = 0;
      let releaseAgain = (): void => {};
      const handler = async (_: unknown, tx: Stm) => {
        if ((runs += 1) === 2) releaseAgain = cluster.holdLog("n1");
        await pause(100);
        await queue.add(tx, "a", 1);
      };
      checkouts.work(handler, { ...QUIET, concurrency: 2, ttlSeconds: 600 });
      await pause(70_000);
      releaseAgain();
      await reaches(checkouts);
      expect([runs, (await jobs.counts()).waiting]).to.deep.equal([2, 5]);
    }),
  );

  it(
    "name the outage when the cluster is down",
    onOneNode(async ({ client, cluster }) => {
      const queue = await filled(client, { a: 1 });
      cluster.kill("n1");
      await pause(1_000);
      const codes = await Promise.all([1, 2].map((item) => codeOf(() => queue.add("a", item))));
      expect(codes).to.deep.equal(["UNAVAILABLE", "UNAVAILABLE"]);
      const unsent = await Promise.all(
        [100, 9_000].map((timeoutMs) => codeOf(() => queue.add("a", 1, { timeoutMs }))),
      );
      expect(unsent).to.deep.equal(["TIMEOUT", "UNAVAILABLE"]);
    }),
  );

  it(
    "repeat only the commit of a transaction or handler, however busy the key is, and need no await",
    onOneNode(async ({ client, cluster, jobs }) => {
      const [queue, rival] = [await filled(client, {}), await filled(await cluster.connect(), {})];
      const done = new AbortController();
      let [runs, rivals] = [0, 0];
      const rivalry = (async () => {
        for (; !done.signal.aborted; rivals += 1) await rival.add("a", 0);
      })();
      const body = (item: number) => async (tx: Stm) => {
        runs += 1;
        await tx.get(`seat/${item}`);
        await pause(50);
        tx.put(`seat/${item}`, "sold");
        void queue.add(tx, "a", item);
      };
      const checkouts = client.queue<number>("checkouts");
      for (const item of upTo(5)) await checkouts.add(5 + item);
      checkouts.work(({ data }, tx) => body(data)(tx), { concurrency: 5 });
      await Promise.all([...upTo(5).map((item) => client.stm(body(item))), reaches(checkouts)]);
      done.abort();
      await rivalry;
      expect([runs, await client.count({ prefix: "seat/" })]).to.deep.equal([10, 10]);
      expect(await jobs.counts()).to.include({ waiting: 10 + rivals });
    }),
  );

  it(
    "run a transaction again if its own read has changed, and add only once",
    onOneNode(async ({ client }) => {
      const queue = await filled(client, {});
      let runs = 0;
      await client.stm(async (tx) => {
        await tx.get("stock");
        if ((runs += 1) === 1) await client.put("stock", "0");
        await queue.add(tx, "a", runs);
      });
      expect(await queue.get("a")).to.include({ items: 1, data: 2 });
    }),
  );

  // The handlers of a and b return in the same turn, so their steps would share a transaction and see the same tail.
  for (const order of ["ab", "ba"])
    it(
      `lose nothing if a handler adds to a key whose last item is just ending (${order})`,
      onOneNode(async ({ client, jobs }) => {
        const queue = await filled(client, Object.fromEntries(order.split("").map((key) => [key, 1])));
        const seen: string[] = [];
        for (const delayMs of upTo(12)) {
          seen.length = 0;
          const worker = queue.work(
            async ({ data, key }, tx) => {
              seen.push(key + data);
              await pause(key === "a" ? 100 + delayMs / 2 : 100);
              if (key === "b") await queue.add(tx, "a", 2);
            },
            { concurrency: 2 },
          );
          await reaches(jobs);
          await worker.close();
          expect([seen.toSorted(), await leftOver(client)]).to.deep.equal([["a1", "a2", "b1"], 0]);
          await filled(client, Object.fromEntries(order.split("").map((key) => [key, 1])));
        }
      }),
    );

  it(
    "lose nothing if they arrive while a worker ends a key that it has found empty",
    onOneNode(async ({ client, cluster, jobs }) => {
      const queue = await filled(client, {});
      const seen: number[] = [];
      const worker = (await cluster.connect())
        .orderedQueue<number>("jobs")
        .work(({ data }) => void seen.push(data), QUIET);
      for (const item of upTo(40)) {
        await jobs.add("a", { id: "a" });
        await pause(item / 4);
        await queue.add("a", item);
        await until("the key has ended", async () => (await leftOver(client)) === 0, LONG);
        await reaches(jobs);
      }
      await worker.close();
      expect(seen).to.deep.equal(upTo(40));
    }),
  );
});
