import type { Queue } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { LONG, QUIET, all, codeOf, onOneNode } from "../scene.js";

const EVERY_10_S = "*/10 * * * * *";
const ON_LEAP_DAYS = "0 0 29 2 *";

interface Run {
  readonly atMs: number;
  readonly missed: number;
  readonly data: unknown;
}

/** Starts a worker, and returns the list to which it adds each run. */
function startRecordingWorker(jobs: Queue): Run[] {
  const runs: Run[] = [];
  jobs.work(
    ({ data, missed, scheduledAtMs }) => runs.push({ atMs: scheduledAtMs ?? NaN, missed, data }),
    QUIET,
  );
  return runs;
}

/** Expects that each time from the first run on has either run or been counted as missed. */
function expectGapless(runs: readonly Run[]): void {
  for (const [at, { atMs, missed }] of runs.entries()) {
    const next = runs[at + 1];
    if (next !== undefined) expect(next.atMs).to.equal(atMs + (1 + missed) * 10_000);
  }
}

describe("a schedule (C19)", () => {
  it("adds one job for each time, never early, with three workers and a killed leader @long", () =>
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
      const timesMs = entries.map(({ key }) => Number(key.slice("ran/".length)));
      expectGapless(timesMs.map((atMs) => ({ atMs, missed: 0, data: null })));
      expect(earlyMs).to.be.at.most(5);
    }));

  it(
    "runs once after a downtime or a pause, and reports how many times were missed",
    onOneNode(async ({ jobs }) => {
      await jobs.schedule("tick", { cron: EVERY_10_S, data: "x".repeat(2_000) });
      await pause(300_000);
      const runs = startRecordingWorker(jobs);
      await until("two have run", () => runs.length === 2, LONG);
      await jobs.pause();
      await pause(55_000);
      await jobs.resume();
      await until("four have run", () => runs.length === 4, LONG);
      expectGapless(runs);
      // Of the 30 or 31 times in the downtime, and of the 5 in the pause, one runs and the others are missed.
      const [afterDowntime, , afterPause, onTime] = runs;
      expect(afterDowntime?.missed).to.be.within(29, 30);
      expect(afterPause?.missed).to.equal(4);
      expect(onTime).to.include({ missed: 0, data: "x".repeat(2_000) });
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

      const changed = { cron: ON_LEAP_DAYS, timeZone: "Asia/Tokyo", data: "new" };
      expect(await jobs.schedule("tick", changed)).to.equal(true);
      const runs = startRecordingWorker(jobs);
      await pause(60_000);
      expect(runs).to.have.length(1);
      expect(runs[0]).to.include({ atMs: first?.nextAtMs, data: "new" });
      const [second] = await all(jobs.schedules());
      const nextAtMs = second?.nextAtMs ?? 0;
      expect(second).to.deep.equal({ name: "tick", ...changed, nextAtMs });
      // Tokyo's midnight is at 15:00 UTC on the day before.
      expect(new Date(nextAtMs).toISOString()).to.match(/-02-28T15:00:00/);
    }),
  );

  it(
    "counts missed times by the cron expression that was in force when they passed",
    onOneNode(async ({ cluster, jobs }) => {
      // The test begins halfway between two scheduled times.
      await pause(15_000 - (cluster.driver.machine.wallMs(cluster.world.nowMs) % 10_000));
      // Three scheduled times pass, then none, then two: one runs, and four are missed.
      for (const { cron, data, inForceMs } of [
        { cron: EVERY_10_S, data: 1, inForceMs: 30_000 },
        { cron: ON_LEAP_DAYS, data: 1, inForceMs: 50_000 },
        { cron: EVERY_10_S, data: 1, inForceMs: 10_000 },
        { cron: EVERY_10_S, data: 2, inForceMs: 10_000 },
      ]) {
        await jobs.schedule("tick", { cron, data });
        await pause(inForceMs);
      }
      const runs = startRecordingWorker(jobs);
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
      const runs: Run[] = [];
      const steps: string[] = [];
      for (let at = 0; at < 2; at += 1)
        jobs.work(async ({ attempt, data, id, missed, schedule, scheduledAtMs }) => {
          if (attempt === 1) runs.push({ atMs: scheduledAtMs ?? NaN, missed, data });
          steps.push(`${schedule} attempt ${attempt}`);
          // The schedule changes while its job runs, and the job outlasts two scheduled times.
          await declare(runs.length);
          await pause(25_000);
          steps.push(`${(await jobs.get(id))?.schedule} ends`);
          if (data === 0) throw new Error("the first job dies");
        }, QUIET);
      await until("three have begun", () => runs.length === 3, LONG);
      const firstJob = ["slow attempt 1", "slow ends", "slow attempt 2", "slow ends"];
      const secondJob = ["slow attempt 1", "slow ends"];
      expect(steps).to.deep.equal([...firstJob, ...secondJob, "slow attempt 1"]);
      expectGapless(runs);
      expect((await all(jobs.schedules()))[0]).to.include({ overlap: false });
    }),
  );

  it(
    "ends with unschedule(), and is not blocked by another schedule that is damaged",
    onOneNode(async ({ client, jobs }) => {
      await client.put("queues/jobs/v1/cron/damaged", "?");
      const runs: unknown[] = [];
      const reports: string[] = [];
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
        { cron: "@daily", timeZone: "Mars/Olympus" },
        { cron: "@daily", tz: "Europe/Oslo" },
        { cron: "@daily", priority: 5 },
        { cron: "@daily", keepMs: -1 },
        { cron: "@daily", id: "a" },
      ];
      for (const options of bad)
        expect(await codeOf(() => jobs.schedule("a", options as never)), JSON.stringify(options)).to.equal(
          "INVALID_ARGUMENT",
        );
      expect(await all(jobs.schedules())).to.deep.equal([]);
    }),
  );
});
