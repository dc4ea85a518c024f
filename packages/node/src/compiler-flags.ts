// These flags make V8 optimize earlier. bench/README.md has what each of them gains.
import { setFlagsFromString } from "node:v8";
import { Periodic } from "./scheduling/periodic.js";

/** Heavy load means 1,000 requests in 250 ms. For comparison, Kubernetes typically sends a few hundred per second. */
const CHECK_MS = 250;
const HEAVY_PER_CHECK = 1_000;

export interface CompilerFlags {
  readonly light: readonly string[];
  readonly heavy: readonly string[];
}

/** V8 prints an error for an unknown flag, so each Node.js version gets only the flags that it supports. */
export function compilerFlags(nodeVersion: string): CompilerFlags {
  const major = Number.parseInt(nodeVersion, 10);
  // Node.js 20 has only the slow optimizing compiler, which pays off only under a heavy load.
  if (major === 20) return { light: [], heavy: ["--interrupt-budget=16000"] };
  // Node.js 24 and 26 also have the Maglev compiler, which is cheap enough to use early, even under light load.
  const early = ["--invocation-count-for-maglev=50", "--minimum-invocations-after-ic-update=50"];
  // Maglev's thread frees finished jobs only once it has no new ones. When a load begins, they would pile up to 80 MiB,
  // which the allocator never returns.
  const freeAtOnce = "--no-maglev-destroy-on-background";
  return { light: major === 24 || major === 26 ? [...early, freeAtOnce] : [], heavy: [] };
}

/** Applies the light flags now, and the heavy ones when `requestsServed` grows quickly. */
export function tuneCompiler(requestsServed: () => number): void {
  const { heavy, light } = compilerFlags(process.versions.node);
  for (const flag of light) setFlagsFromString(flag);
  let before = requestsServed();
  const check = new Periodic(() => {
    const served = requestsServed();
    if (served - before >= HEAVY_PER_CHECK) {
      for (const flag of heavy) setFlagsFromString(flag);
      check.stop();
    }
    before = served;
  }, CHECK_MS);
}
