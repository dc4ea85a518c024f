// Restores random moments from the backup, and compares them with the model. Meanwhile the ledger judges every entry
// that a replay applies, and the leases, sessions and streams of every snapshot that it opens.
import { CLOCK_TOLERANCE_MS } from "@raftkv/fsm";
import type { Random } from "@raftkv/kit";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { Store } from "@raftkv/store";
import { agrees, shown } from "../ledger/agrees.js";
import type { Ledger } from "../ledger/ledger.js";
import { sureTimeOf, timeOf } from "../ledger/stamps.js";
import type { Stamped } from "../ledger/stamps.js";

const RESTORES = 2;
const ALL_KEYS = { start: new Uint8Array(), end: null };

export async function checkRestores(
  cluster: SimulatedCluster,
  ledger: Ledger,
  random: Random,
): Promise<void> {
  const { backup, driver } = cluster;
  const { periods } = await backup.latest();
  const look = (store: Store): Promise<number> => revisionOf(store, ledger);
  for (let count = 0; count < RESTORES; count += 1) {
    const { from, to } = random.pick(periods);
    const revision = random.between(from.revision, to.revision);
    const reached = await backup.restore(revision, look);
    if (reached !== revision) throw new Error(`a restore to revision ${revision} reaches ${reached}`);

    const times = [...ledger.stamps.byRevision.values()]
      .filter(({ step }) => step.index > from.index && step.index <= to.index)
      .flatMap((stamped) => timeOf(stamped) ?? []);
    const timeMs = random.pick([from.timeMs, ...times]) + random.pick([-1, 0, 0, 30]);
    if (timeMs < from.timeMs || timeMs >= to.timeMs) continue;
    const sinceMs = timeMs - driver.machine.wallMs(0);
    checkMoment(ledger, await backup.restore(new Date(timeMs), look), {
      timeMs,
      sinceMs,
      endIndex: to === periods.at(-1)?.to ? Infinity : to.index,
    });
  }
}

/** @throws {Error} the store's keys are not those of the model at its revision. */
async function revisionOf(store: Store, { steps }: Ledger): Promise<number> {
  const { revision } = store;
  const expected = steps.find((step) => step.revision === revision)?.keys.all() ?? null;
  const { entries } = await store.range({ range: ALL_KEYS });
  if (agrees(expected, entries)) return revision;
  throw new Error(
    `a restore has wrong keys at revision ${revision}:\n${shown(entries)} instead of\n${shown(expected)}`,
  );
}

/**
 * A write under an agreed time counts exactly by its stamp. A write while the calendar had lapsed has only the
 * members' own clocks to go by, until the next agreed time (B8).
 * @param sinceMs is `timeMs` on the world's clock.
 */
function checkMoment(
  { stamps }: Ledger,
  revision: number,
  { endIndex, sinceMs, timeMs }: Readonly<Record<"timeMs" | "sinceMs" | "endIndex", number>>,
): void {
  const all = [...stamps.byRevision.values()];
  const may = (one: Stamped | undefined, beLater: boolean): boolean => {
    if (one === undefined || one.author === null) return true;
    const stampMs = timeOf(one);
    if (stampMs !== null && stampMs > timeMs === beLater) return true;
    // A write in a gap may have had its stamp by the wanted time, but nobody had applied it then.
    if (beLater && one.step.index > endIndex && one.step.atMs > sinceMs) return true;
    if (sureTimeOf(one, one.step) !== null) return false;
    return beLater
      ? (one.agreement?.step.atMs ?? Infinity) > sinceMs - CLOCK_TOLERANCE_MS
      : one.step.atMs <= sinceMs + CLOCK_TOLERANCE_MS;
  };
  const last = all.findLast(({ step }) => step.revision <= revision);
  const next = all.find(({ step }) => step.revision > revision);
  if (may(last, false) && may(next, true)) return;
  const [before, after] = [last, next].map((one) => one && `${timeOf(one)} at index ${one.step.index}`);
  throw new Error(
    `a restore to time ${timeMs} reaches revision ${revision}, between ${before} and ${after} (B8)`,
  );
}
