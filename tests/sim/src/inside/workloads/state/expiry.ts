// The model knows when a key is due in the cluster's own time. These checks tie that time to the simulator's (F9, F11),
// and demand that the leader acts on it.
import { put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { DUE, isDue } from "@raftkv/kit/model";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { shown } from "../../ledger/agrees.js";
import type { Step } from "../../ledger/ledger.js";
import type { History } from "./history.js";
import { PREFIX, TTL_SECONDS_MAX } from "./key-requests.js";

/** After the faults, the leader's background work must be done within this time. */
export const UPKEEP = { limitMs: 15_000, everyMs: 100 };
/** A calm leader is never later than this with an expiry, or with the next entry that records the time. */
const LATE_MS_MAX = 600;
const DRIFT = 0.005;
const ROUNDING_MS = 2;
/** A gap in log time is counted less the tolerance between clocks, and the clocks may differ by as much again. */
const LOST_PER_GAP_MS = 2_000;

/** An answered write, and the time at which it was sent. */
export interface Timed {
  readonly step: Step;
  readonly callMs: number;
}

/** A disk may go on standing still after the faults have ended. */
export async function disksMove({ machines, world }: SimulatedCluster): Promise<void> {
  await until(
    "the disks move",
    () => [...machines.values()].every(({ disk }) => disk.stalledUntilMs <= world.nowMs),
    { everyMs: 100 },
  );
}

/** Waits until every key that must end has ended. One further key must then expire on time. */
export async function checkPromptExpiry(
  { cluster, examiner, ledger }: History,
  client: Client,
): Promise<void> {
  const range = { start: Buffer.from(PREFIX), end: Buffer.from(`${PREFIX}~`) };
  const ended = (): boolean => {
    const left = ledger.last.keys.in(range).filter(({ lease }) => lease !== 0);
    if (left.length > 0) throw new Error(`at ${ledger.last.elapsedMs} ms, ${shown(left)} are left`);
    return true;
  };
  await disksMove(cluster);
  await until("the keys with a lease or a time to live end", ended, UPKEEP);
  const [key, fields] = [`${PREFIX}prompt`, { ttlSeconds: 1 }];
  const step = await examiner.write(put(key, "", fields).op, () => client.put(key, "", fields));
  await until("a new key expires", ended, UPKEEP);
  const mark = step?.changes[0]?.kv?.lease ?? 0;
  if (step === null || !isDue(mark) || ledger.last.term !== step.term) return;
  for (let before = step; before.keys.get(Buffer.from(key)) !== null;) {
    const after = ledger.steps[before.index + 1] as Step;
    const lateMs = after.elapsedMs - Math.min(before.elapsedMs, mark - DUE);
    if (lateMs > LATE_MS_MAX)
      throw new Error(`${key} is due at ${mark - DUE} ms, and entry ${after.index} comes ${lateMs} ms late`);
    before = after;
  }
}

/** From the moment a key gets its time to live, the cluster's time may not run fast, and may lose only a little. */
export function checkAges({ ledger, timed }: History): void {
  for (const { callMs, step } of timed) {
    for (const later of ledger.steps.slice(step.index)) {
      const [countedMs, passedMs] = [later.elapsedMs - step.elapsedMs, later.atMs - callMs];
      if (countedMs > passedMs * (1 + DRIFT) + ROUNDING_MS)
        throw new Error(
          `the cluster counts ${countedMs} ms from entry ${step.index} to ${later.index}, but ${passedMs} ms have passed`,
        );
    }
  }
  for (const [at, { callMs, step }] of timed.entries()) {
    const earlier = timed[at - 1]?.step ?? step;
    const between = ledger.steps.slice(earlier.index, step.index + 1);
    // A gap is ignored if a key got its time to live while no majority agreed on the time.
    if (between.some(({ isGapIgnored }) => isGapIgnored)) continue;
    const gaps = between.filter(({ command }) => command?.kind === "calendar").length;
    const [countedMs, passedMs] = [step.elapsedMs - earlier.elapsedMs, callMs - earlier.atMs];
    if (countedMs < passedMs * (1 - DRIFT) - gaps * LOST_PER_GAP_MS - ROUNDING_MS)
      throw new Error(
        `the cluster counts ${countedMs} ms from entry ${earlier.index} to ${step.index}, but ${passedMs} ms have passed`,
      );
  }
}

/** A key's remaining time must agree with its due time in the model, and with the time that has passed since. */
export function readTimeToLive(
  { cluster, examiner, ledger, requests, timed }: History,
  client: Client,
): Promise<void> {
  const [key, callMs] = [requests.key(), cluster.world.nowMs];
  let answer: Awaited<ReturnType<Client["timeToLive"]>> = null;
  const send = async (): Promise<unknown> => {
    answer = await client.timeToLive(key);
    // This entry shows the model whether the leader has changed before the answer.
    await client.delete(`${PREFIX}missing`);
    return answer;
  };
  return examiner.read({ timeToLive: key }, send, ({ atMs, command, elapsedMs, index, keys, term }) => {
    const lease = keys.get(Buffer.from(key))?.lease;
    if (lease === undefined) return null;
    if (lease === 0) return { remainingMs: null };
    // The workload `keeper` checks that a lease's remaining time is not too short.
    let [least, most] = [0, ledger.model.leases.get(lease)?.ttlMs ?? TTL_SECONDS_MAX * 1000];
    if (isDue(lease)) {
      const { callMs: sinceMs = -Infinity, step } = timed.findLast((one) => one.step.index <= index) ?? {};
      least =
        lease - DUE - (step?.elapsedMs ?? 0) - (cluster.world.nowMs - sinceMs) * (1 + DRIFT) - ROUNDING_MS;
      // Log time stands still until a new leader has caught up (F11).
      const hasRun = command !== null && term === ledger.last.term;
      most = lease - DUE - elapsedMs - (hasRun ? Math.max(0, callMs - atMs) * (1 - DRIFT) : 0) + ROUNDING_MS;
    }
    // The model has no single answer, so it gives the allowed one that is nearest to the cluster's.
    return { remainingMs: Math.max(0, Math.min(most, Math.max(least, answer?.remainingMs ?? 0))) };
  });
}

/** The leader must compact the history that is older than the limit in force, and no other. */
export async function checkCompactions({ compactions, fillsDisks, keepMs, ledger }: History): Promise<void> {
  if (keepMs === 0) return;
  const limitOf = (setMs: number | null | undefined): number => (setMs === 0 ? Infinity : (setMs ?? keepMs));
  const { revision } = ledger.last;
  await until(
    "the leader compacts the history",
    () => ledger.last.floor >= revision || limitOf(ledger.model.settings.historyKeepMs) > 1_000,
    UPKEEP,
  );
  // The leader may not have applied a new limit yet, but it has applied every entry up to its own previous proposal.
  let [limitMs, leastMs] = [keepMs, keepMs];
  /** The least time by which each term's entries were applied later than their stamps say. */
  const leastDelaysMs = new Map<number, number>();
  for (const { atMs, command, elapsedMs, index, result, term } of ledger.steps) {
    const delayMs = atMs - elapsedMs;
    if (command !== null) leastDelaysMs.set(term, Math.min(delayMs, leastDelaysMs.get(term) ?? Infinity));
    if (command?.kind === "historyLimit" && result?.kind === "upkeep") limitMs = limitOf(command.keepMs);
    leastMs = Math.min(leastMs, limitMs);
    if (command?.kind !== "compact" || compactions.has(command.revision)) continue;
    const ageMs =
      elapsedMs - (ledger.steps.find((step) => step.revision >= command.revision)?.elapsedMs ?? Infinity);
    // The stamps stand still while the leader's disk is full, but the history keeps ageing (W12).
    const pausedMs = fillsDisks ? delayMs - (leastDelaysMs.get(term) ?? delayMs) : 0;
    if (ageMs + pausedMs < leastMs && command.revision > 1)
      throw new Error(
        `entry ${index} compacts up to revision ${command.revision}, which is only ${ageMs} ms old`,
      );
    leastMs = limitMs;
  }
}
