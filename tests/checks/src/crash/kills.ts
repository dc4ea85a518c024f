import type { NodeProcesses } from "@raftkv/kit/cluster";
import { conclude } from "./verdict.js";
import type { Verdict } from "./verdict.js";
import { Writers } from "./writers.js";

const TIMEOUT_MS = 10_000;

export interface KillLeaderOptions {
  /** The loop runs until this many puts are acknowledged. */
  readonly puts: number;
  readonly kills: number;
  /** The pause between puts while a node starts, which leaves processor time for that node. */
  readonly startPauseMs: number;
  readonly log: (line: string) => void;
}

export interface KillAllOptions {
  readonly rounds: number;
  readonly writers: number;
  /** The number of puts that must be acknowledged between two kills. */
  readonly putsBetween: number;
  readonly log: (line: string) => void;
}

/** Repeatedly kills and restarts the leader while one client puts keys in a loop. */
export function killLeader(nodes: NodeProcesses, options: KillLeaderOptions): Promise<Verdict> {
  const { kills, log, puts, startPauseMs } = options;
  return underLoad(nodes, { prefix: "leader/", count: 1 }, async (writers) => {
    for (let kill = 1; kill <= kills; kill += 1) {
      await writers.untilAcknowledged(Math.floor((puts * kill) / (kills + 2)));
      const { name } = await nodes.leader();
      log(`kill ${kill}: ${name} leads and is killed, ${writers.acknowledged.size} puts are acknowledged`);
      await nodes.kill(name);
      // The node stays down until the other two have made progress without it.
      await writers.untilAcknowledged(writers.acknowledged.size + Math.floor(puts / 20));
      writers.pauseMs = startPauseMs;
      nodes.spawn(name);
      await nodes.ready(name);
      writers.pauseMs = 0;
    }
    await writers.untilAcknowledged(puts);
  });
}

/** Repeatedly kills all nodes at once under load, and restarts them. */
export function killAll(nodes: NodeProcesses, options: KillAllOptions): Promise<Verdict> {
  const { log, putsBetween, rounds } = options;
  return underLoad(nodes, { prefix: "all/", count: options.writers }, async (writers) => {
    for (let round = 1; round <= rounds; round += 1) {
      await writers.untilAcknowledged(writers.acknowledged.size + putsBetween);
      log(`round ${round}: all are killed, ${writers.acknowledged.size} puts are acknowledged`);
      await nodes.killAll();
      await nodes.start();
    }
    await writers.untilAcknowledged(writers.acknowledged.size + putsBetween);
  });
}

async function underLoad(
  nodes: NodeProcesses,
  { count, prefix }: { readonly count: number; readonly prefix: string },
  play: (writers: Writers) => Promise<void>,
): Promise<Verdict> {
  const writers = new Writers({ endpoints: nodes.endpoints, prefix, writers: count, timeoutMs: TIMEOUT_MS });
  try {
    await writers.start();
    await play(writers);
  } finally {
    await writers.stop();
  }
  return conclude(nodes, writers);
}
