import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as kit from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";
import * as model from "@raftkv/kit/model";
import * as sim from "@raftkv/kit/sim";
import type { Bundle, Line, Patch, Product } from "@raftkv/kit/sim";
import type * as Guest from "./inside/run.js";
import type { Outcome, Overrides } from "./outcome.js";
import { LAG_PATCHES } from "./patches/lags.js";
import { MARK_PATCHES } from "./patches/marks/all.js";
import { PROBE_PATCHES } from "./patches/probes.js";
import { THRESHOLD_PATCHES } from "./patches/thresholds.js";

const GUEST = "tests/sim/src/inside/run.ts";

export type RunSeed = (seed: number, overrides: Overrides, onLine?: (line: Line) => void) => Promise<Outcome>;

export function patchesOf(mutant: Mutant | null): Patch[] {
  const own = mutant === null ? MARK_PATCHES : withBug({ ...mutant, file: `packages/${mutant.file}` });
  return [
    ...own,
    ...PROBE_PATCHES,
    ...THRESHOLD_PATCHES,
    ...LAG_PATCHES,
    ...sim.POSITION_PATCHES,
    ...sim.RUN_PATCHES,
  ];
}

/** Bundles the product with the workloads and faults. */
export function build(
  mutant: Mutant | null,
  first: readonly Patch[] = [],
  released?: string,
  unsharing?: string,
): Promise<Bundle> {
  return sim.bundle({ guest: GUEST, released, unsharing, patches: [...first, ...patchesOf(mutant)] });
}

/** Ambushes need the marks, so a mutant's build lacks only the marks that would change the text that the bug quotes. */
function withBug(bug: Patch): Patch[] {
  const code = readFileSync(join(sim.ROOT, bug.file), "utf8");
  const marked = ({ original, replacement }: Patch): string => code.replace(original, () => replacement);
  const fits = (mark: Patch): boolean => mark.file !== bug.file || sim.misfitOf(bug, marked(mark)) === null;
  return [...MARK_PATCHES.filter(fits), bug];
}

export function loadWithGuest(bundle: Bundle, shared: Record<string, object> = {}): Product<typeof Guest> {
  return sim.loadProduct<typeof Guest>(bundle, {
    ...shared,
    "@raftkv/kit": kit,
    "@raftkv/kit/model": model,
    "@raftkv/kit/sim": sim,
  });
}

export function load(bundle: Bundle): RunSeed {
  const product = loadWithGuest(bundle);
  return (seed, overrides, onLine = () => undefined) =>
    product.guest.runSeed(product, seed, overrides, onLine);
}
