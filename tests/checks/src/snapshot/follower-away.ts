import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { metricOf, until } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import type { Stretch } from "@raftkv/kit/harness/put-load";
import { generation, killAt, momentSince } from "./kill-at.js";
import type { Moment } from "./kill-at.js";

export interface FollowerAwayOptions {
  readonly puts: number;
  /** The number of times the follower is killed while it receives or installs a snapshot. */
  readonly kills: number;
  /** The number of log entries retained. It must be below `puts`, or no snapshot is needed. */
  readonly logKeepEntries: number;
  readonly snapshotBytesPerSecond: number;
  /** The maximum puts per second while the follower catches up. The default is half of the peak rate. */
  readonly paceMax?: number;
  /** The duration of each baseline latency measurement, or 0 to skip them. */
  readonly calmSeconds: number;
  readonly log: (line: string) => void;
  readonly env?: NodeJS.ProcessEnv;
}

export interface FollowerAwayVerdict {
  readonly acknowledged: number;
  readonly errors: Readonly<Record<string, number>>;
  readonly missing: readonly string[];
  readonly equal: boolean;
  readonly hashes: Readonly<Record<string, string>>;
  /** The number of snapshots that the follower has installed since its last start. */
  readonly installed: number;
  readonly killedWhile: Readonly<Record<string, number>>;
  /** The latencies with all three nodes up. */
  readonly before: Stretch;
  /** The latencies just before the follower returns. */
  readonly whileAway: Stretch;
  readonly during: Stretch;
}

/** The time allowed for the full-speed backlog to drain before latencies are measured. */
const SETTLE_MS = 2_000;
/** Polling is infrequent because it also loads the nodes. */
const LOOK_EVERY_MS = 250;
/** The load is slower during the kills, because every restart transfers the whole snapshot again. */
const KILLS_PACE_PART = 0.25;
const MOMENTS: readonly Moment[] = ["receiving", "whole", "installed"];

/**
 * Stops a follower until the log is compacted past it, and lets it catch up from a snapshot under load. Then it repeats
 * this while killing the follower at different stages of the snapshot transfer (S10).
 */
export async function followerAway(options: FollowerAwayOptions): Promise<FollowerAwayVerdict> {
  const { calmSeconds, kills, log, logKeepEntries, puts } = options;
  const nodes = await startCluster({
    ...AS_DEPLOYED,
    nodes: 3,
    env: {
      RAFTKV_LOG_KEEP_ENTRIES: String(logKeepEntries),
      RAFTKV_CHECKPOINT_ENTRIES: String(logKeepEntries),
      RAFTKV_SNAPSHOT_BYTES_PER_SECOND: String(options.snapshotBytesPerSecond),
      ...options.env,
    },
  });
  const value = (number: number): string => String(number).padEnd(256, ".");
  const load = new PutLoad([await nodes.connect()], { prefix: "n/", value, mayFail: true });
  try {
    const leader = (await nodes.leader()).name;
    const away = nodes.names.find((name) => name !== leader) ?? "";
    const atOnce = Math.min(2_048, Math.ceil(puts / 8));
    const perSecond = await load.blast(Math.ceil(puts / 10), atOnce);
    const pace = Math.min(perSecond / 2, options.paceMax ?? Infinity);
    const measured = async (): Promise<Stretch> => {
      load.pace(pace);
      if (calmSeconds > 0) await pause(SETTLE_MS);
      load.stretch();
      await pause(calmSeconds * 1000);
      return load.stretch();
    };
    const leaveBehind = async (atLeast: number): Promise<void> => {
      await load.stop();
      const { lastIndex } = await nodes.leader();
      await load.blast(atLeast, atOnce);
      await untilCut(nodes, away, lastIndex, () => load.blast(Math.ceil(logKeepEntries / 4), atOnce));
    };
    const before = await measured();
    await load.stop();
    log(
      `${leader} leads, ${Math.round(perSecond)} puts a second at best; ${away} goes away for ${puts} puts`,
    );
    await nodes.kill(away);
    await leaveBehind(puts);
    const whileAway = await measured();
    nodes.spawn(away);
    await untilBack(nodes, away, logKeepEntries);
    const during = load.stretch();
    await load.stop();
    const p99s = [before, whileAway, during].map(({ p99Ms }) => p99Ms.toFixed(1)).join(", ");
    log(
      `${away} is back, ${load.acknowledged} puts are acknowledged; p99 with all there, while it was away, while it came back: ${p99s} ms`,
    );
    const killedWhile: Record<string, number> = {};
    if (kills > 0) {
      await nodes.kill(away);
      await leaveBehind(logKeepEntries);
      load.pace(pace * KILLS_PACE_PART);
    }
    for (let kill = 0; kill < kills; kill += 1) {
      const moment = MOMENTS[kill % MOMENTS.length] ?? "receiving";
      const was = await killedAt(nodes, away, moment);
      killedWhile[was] = (killedWhile[was] ?? 0) + 1;
      log(
        `kill ${kill + 1}: ${away} is killed when it is ${was}, ${load.acknowledged} puts are acknowledged`,
      );
      // The snapshot is (almost) installed, so keep the follower down until it needs another one.
      if (was !== "receiving") await untilCut(nodes, away, (await nodes.leader()).lastIndex);
    }
    if (kills > 0) {
      nodes.spawn(away);
      await untilBack(nodes, away, logKeepEntries);
      await load.stop();
    }
    const installed = await installs(nodes, away);
    log(`hashing the replicas, then reading all puts at ${away}`);
    const replicas = await nodes.converged(nodes.names);
    const hashes = Object.fromEntries(
      replicas.map(({ hash, hashRevision, name }) => [name, `${hashRevision} ${hash}`]),
    );
    const missing = await load.faultsOn(nodes.endpoint(away));
    return {
      acknowledged: load.acknowledged,
      errors: Object.fromEntries(load.errors),
      missing,
      equal: new Set(Object.values(hashes)).size === 1,
      hashes,
      installed,
      killedWhile,
      before,
      whileAway,
      during,
    };
  } finally {
    await Promise.allSettled([load.stop()]);
    await nodes.close();
  }
}

