import { rm } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { httpGet, log, metricOf, until } from "@raftkv/kit";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import type { PutLoad, Stretch } from "@raftkv/kit/harness/put-load";

export const PATIENCE = { limitMs: 3_600_000, everyMs: 250 };
const USUAL_MS = 20_000;
const SLOWER_MAX = 3;
/** The puts that have waited for a leader are answered within this time of its election. */
const BACKLOG_MS = 2_000;

export interface Replacement {
  readonly nodes: NodeProcesses;
  readonly client: Client;
  readonly load: PutLoad;
  readonly start: (name: string) => void;
  readonly dataBytes: number;
  readonly putsPerSecond: number;
}

/** A node that the kernel has killed must end the wait, which would otherwise last an hour. */
async function whileAllRun(nodes: NodeProcesses, what: string, look: () => Promise<boolean>): Promise<void> {
  const firstEnded = (): string | undefined => nodes.names.find((name) => nodes.hasEnded(name));
  await until(what, async () => firstEnded() !== undefined || look(), PATIENCE);
  const name = firstEnded();
  if (name !== undefined) throw new Error(`${name} has ended: ${JSON.stringify(await nodes.ended(name))}`);
}

export function passes(nodes: NodeProcesses, name: string, probe: string): Promise<void> {
  return whileAllRun(
    nodes,
    `${name} passes ${probe}`,
    async () => (await httpGet(nodes.endpoint(name), probe)).ok,
  );
}

/**
 * Wipes a follower under writes. During its transfer the leadership moves, and the new leader is killed. The sender is
 * then the only voter, so no write can succeed until the killed node is back. That time is reported on its own.
 */
export async function replace(
  replacement: Replacement,
): Promise<{ name: string; faults: string[]; forcedTerms: number }> {
  const { client, dataBytes, load, nodes, putsPerSecond, start } = replacement;
  const sender = (await nodes.leader()).name;
  const [name = "", other = ""] = nodes.names.filter((one) => one !== sender);
  const received = (): Promise<number> =>
    metricOf(nodes.endpoint(name), "raftkv_snapshot_received_bytes_total");
  load.pace(putsPerSecond);
  await pause(BACKLOG_MS);
  load.stretch();
  await pause(USUAL_MS);
  const usual = told("usually", load.stretch());

  await nodes.kill(name);
  await rm(nodes.dataDir(name), { recursive: true });
  // A disk that is lost does not keep the others busy, as this deletion does.
  await pause(BACKLOG_MS);
  load.stretch();
  start(name);
  await whileAllRun(nodes, "a quarter has arrived", async () => (await received()) > dataBytes / 4);
  const before = told("before the leader is killed", load.stretch());
  const { term } = await nodes.status(sender);
  await client.members.transferLeadership({ to: other });
  await nodes.kill(other);
  start(other);
  await passes(nodes, other, "/ready");
  await pause(BACKLOG_MS);
  const forcedTerms = (await nodes.status(sender)).term - term;
  told("without a majority", load.stretch());
  await passes(nodes, name, "/voting");
  const after = told("until the new member votes", load.stretch());
  await load.stop();

  const faults = [...load.errors].map(([code, count]) => `${count} puts failed with ${code}`);
  const sentByOther = await metricOf(nodes.endpoint(other), "raftkv_snapshot_sent_bytes_total");
  const bytes = await received();
  log(`  ${Math.round(bytes / 2 ** 20)} MiB have arrived, and the killed node has sent ${sentByOther} bytes`);
  if (sentByOther > 0) faults.push("the transfer began anew after the election");
  const slower = Math.max(before.p99Ms, after.p99Ms) / usual.p99Ms;
  log(`  the p99 was ${slower.toFixed(1)} times the usual one, and ${SLOWER_MAX} are allowed`);
  if (slower > SLOWER_MAX) faults.push("the writes were too slow during the replacement");
  return { name, faults, forcedTerms };
}

function told(when: string, stretch: Stretch): Stretch {
  const { p50Ms, p99Ms, puts, seconds } = stretch;
  log(
    `  ${when}: ${puts} puts in ${seconds.toFixed(1)} s, p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms`,
  );
  return stretch;
}
