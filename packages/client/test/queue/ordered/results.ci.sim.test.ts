import { PermanentError } from "@raftkv/client";
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { QUIET, codeOf, onOneNode, reaches } from "../scene.js";
import { ITEMS, filled, leftOver } from "./scene.js";

const KEPT = { keepMs: 60_000 };
const once = (id: string) => ({ id, ...KEPT, once: true });

describe("the ids and results of items (C34, C35)", () => {
  it(
    "give each waiter its own item when that is done or dead, also if a key has the same name",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, {});
      const ids = [];
      for (const [item, id] of ["a", undefined, "dies", "behind"].entries())
        ids.push((await queue.add("a", item, { id, ...KEPT })).id);
      const [behind, ...others] = ids.toReversed().map((id) => queue.wait(id));
      expect(await jobs.get("behind")).to.include({ state: "waiting", key: "a", data: 3 });
      queue.work(
        ({ data, id }) => (data === 2 ? Promise.reject(new PermanentError("no")) : [id, data]),
        QUIET,
      );
      expect(await Promise.all(others)).to.containSubset([
        { id: "dies", state: "dead", error: "no", key: "a", data: 2 },
        { id: ids[1], state: "done", result: [ids[1], 1] },
        { id: "a", state: "done", result: ["a", 0], key: "a", data: 0 },
      ]);
      expect(await queue.wait("a")).to.include({ state: "done" });
      await queue.skip("a", { id: "dies" });
      expect(await behind).to.deep.include({ state: "done", result: ["behind", 3] });
      expect(await codeOf(() => queue.wait("dies"))).to.equal("KEY_NOT_FOUND");
      expect(await leftOver(client)).to.equal(0);
    }),
  );

  it(
    "refuse a wait without keepMs, and end one whose item is removed",
    onOneNode(async ({ client }) => {
      const queue = await filled(client, {});
      await queue.add("a", 1, { id: "first", ...KEPT });
      await queue.add("a", 2, { id: "unkept" });
      expect(await codeOf(() => queue.wait("unkept"))).to.equal("INVALID_ARGUMENT");
      const waiting = codeOf(() => queue.wait("first"));
      await pause(100);
      expect([await queue.remove("a"), await waiting, await leftOver(client)]).to.deep.equal([
        true,
        "KEY_NOT_FOUND",
        0,
      ]);
    }),
  );

  it(
    "take an id for all keys until its item is done, and with once until its result is gone",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, {});
      const add = async (key: string, options: object) => (await queue.add(key, 1, options)).added;
      const all = await Promise.all([add("a", once("x")), add("a", once("x")), add("b", { id: "x" })]);
      expect(all.filter(Boolean)).to.have.length(1);
      await queue.remove("b");
      await add("a", once("x"));
      let runs = 0;
      queue.work(() => (runs += 1));
      await reaches(jobs);
      expect(await add("b", once("x"))).to.equal(false);
      await client.stm((tx) => (tx.put("beside", ""), queue.add(tx, "a", 1, once("x"))));
      expect([(await queue.wait("x")).result, await client.count({ prefix: "beside" })]).to.deep.equal([
        1, 1,
      ]);
      expect(await add("a", { id: "x" })).to.equal(true);
      await pause(61_000);
      expect(await add("a", once("x"))).to.equal(true);
      expect((await queue.wait("x")).result).to.equal(3);
    }),
  );

  it(
    "pass to a successor, and give a dropped item no earlier result",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, {});
      await queue.add("a", 1, { id: "x", ...KEPT });
      queue.work(async ({ data }, tx) => {
        if (data === 0) throw new PermanentError("no");
        if (data < 3) await queue.add(tx, "a", data + 1, { id: "x", ...KEPT });
        return data;
      }, QUIET);
      expect(await queue.wait("x")).to.include({ result: 3 });
      await queue.add("a", 0, { id: "x", ...KEPT });
      await reaches(jobs, { dead: 1 });
      await queue.skip("a");
      expect([await codeOf(() => queue.wait("x")), await leftOver(client)]).to.deep.equal([
        "KEY_NOT_FOUND",
        0,
      ]);
    }),
  );

  it(
    "give no later item the note that a worker of 0.13.0 has left behind",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, {});
      await queue.add("a", 1, once("x"));
      for (const key of ["1", "tail"]) await client.delete(`${ITEMS}a/${key}`);
      const { id } = await queue.add("a", 1);
      const ids: string[] = [];
      queue.work((job) => void ids.push(job.id));
      await reaches(jobs);
      expect([ids, await jobs.get("x"), (await queue.add("a", 1, once("x"))).added]).to.deep.equal([
        [id],
        null,
        false,
      ]);
      expect((await queue.add("a", 1, { id: "x" })).added).to.equal(true);
    }),
  );
});

describe("a job or an item", () => {
  it(
    "with once keeps its id while its result is kept, and needs id and keepMs (C34)",
    onOneNode(async ({ client, jobs }) => {
      let runs = 0;
      jobs.work(() => (runs += 1));
      await jobs.add(1, once("x"));
      await jobs.wait("x");
      expect(await jobs.add(1, once("x"))).to.deep.equal({ id: "x", added: false });
      await client.stm((tx) => tx.enqueue(jobs.job(1, once("x"))));
      await pause(61_000);
      expect([runs, (await jobs.add(1, once("x"))).added]).to.deep.equal([1, true]);
      const queue = client.orderedQueue("other");
      for (const options of [
        { once: true },
        { once: true, id: "y" },
        { once: true, ...KEPT },
        { ...once("y"), once: "no" },
      ])
        for (const add of [() => jobs.add(1, options as object), () => queue.add("a", 1, options as object)])
          expect(await codeOf(add)).to.equal("INVALID_ARGUMENT");
    }),
  );

  it(
    "whose result cannot be stored is done, and its wait rejects with the cause (C34)",
    onOneNode(async ({ client, jobs }) => {
      const queue = client.orderedQueue("other");
      await Promise.all([jobs.add(1, once("x")), queue.add("a", 1, once("x"))]);
      for (const [one, all] of [
        [jobs, jobs],
        [queue, queue.jobs],
      ] as const) {
        one.work(() => ({ average: NaN }), QUIET);
        const error = await one.wait("x").catch((reason: unknown) => reason);
        expect(error).to.include({ code: "INVALID_VALUE" }).and.have.property("message").that.contains("NaN");
        expect(await all.get("x"))
          .to.include({ state: "done", isResultLost: true })
          .and.have.property("error")
          .that.contains("NaN");
      }
    }),
  );

  it(
    "is not begun by a worker whose signal has aborted, and one that runs ends",
    onOneNode(async ({ client, jobs }) => {
      const queue = await filled(client, { a: 3 });
      const [stop, seen] = [new AbortController(), [] as number[]];
      queue.work(({ data }) => (seen.push(data), stop.abort(), pause(100)), { signal: stop.signal });
      await pause(5_000);
      jobs.work(() => seen.push(0), { signal: stop.signal });
      await pause(5_000);
      expect([seen, await jobs.status()]).to.containSubset([[1], { waiting: 2, workers: 0 }]);
      expect(seen).to.have.length(1);
    }),
  );
});
