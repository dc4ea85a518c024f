import { PermanentError } from "@raftkv/client";
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { QUIET, codeOf, onOneNode, reaches } from "./scene.js";

const KEPT = { id: "a", keepMs: 3_600_000 };

describe("queue.wait (C34)", () => {
  it(
    "returns a done or dead job, also afterwards, and null for an unknown one",
    onOneNode(async ({ jobs }) => {
      const { id } = await jobs.add(2, { keepMs: 60_000 });
      await jobs.add(0, KEPT);
      const early = Promise.all([jobs.wait(id), jobs.wait("a")]);
      await pause(60_000);
      jobs.work(({ data }) => (data === 0 ? Promise.reject(new PermanentError("zero")) : "even"), QUIET);
      for (const [done, dead] of [await early, await Promise.all([jobs.wait(id), jobs.wait("a")])]) {
        expect(done).to.include({ id, state: "done", result: "even" });
        expect(dead).to.include({ state: "dead", error: "zero" });
      }
      expect(await jobs.wait("unknown")).to.equal(null);
    }),
  );

  it(
    "waits through a backoff and a successor",
    onOneNode(async ({ jobs }) => {
      await jobs.add(1, KEPT);
      const waiting = jobs.wait("a");
      jobs.work(({ attempt, data }, tx) => {
        if (attempt === 1) throw new Error("not yet");
        if (data === 1) tx.enqueue(jobs.job(2, KEPT));
        return data;
      }, QUIET);
      expect(await waiting).to.include({ state: "done", result: 2 });
    }),
  );

  it(
    "gives no earlier result for a job that has vanished",
    onOneNode(async ({ client, jobs }) => {
      await jobs.add(1, KEPT);
      jobs.work(() => "earlier");
      await reaches(jobs);
      for (const vanish of [() => client.delete("queues/jobs/v1/job/a"), () => jobs.remove("a")]) {
        await jobs.add(2, { ...KEPT, delayMs: 3_600_000 });
        const waiting = jobs.wait("a");
        await pause(1_000);
        await vanish();
        expect(await waiting).to.equal(null);
      }
    }),
  );

  it(
    "reads again if its revision is compacted",
    onOneNode(async ({ client, jobs }) => {
      await jobs.add(1, KEPT);
      jobs.work(() => pause(5_000).then(() => "late"));
      const waiting = jobs.wait("a", { timeoutMs: 60_000 });
      // These waits begin while the history is compacted under them.
      const others = [];
      for (let at = 0; at < 50; at += 1) {
        const { revision } = await client.put("other", "");
        others.push(jobs.wait("a", { timeoutMs: 60_000 }));
        await Promise.all([client.put("other", ""), client.put("other", ""), client.compact(revision + 2)]);
      }
      for (const job of await Promise.all([waiting, ...others])) expect(job).to.include({ result: "late" });
    }),
  );

  it(
    "refuses a job that keeps no result, and ends at its limit, its signal or the client's end",
    onOneNode(async ({ client, jobs }) => {
      for (const options of [{}, { id: "own" }, { priority: "low" as const }]) {
        const { id } = await jobs.add(1, options);
        expect(await codeOf(() => jobs.wait(id, { timeoutMs: 1_000 }))).to.equal("INVALID_ARGUMENT");
      }
      await jobs.add(1, KEPT);
      for (const options of [{ timeout: 5 }, { timeoutMs: -1 }, { signal: 1 }])
        expect(await codeOf(() => jobs.wait("a", options as never))).to.equal("INVALID_ARGUMENT");
      expect(await codeOf(() => jobs.wait("a", { timeoutMs: 1_000 }))).to.equal("TIMEOUT");
      const stop = new AbortController();
      const aborted = jobs.wait("a", { signal: stop.signal }).catch((reason: unknown) => reason);
      const closed = codeOf(() => jobs.wait("a"));
      await pause(1_000);
      stop.abort("enough");
      expect(await aborted).to.equal("enough");
      expect(await jobs.get("a")).to.include({ state: "waiting" });
      await client.close();
      expect(await closed).to.equal("CLOSED");
    }),
  );
});
