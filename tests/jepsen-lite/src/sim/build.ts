import * as kit from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";
import * as sim from "@raftkv/kit/sim";
import type { Bundle, Line } from "@raftkv/kit/sim";
import type * as Guest from "./inside/run.js";
import type { Outcome, Overrides } from "./outcome.js";
import { LAG_PATCHES } from "./patches/lags.js";
import { MARK_PATCHES } from "./patches/marks/all.js";
import { THRESHOLD_PATCHES } from "./patches/thresholds.js";

const GUEST = "tests/jepsen-lite/src/sim/inside/run.ts";

export type RunSeed = (seed: number, overrides: Overrides, onLine?: (line: Line) => void) => Promise<Outcome>;

/** Bundles the product with the workloads and faults. A mutant's build has no marks, because they may quote the same text. */
export function build(mutant: Mutant | null): Promise<Bundle> {
  const own = mutant === null ? MARK_PATCHES : [{ ...mutant, file: `packages/${mutant.file}` }];
  return sim.bundle({ guest: GUEST, patches: [...own, ...THRESHOLD_PATCHES, ...LAG_PATCHES] });
}

export function load(bundle: Bundle): RunSeed {
  const product = sim.loadProduct<typeof Guest>(bundle, { "@raftkv/kit": kit, "@raftkv/kit/sim": sim });
  return (seed, overrides, onLine = () => undefined) =>
    product.guest.runSeed(product, seed, overrides, onLine);
}
