import type { Random } from "@raftkv/kit";
import { NEMESES } from "../nemeses/all.js";
import { sharesGroup, shuffled } from "../nemeses/nemesis.js";
import type { Nemesis } from "../nemeses/nemesis.js";
import { OPENING } from "../nemeses/opening.js";

/** A scheduled fault. The schedule is drawn in advance, so it depends only on the seed. */
export interface PlannedFault {
  readonly nemesis: Nemesis;
  /** The start time, relative to the beginning of the schedule. */
  readonly startMs: number;
  readonly lastsMs: number;
  /** The source of the fault's own choices. Its target may still depend on which node leads at the time. */
  readonly random: Random;
}

const REST_MS = [500, 3_000] as const;
/** The probability that a fault from another group overlaps this one. */
const MIXED = 0.35;
/** In a shorter schedule, the opening would leave no time for other faults. */
const OPENING_FROM_MS = 45_000;

/** Plans faults for `totalMs`. After the opening, the nemeses take turns, and their order is reshuffled for each cycle. */
export function planFaults(names: readonly string[], totalMs: number, random: Random): PlannedFault[] {
  const chosen = NEMESES.filter(({ name }) => names.includes(name));
  const faults: PlannedFault[] = [];
  if (chosen.length === 0) return faults;
  let atMs = random.between(...REST_MS);
  const opens = totalMs >= OPENING_FROM_MS && OPENING.every(({ name }) => names.includes(name));
  let turn = opens ? [...OPENING] : [];
  for (;;) {
    if (turn.length === 0) turn = shuffled(chosen, random);
    const nemesis = turn.shift() as Nemesis;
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
