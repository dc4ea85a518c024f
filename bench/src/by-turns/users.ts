// `npm run check users` uses these parts to measure what authentication costs. A part fails if it misses its target.
import { runTrial } from "../failover-trial.js";
import type { Job, Outage } from "../loader/protocol.js";
import { millis, rate, times } from "../report/format.js";
import { median } from "../report/summary.js";
import { raftkv } from "../sides/raftkv.js";
import { USER, withLogins } from "../sides/with-logins.js";
import { runParts } from "./command.js";
import type { Part } from "./command.js";
import { Strangers } from "./strangers.js";
import { latencyOf } from "./turns.js";
import type { Cluster, Turns } from "./turns.js";

const CLIENTS = 256;
const KEYS = 20_000;
const WRONG_PER_SECOND = 1_000;
/**
 * Each cluster is killed several times a round, because random timeouts and repeated elections make failovers vary
 * twofold.
 */
const KILLS_PER_ROUND = 4;
/**
 * New writes start for this long after a kill. Pending writes are awaited, so a longer outage is still measured in
 * full.
 */
const AFTER_KILL_SECONDS = 1;

function withBoth(turns: Turns, body: (off: Cluster, on: Cluster) => Promise<void>): Promise<void> {
  return turns.withCluster(raftkv, (off) => turns.withCluster(withLogins, (on) => body(off, on)));
}

function demand(holds: boolean, bar: string): void {
  if (!holds) throw new Error(`the bar is missed: ${bar}`);
}

const speed: Part = {
  about: "puts and gets of 256 clients, with authentication off and on",
  run: (turns, show) =>
    withBoth(turns, async (off, on) => {
      const rows: string[][] = [];
      for (const cluster of [off, on])
        await turns.measure(cluster, { mode: "fill", clients: CLIENTS, keys: KEYS });
      for (const operation of ["put", "get"] as const) {
        const job = { operation, clients: CLIENTS, keys: KEYS };
        const lines = Object.entries({ off, on }).map(([title, cluster]) => ({ title, cluster, job }));
        const table = await turns.compare(`${operation}s, by whether authentication is on`, lines);
        show(table);
        rows.push(...table.rows.map((row) => row.slice(-2)));
      }
      const holds = ([failed, ratio = ""]: string[]): boolean =>
        failed === "0" && Number.parseFloat(ratio) >= 0.95;
      demand(rows.every(holds), "no request fails, and at least 95 % of the rate without logins");
    }),
};

function lastWrites(outages: readonly Outage[]): number[] {
  return outages.map(({ clientGapMicros }) => clientGapMicros).sort((a, b) => a - b);
}

const failover: Part = {
  about: "the leader of 256 clients is killed, with logins and without",
  run: (turns, show) =>
    withBoth(turns, async (off, on) => {
      const trial = {
        clients: CLIENTS,
        timeoutMs: 5_000,
        afterSeconds: AFTER_KILL_SECONDS,
        signal: turns.signal,
      };
      const sides = Object.entries({ off, on }).map(([title, cluster]) => ({
        title,
        cluster,
        outages: [] as Outage[],
      }));
      for (const { cluster } of sides)
        await turns.measure(cluster, {
          clients: CLIENTS,
          connections: CLIENTS,
          seconds: turns.options.warmupSeconds,
        });
      for (let kill = 0; kill < KILLS_PER_ROUND * turns.options.rounds; kill += 1)
        for (const { cluster, outages, title } of kill % 2 === 0 ? sides : sides.toReversed()) {
          const outage = await runTrial(cluster, "kill", trial);
          outages.push(outage);
          turns.progress.say(
            `    kill ${kill + 1}, authentication ${title}: ${millis(outage.clientGapMicros)} ms`,
          );
        }
      const [without = 1, loggedIn = 1] = sides.map(({ outages }) => median(lastWrites(outages)));
      show({
        title: "Until the first and the last of 256 clients write again, as medians",
        head: ["authentication", "first write ms", "last write ms", "kills", "time : first row"],
        rows: sides.map(({ outages, title }) => [
          title,
          millis(median(outages.map(({ gapMicros }) => gapMicros))),
          millis(median(lastWrites(outages))),
          lastWrites(outages)
            .map((gap) => millis(gap))
            .join(" "),
          times(median(lastWrites(outages)) / without),
        ]),
      });
      demand(loggedIn <= 1.2 * without, "at most 1.2 times as long as without logins");
    }),
};

const strangers: Part = {
  about: "the puts of 64 clients, alone and while the leader gets 1,000 wrong passwords a second",
  run: (turns, show) =>
    turns.withCluster(withLogins, async (cluster) => {
      const job: Partial<Job> = { clients: 64, warmupSeconds: 1 };
      const alone: number[] = [];
      const beside: number[] = [];
      const all = { sent: 0, answered: 0, seconds: 0, failed: 0 };
      await turns.measure(cluster, { ...job, seconds: turns.options.warmupSeconds });
      for (let round = 0; round < turns.options.rounds; round += 1) {
        alone.push(latencyOf(await turns.measure(cluster, job), 99));
        const leader = cluster.running.address(await cluster.running.leader());
        const [crowd, startMs] = [new Strangers(leader, USER, WRONG_PER_SECOND), performance.now()];
        const measured = await turns.measure(cluster, job).finally(() => crowd.stop());
        beside.push(latencyOf(measured, 99));
        all.sent += crowd.sent;
        all.answered += crowd.answered;
        all.seconds += (performance.now() - startMs) / 1000;
        for (const count of Object.values(measured.result.errors)) all.failed += count;
      }
      const perSecond = all.sent / all.seconds;
      show({
        title: `Puts beside ${rate(perSecond)} wrong passwords a second; ${all.answered} were answered, ${all.failed} puts failed`,
        head: ["load", "p99 ms", "rounds", "p99 : first row"],
        rows: Object.entries({ alone, beside }).map(([title, rounds]) => [
          title,
          millis(median(rounds)),
          rounds.map((p99) => millis(p99)).join(" "),
          times(median(rounds) / median(alone)),
        ]),
      });
      demand(perSecond >= 0.95 * WRONG_PER_SECOND && all.answered > 0, "the wrong passwords arrive");
      demand(
        all.failed === 0 && median(beside) <= 2 * median(alone),
        "no put fails, and the p99 at most doubles",
      );
    }),
};

await runParts({
  name: "check users",
  count: { about: "no part uses it", usual: KEYS },
  parts: { strangers, failover, speed },
});
