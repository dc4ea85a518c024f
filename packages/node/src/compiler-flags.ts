// V8 compiles hot code on other threads, at a cost that only a heavy load repays. So a node begins with cheap settings, and
// switches for good once it has served a heavy load.
import { setFlagsFromString } from "node:v8";
import { Periodic } from "./pace/periodic.js";

/** A node is under heavy load once it serves 4,000 reads and writes a second. Kubernetes makes a few hundred. */
const CHECK_MS = 250;
const HEAVY_PER_CHECK = 1_000;

export interface CompilerFlags {
  readonly light: readonly string[];
  readonly heavy: readonly string[];
}

/** A put runs through about a hundred small functions, so V8 may inline four times as much in all, and callees twice as large. */
const INLINING = ["--max-inlined-bytecode-size-cumulative=4000", "--max-inlined-bytecode-size=1000"];

/** V8 prints an error for a flag that it does not know, so each version gets only flags that it has. */
export function compilerFlags(nodeVersion: string): CompilerFlags {
  const major = Number.parseInt(nodeVersion, 10);
  // Node.js 20 has only the slow optimizing compiler. These flags start it four times as early, and compile loops once.
  if (major === 20)
    return { light: [], heavy: [...INLINING, "--interrupt-budget=16000", "--no-turbo-loop-peeling"] };
  // Node.js 24 also has Maglev, which is cheap enough for code that runs only once for each batch or heartbeat.
  const early = ["--invocation-count-for-maglev=50", "--minimum-invocations-after-ic-update=50"];
  return { light: major === 24 ? early : [], heavy: INLINING };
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
