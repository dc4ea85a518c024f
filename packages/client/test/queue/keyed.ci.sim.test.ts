import { PermanentError } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, abortOf, all, codeOf, onOneNode, reaches } from "./scene.js";
import { ITEMS, filled, upTo } from "./ordered/scene.js";

describe("an OrderedQueue (C35)", () => {
  it(
    "lets keys take turns, also with one that has had the worker to itself, and leaves nothing behind",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { a: 20 });
      const seen: string[] = [];
      queue.work(async ({ data, key }) => {
        seen.push(key + data);
        if (key + data === "a3")
          await client.stm((tx) => Promise.all([1, 2].map((n) => queue.add(tx, "b", n))));
        await pause(100);
      });
      await reaches(jobs);
      expect(seen.slice(0, 7).join(" ")).to.equal("a1 a2 a3 b1 a4 b2 a5");
      expect(seen).to.have.length(22);
      expect(await client.count({ prefix: ITEMS })).to.equal(0);
    }),
  );

  it(
    "ends the turn of a key with quick handlers after eight items",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { a: 10, b: 10 });
      let keys = "";
      queue.work(({ key }) => void (keys += key));
      await reaches(jobs);
      expect(keys).to.equal("aaaaaaaabbbbbbbbaabb");
    }),
  );

  it(
    "gives each item its own attempts, time limit and id",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { a: 6 });
      const ids: string[] = [];
      const handler = async ({ attempt, data, id }: { attempt: number; data: number; id: string }) => {
        ids.push(id);
        await pause(600);
        if (data > 3 && attempt === 1) throw new Error("once");
      };
      queue.work(handler, { ...QUIET, timeLimitMs: 1_000 });
      await reaches(jobs);
      await queue.add("a", 1);
      await reaches(jobs);
      expect(ids.map((id) => ids.indexOf(id))).to.deep.equal([0, 1, 2, 3, 3, 5, 5, 7, 7, 9]);
    }),
  );

  it(
    "counts only items against a rate",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { skipped: 1 });
      await client.delete(`${ITEMS}skipped/1`);
      let runs = 0;
      queue.work(() => void (runs += 1), { rate: { max: 10, perMs: 3_000 * 86_400_000 } });
      for (const item of upTo(12)) await pause(1_000).then(() => queue.add("a", item));
      await reaches(jobs, { waiting: 2 });
      expect(runs).to.equal(10);
    }),
  );

  it(
    "stops a busy key at a pause, at the worker's end and at its removal",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { a: 9 });
      const seen: unknown[] = [];
      const worker = queue.work(async ({ data }) => {
        seen.push(data);
        if (data === 2) await jobs.pause();
        if (data === 4) void worker.close();
      });
      await pause(5_000);
      expect(seen).to.deep.equal([1, 2]);
      await jobs.resume();
      await pause(5_000);
      expect(seen).to.deep.equal([1, 2, 3, 4]);
      queue.work(async ({ data, signal }) => {
        if (data === 7)
          seen.push(...(await Promise.all([queue.remove("a"), abortOf(signal).then(() => "aborted")])));
      });
      await until("the handler is aborted", () => seen.length === 6, LONG);
      expect(seen.slice(4)).to.deep.equal([true, "aborted"]);
      expect(await client.count({ prefix: ITEMS })).to.equal(0);
      expect(await queue.remove("a")).to.equal(false);
    }),
  );

  it(
    "holds up only a dead item's key, shows it, and skips only what is dead",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { "a/é": 3, b: 2 });
      expect(await queue.skip("b")).to.equal(null);
      const done: string[] = [];
      queue.work(({ data, key }) => {
        if (key !== "b" && data !== 2) throw new PermanentError(`no ${data}`);
        done.push(key + data);
      }, QUIET);
      await reaches(jobs, { dead: 1, waiting: 2 });
      const [backlog, ...others] = await all(queue.keys());
      expect(others).to.deep.equal([]);
      expect(backlog).to.include({ key: "a/é", items: 3, state: "dead", data: 1, error: "no 1" });
      const id = backlog?.id ?? "";
      const skips = await Promise.all([queue.skip("a/é"), queue.skip("a/é")]);
      expect(skips).to.have.deep.members([{ id, data: 1 }, null]);
      await reaches(jobs, { dead: 1 });
      expect(await queue.skip("a/é", { id })).to.equal(null);
      expect([await queue.retry("a/é"), await queue.retry("b")]).to.deep.equal([true, false]);
      await reaches(jobs, { dead: 1 });
      expect(await queue.skip("a/é")).to.include({ data: 3 });
      await reaches(jobs);
      expect(done).to.deep.equal(["b1", "b2", "a/é2"]);
      expect(await client.count({ prefix: ITEMS })).to.equal(0);
    }),
  );

  it(
    "takes many adds to one key at once, and passes over an item that is deleted while it runs",
    onOneNode(async ({ client, jobs }) => {
      const queue = client.orderedQueue<number>("jobs");
      await Promise.all(upTo(100).map((item) => queue.add("a", item)));
      let runs = 0;
      queue.work(async (_, tx) => {
        tx.increment("count");
        if ((runs += 1) === 5) await client.delete(`${ITEMS}a/5`);
      });
      await reaches(jobs);
      expect([runs, (await client.get("count"))?.text()]).to.deep.equal([100, "99"]);
    }),
  );

  it(
    "goes on in a full prefix (F19)",
    onOneNode(async ({ client }) => {
      const shop = client.namespace("shop/");
      const queue = await filled(shop, { a: 10 });
      await client.quotas.set({ prefix: "shop/" }, { keys: await client.count({ prefix: "shop/" }) });
      const errors: unknown[] = [];
      queue.work(({ id }, tx) => [1, 2].forEach((n) => tx.put(id + n, "")), {
        onError: (error) => errors.push(error),
      });
      await reaches(queue.jobs);
      expect(errors).to.deep.equal([]);
    }),
  );

  it(
    "refuses bad keys, data and options without storing anything, and keeps a plain job as dead",
    onOneNode(async ({ client, jobs }) => {
      const validate = (value: unknown) => (value === 1 ? { value } : { issues: [{ message: "not 1" }] });
      const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
      const queue = client.orderedQueue("jobs", { schema });
      for (const key of ["", "a\n", "x".repeat(257), "\ud800", 7, null, {}])
        expect(await codeOf(() => queue.add(key as string, 1))).to.equal("INVALID_ARGUMENT");
      expect(await codeOf(() => queue.add("a", 2))).to.equal("INVALID_VALUE");
      expect(await codeOf(() => queue.add("a", 1, { delayMs: 5 } as never))).to.equal("INVALID_ARGUMENT");
      expect(await codeOf(() => client.orderedQueue("x", { keepMs: 5 } as never))).to.equal(
        "INVALID_ARGUMENT",
      );
      expect(await client.stm((tx) => codeOf(async () => queue.add(tx, "a", 2)))).to.equal("INVALID_VALUE");
      expect(await client.count({ prefix: "" })).to.equal(0);
      const elsewhere = client.namespace("other/");
      expect(await codeOf(() => elsewhere.stm((tx) => queue.add(tx, "a", 1)))).to.equal("INVALID_ARGUMENT");

      await jobs.add({ to: "ann" }, { id: "plain" });
      await client.orderedQueue("jobs", { attempts: 1 }).add("unchecked", 2);
      queue.work(() => {}, QUIET);
      await reaches(jobs, { dead: 2 });
      expect((await jobs.get("plain"))?.error).to.contain("without a key");
      expect((await queue.get("unchecked"))?.error).to.contain("not 1");
    }),
  );
});
