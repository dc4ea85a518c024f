// Constants of the product that a short run would never reach. Each seed either keeps the real value or takes a tiny one.
import type { Patch } from "@raftkv/kit/sim";

/** A row holds the path below `packages`, the constant, and the small values to choose from. */
const THRESHOLDS: readonly (readonly [file: string, name: string, ...small: number[]])[] = [
  ["node/src/group/catch-up.ts", "FAR_ENTRIES", 5, 50],
];

/** Turns each constant into a variable that a number in [0, 1) sets. Half of all numbers keep the real value. */
export const THRESHOLD_PATCHES: readonly Patch[] = THRESHOLDS.map(([file, name, ...small]) => ({
  file: `packages/${file}`,
  original: `const ${name} =`,
  replacement: `let ${name} = 0; __simulator.variable("${file} ${name}", (draw) => { ${name} = ${JSON.stringify(small)}[Math.floor(${2 * small.length} * draw)] ?? REAL_${name}; }); const REAL_${name} = ${name} =`,
}));
