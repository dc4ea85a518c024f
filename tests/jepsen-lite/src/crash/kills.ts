import type { NodeProcesses } from "@raftkv/kit/cluster";
import { conclude } from "./verdict.js";
import type { Verdict } from "./verdict.js";
import { Writers } from "./writers.js";

const TIMEOUT_MS = 10_000;

export interface KillLeaderOptions {
  /** The loop goes on until so many are acknowledged. */
  readonly puts: number;
  readonly kills: number;
  /** The loop pauses so long between two puts while a node starts, and leaves the processors to it. */
  readonly startPauseMs: number;
  readonly log: (line: string) => void;
}

export interface KillAllOptions {
  readonly rounds: number;
  readonly writers: number;
  /** Puts that must be acknowledged between two kills. */
  readonly putsBetween: number;
  readonly log: (line: string) => void;
}

/** One loop puts keys; meanwhile the leader is killed with SIGKILL and started again, several times. */
export function killLeader(nodes: NodeProcesses, options: KillLeaderOptions): Promise<Verdict> {
  const { kills, log, puts, startPauseMs } = options;
  return underLoad(nodes, { prefix: "leader/", count: 1 }, async (writers) => {
    for (let kill = 1; kill <= kills; kill += 1) {
      await writers.untilAcknowledged(Math.floor((puts * kill) / (kills + 2)));
      const { name } = await nodes.leader();
      log(`kill ${kill}: ${name} leads and is killed, ${writers.acknowledged.size} puts are acknowledged`);
      await nodes.kill(name);
      // It stays away until the other two have shown that they go on without it.
      await writers.untilAcknowledged(writers.acknowledged.size + Math.floor(puts / 20));
      writers.pauseMs = startPauseMs;
      nodes.spawn(name);
      await nodes.ready(name);
      writers.pauseMs = 0;
    }
    await writers.untilAcknowledged(puts);
  });
}

/** All nodes are killed with SIGKILL in the same moment under load, and started again; several times over. */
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
