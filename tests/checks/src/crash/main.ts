import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { killAll, killLeader } from "./kills.js";
import { isKept } from "./verdict.js";
import type { Verdict } from "./verdict.js";

const OPTIONS = {
  puts: option.integer("puts of the loop", 5_000),
  kills: option.integer("times the leader is killed", 3),
  rounds: option.integer("times all nodes are killed", 5),
  stallMs: option.integer("the longest stall that the loop may see", 3_000),
};
type Settings = Values<typeof OPTIONS>;

function report(verdict: Verdict): boolean {
  const { acknowledged, operations, missing, longestStallMs, equal, anomaly } = verdict;
  log(
    `  ${acknowledged} puts acknowledged, ${operations} operations, errors ${JSON.stringify(verdict.errors)}`,
  );
  log(
    `  ${missing.length} acknowledged puts missing${missing.length > 0 ? `: ${missing.slice(0, 10).join(", ")}` : ""}`,
  );
  log(`  replicas ${equal ? "equal" : "DIFFER"}: ${JSON.stringify(verdict.hashes)}`);
  log(`  history ${anomaly === null ? "linearizable" : `NOT LINEARIZABLE\n${anomaly}`}`);
  log(`  longest stall ${longestStallMs} ms`);
  return isKept(verdict);
}

/** Keeps the cluster's directories if the check fails. */
async function onNewCluster(play: (nodes: NodeProcesses) => Promise<Verdict>): Promise<Verdict> {
  const nodes = await startCluster({ ...AS_DEPLOYED, nodes: 3 });
  let keep = true;
  try {
    const verdict = await play(nodes);
    keep = !isKept(verdict);
    return verdict;
  } finally {
    if (keep) process.stderr.write(`kept for a closer look: ${nodes.dir}\n`);
    await nodes.close({ keep });
  }
}

async function check({ puts, kills, rounds, stallMs }: Settings): Promise<boolean> {
  log(`The leader is killed ${kills} times while a loop puts ${puts} keys.`);
  const first = await onNewCluster((nodes) => killLeader(nodes, { puts, kills, startPauseMs: 0, log }));
  const firstKept = report(first) && first.longestStallMs <= stallMs;
  log(`All nodes are killed at once, ${rounds} times, under 16 writers.`);
  const second = await onNewCluster((nodes) =>
    killAll(nodes, { rounds, writers: 16, putsBetween: 1_000, log }),
  );
  const kept = report(second) && firstKept;
  log(kept ? "kept" : "BROKEN");
  return kept;
}

process.exitCode = await runProgram({
  name: "check crash",
  about: `Kills the leader during a loop of puts, then kills all nodes at once under 16 writers. Fails if an
acknowledged put is missing, the replicas differ, the history is not linearizable, or the loop stalls too long.`,
  options: OPTIONS,
  run: check,
});