/** Waits until the follower has installed a snapshot since its last start, and has nearly caught up. */
async function untilBack(nodes: NodeProcesses, away: string, logKeepEntries: number): Promise<void> {
  const leader = (await nodes.leader()).name;
  await until(
    `${away} has installed a snapshot, and has caught up`,
    async () => {
      if ((await installs(nodes, away)) === 0) return null;
      const [back, led] = await Promise.all([nodes.status(away), nodes.status(leader)]);
      return led.appliedIndex - back.appliedIndex < logKeepEntries / 10 ? true : null;
    },
    { limitMs: 900_000, everyMs: LOOK_EVERY_MS },
  );
}

/** Starts the follower and kills it at `moment`. Returns the stage that it had actually reached. */
async function killedAt(nodes: NodeProcesses, name: string, moment: Moment): Promise<Moment> {
  const endpoint = nodes.endpoint(name);
  const directory = join(nodes.dataDir(name), "groups", "1");
  const before = generation(directory);
  const pid = nodes.spawn(name);
  if (moment !== "receiving") {
    const was = await killAt(moment, pid, directory);
    await nodes.ended(name);
    return was;
  }
  await until(
    `${name} takes in a snapshot`,
    async () => ((await metricOf(endpoint, "raftkv_snapshot_received_bytes_total")) > 0 ? true : null),
    { limitMs: 120_000, everyMs: 20 },
  );
  await nodes.kill(name);
  // On a busy machine the kill may arrive at a later stage.
  return momentSince(before, directory);
}

/** Waits until the other nodes have compacted `lastIndex`, so that the absent node needs a snapshot. */
async function untilCut(
  nodes: NodeProcesses,
  away: string,
  lastIndex: number,
  putMore?: () => Promise<unknown>,
): Promise<void> {
  const others = nodes.names.filter((name) => name !== away);
  await until(
    `the logs begin behind ${lastIndex}`,
    async () => {
      const firsts = others.map((name) => metricOf(nodes.endpoint(name), "raftkv_raft_first_index"));
      if (Math.min(...(await Promise.all(firsts))) > lastIndex + 1) return true;
      await putMore?.();
      return null;
    },
    { limitMs: 300_000, everyMs: LOOK_EVERY_MS },
  );
}

function installs(nodes: NodeProcesses, name: string): Promise<number> {
  return metricOf(nodes.endpoint(name), "raftkv_snapshots_received_total");
}
