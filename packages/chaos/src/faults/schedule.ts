import type { Random } from "@raftkv/node/internal/random";
import { sharesGroup } from "./nemesis.js";
import type { Nemesis } from "./nemesis.js";

/** A scheduled fault. The schedule is drawn in advance, so it depends only on the seed. */
export interface PlannedFault<Cluster> {
  readonly nemesis: Nemesis<Cluster>;
  /** The start time, relative to the beginning of the schedule. */
  readonly startMs: number;
  readonly lastsMs: number;
  /** The source of the fault's own choices. Its target may still depend on which node leads at the time. */
  readonly random: Random;
}

const REST_MS = [500, 3_000] as const;
/** The probability that a fault from another group overlaps this one. */
const MIXED = 0.35;

/** Plans faults for `totalMs`. After the opening, the nemeses take turns, and their order is reshuffled for each cycle. */
export function planFaults<Cluster>(
  chosen: readonly Nemesis<Cluster>[],
  totalMs: number,
  random: Random,
  opening: readonly Nemesis<Cluster>[] = [],
): PlannedFault<Cluster>[] {
  const faults: PlannedFault<Cluster>[] = [];
  if (chosen.length === 0) return faults;
  let atMs = random.between(...REST_MS);
  let turn = [...opening];
  for (;;) {
    if (turn.length === 0) turn = random.shuffled(chosen);
    const nemesis = turn.shift() as Nemesis<Cluster>;
    const lastsMs = random.between(...nemesis.lastsMs);
    if (atMs + lastsMs > totalMs) return faults.sort((a, b) => a.startMs - b.startMs);
    faults.push({ nemesis, startMs: atMs, lastsMs, random: random.fork() });
    let endMs = atMs + lastsMs;
    const others = chosen.filter((other) => !sharesGroup(other, nemesis));
    if (nemesis.isRequired !== true && others.length > 0 && random.chance(MIXED)) {
      const other = random.pick(others);
      const startMs = atMs + random.below(lastsMs);
      const otherMs = Math.min(random.between(...other.lastsMs), totalMs - startMs);
      faults.push({ nemesis: other, startMs, lastsMs: otherMs, random: random.fork() });
      endMs = Math.max(endMs, startMs + otherMs);
    }
    atMs = endMs + random.between(...REST_MS);
  }
}

/** Plans one round of `raftkv chaos`, in which each chosen fault strikes once. */
export function planRound<Cluster>(
  chosen: readonly Nemesis<Cluster>[],
  random: Random,
): PlannedFault<Cluster>[] {
  const neededMs = chosen.reduce((sum, { lastsMs }) => sum + REST_MS[1] + lastsMs[1], 0);
  return planFaults(chosen, neededMs, random).slice(0, chosen.length);
}
