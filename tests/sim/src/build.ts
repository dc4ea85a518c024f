import * as kit from "@raftkv/kit";
import * as model from "@raftkv/kit/model";
import * as sim from "@raftkv/kit/sim";
import type { Bundle, BundleOptions, Line, Product } from "@raftkv/kit/sim";
import type * as Guest from "./inside/run.js";
import type { Outcome, Overrides } from "./outcome.js";

const GUEST = "tests/sim/src/inside/run.ts";

export type RunSeed = (seed: number, overrides: Overrides, onLine?: (line: Line) => void) => Promise<Outcome>;

/** Bundles the product with the workloads and faults. */
export function build(options: Omit<BundleOptions, "guest"> = {}): Promise<Bundle> {
  return sim.bundle({ ...options, guest: GUEST });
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
