import type { Queue } from "@raftkv/client";
import { itLong, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, all, codeOf, onOneNode } from "./scene.js";

const EVERY_10_S = "*/10 * * * * *";

interface Run {
  readonly atMs: number;
  readonly missed: number;
  readonly data: unknown;
}

/** Starts a worker, and returns the list to which it adds each run. */
function record(jobs: Queue, runs: Run[] = []): Run[] {
  jobs.work(
    ({ data, missed, scheduledAtMs }) => runs.push({ atMs: scheduledAtMs ?? NaN, missed, data }),
    QUIET,
  );
  return runs;
}

/** Expects that each time from the first run on has either run or been counted as missed. */
function expectGapless(runs: readonly Run[]): void {
  const after = runs.map(({ atMs, missed }) => atMs + (1 + missed) * 10_000);
  expect(runs.slice(1).map(({ atMs }) => atMs)).to.deep.equal(after.slice(0, -1));
}

describe("a schedule (C19)", () => {
  itLong("adds one job for each time, never early, with three workers and a killed leader", () =>
    simulate({ nodes: 3 }, async (cluster, leader) => {
      const client = await cluster.connect();
      await client.queue("jobs").schedule("tick", { cron: EVERY_10_S });
      let earlyMs = -Infinity;
      for (let at = 0; at < 3; at += 1)
        (await cluster.connect()).queue("jobs").work(({ scheduledAtMs }, tx) => {
          const nowMs = cluster.driver.machine.wallMs(cluster.world.nowMs);
          earlyMs = Math.max(earlyMs, (scheduledAtMs ?? NaN) - nowMs);
          tx.increment(`ran/${scheduledAtMs}`);
        }, QUIET);
      await pause(30_000 + cluster.world.random.below(10_000));
      cluster.kill(leader.name);
      await until("ten have run", async () => (await client.count({ prefix: "ran/" })) >= 10, LONG);
      const { entries } = await client.getRange({ prefix: "ran/" });
      expect(entries.map((kv) => kv.text())).to.deep.equal(entries.map(() => "1"));
      expectGapless(entries.map(({ key }) => ({ atMs: Number(key.slice(4)), missed: 0, data: null })));
      expect(earlyMs).to.be.at.most(5);
    }),
  );

  it(
    "runs once after a downtime or a pause, and reports how many times were missed",
    onOneNode(async ({ jobs }) => {
      await jobs.schedule("tick", { cron: EVERY_10_S, data: "x".repeat(2_000) });
      await pause(300_000);
      const runs = record(jobs);
      await until("two have run", () => runs.length === 2, LONG);
      await jobs.pause();
      await pause(55_000);
      await jobs.resume();
      await until("four have run", () => runs.length === 4, LONG);
      expectGapless(runs);
      expect(runs[0]?.missed).to.be.within(29, 30);
      expect([runs[2]?.missed, runs[3]?.missed, runs[3]?.data]).to.deep.equal([4, 0, "x".repeat(2_000)]);
    }),
  );

  it(
    "writes nothing when it is declared again, and keeps a due time through a change",
    onOneNode(async ({ client, jobs }) => {
      const declared = { cron: EVERY_10_S, data: "old", priority: "high" } as const;
      expect(await jobs.schedule("tick", declared)).to.equal(true);
      const [first] = await all(jobs.schedules());
      await pause(15_000);
      const { revision } = await client.getRange({ prefix: "queues/" });
      expect(await jobs.schedule("tick", declared)).to.equal(false);
      expect((await client.getRange({ prefix: "queues/" })).revision).to.equal(revision);
      expect(
        await jobs.schedule("tick", { cron: "0 0 29 2 *", timeZone: "Asia/Tokyo", data: "new" }),
      ).to.equal(true);
      const runs = record(jobs);
      await pause(60_000);
      expect(runs.map(({ atMs, data }) => [atMs, data])).to.deep.equal([[first?.nextAtMs, "new"]]);
      const [{ nextAtMs, ...second } = { nextAtMs: 0 }] = await all(jobs.schedules());
      expect(second).to.deep.equal({ name: "tick", cron: "0 0 29 2 *", timeZone: "Asia/Tokyo", data: "new" });
      expect(new Date(nextAtMs ?? 0).toISOString()).to.match(/-02-28T15:00:00/);
    }),
  );

  it(
    "counts missed times by the cron expression that was in force when they passed",
    onOneNode(async ({ cluster, jobs }) => {
      await pause(15_000 - (cluster.driver.machine.wallMs(cluster.world.nowMs) % 10_000));
      const never = "0 0 29 2 *";
      // Each row is in force for `ms`. Three scheduled times pass, then none, then two: one runs, and four are missed.
      for (const [cron, data, ms] of [
        [EVERY_10_S, 1, 30_000],
        [never, 1, 50_000],
        [EVERY_10_S, 1, 10_000],
        [EVERY_10_S, 2, 10_000],
      ] as const) {
        await jobs.schedule("tick", { cron, data });
        await pause(ms);
      }
      const runs = record(jobs);
      await until("two have run", () => runs.length === 2, LONG);
      expect(runs.map(({ missed }) => missed)).to.deep.equal([4, 0]);
    }),
  );

  it(
    "passes its name to its jobs, and with overlap: false waits until the previous job is done or dead",
    onOneNode(async ({ jobs }) => {
      const declare = (data: number) =>
        jobs.schedule("slow", { cron: EVERY_10_S, overlap: false, attempts: 2, data });
      await declare(0);
      const [runs, steps]: [Run[], string[]] = [[], []];
      for (let at = 0; at < 2; at += 1)
        jobs.work(async ({ attempt, data, id, missed, schedule, scheduledAtMs }) => {
          if (attempt === 1) runs.push({ atMs: scheduledAtMs ?? NaN, missed, data });
          steps.push(`${schedule} ${attempt}`);
          await declare(runs.length);
          await pause(25_000);
          steps.push(`${(await jobs.get(id))?.schedule} ends`);
          if (data === 0) throw new Error("the first job dies");
        }, QUIET);
      await until("three have begun", () => runs.length === 3, LONG);
      expect(steps.join()).to.equal("slow 1,slow ends,slow 2,slow ends,slow 1,slow ends,slow 1");
      expectGapless(runs);
      expect((await all(jobs.schedules()))[0]).to.include({ overlap: false });
    }),
  );

  it(
    "ends with unschedule(), and is not blocked by another schedule that is damaged",
    onOneNode(async ({ client, jobs }) => {
      await client.put("queues/jobs/v1/cron/damaged", "?");
      const [runs, reports]: [unknown[], string[]] = [[], []];
      jobs.work(({ data }) => runs.push(data), {
        onError: (error) => reports.push((error as Error).message),
      });
      for (const name of ["a", "b"]) await jobs.schedule(name, { cron: EVERY_10_S, data: name });
      await until("both have run", () => runs.includes("a") && runs.includes("b"), LONG);
      expect([await jobs.unschedule("a"), await jobs.unschedule("a")]).to.deep.equal([true, false]);
      runs.length = 0;
      await pause(25_000);
      expect(runs).to.deep.equal(["b", "b"]);
      expect(reports.map((text) => text.split(":")[0])).to.deep.equal([
        'the schedule "damaged" cannot add its job',
      ]);
    }),
  );

  it(
    "is refused with a bad option",
    onOneNode(async ({ jobs }) => {
      const bad = [
        undefined,
        {},
        { cron: "* * * *" },
        { cron: "0 0 30 2 *" },
        { cron: "2099-01-01T00:00:00" },
        ...[
          { timeZone: "Mars/Olympus" },
          { tz: "Europe/Oslo" },
          { priority: 5 },
          { keepMs: -1 },
          { id: "a" },
        ].map((more) => ({ cron: "@daily", ...more })),
      ];
      for (const options of bad)
        expect(await codeOf(() => jobs.schedule("a", options as never)), JSON.stringify(options)).to.equal(
          "INVALID_ARGUMENT",
        );
      expect(await all(jobs.schedules())).to.deep.equal([]);
    }),
  );
});
