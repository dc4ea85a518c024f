import { FAULTS, planFaults } from "@raftkv/chaos";
import type { Nemesis, PlannedFault } from "@raftkv/chaos";
import type { Random } from "@raftkv/kit";
import { NEMESES } from "../nemeses/all.js";
import type { Testbed } from "../testbed/testbed.js";

/** In a shorter schedule, the opening would leave no time for other faults. */
const OPENING_FROM_MS = 45_000;
/** The project's README promises these four faults, so they do not depend on the seed. Both kills count as `kill`. */
export const OPENING: readonly Nemesis[] = FAULTS.map((fault) => ({
  ...fault,
  name: fault.name.replace(/-.*/, ""),
}));

export function planRun(names: readonly string[], totalMs: number, random: Random): PlannedFault<Testbed>[] {
  const chosen = NEMESES.filter(({ name }) => names.includes(name));
  const opens = totalMs >= OPENING_FROM_MS && OPENING.every(({ name }) => names.includes(name));
  return planFaults(chosen, totalMs, random, opens ? OPENING : []);
}
