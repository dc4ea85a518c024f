// The simulator has too little data for an entry to take long, so the fault "lag" adds the time at two places where the
// product already yields to the event loop.
import type { Patch } from "@raftkv/kit/sim";

const WAIT = "await new Promise((resolve) => setTimeout(resolve, lagMs));";
const READ = "const frames = await this.#read();";
const SLICE = "if (performance.now() - beganMs < WRITING_TURN_MS) continue;";

export const LAG_PATCHES: readonly Patch[] = [
  // The entries are slow to come from the log.
  {
    file: "packages/node/src/group/replica/applier.ts",
    original: READ,
    replacement: `const lagMs = __simulator.lagMs(); if (lagMs > 0) ${WAIT} ${READ}`,
  },
  // An entry stops in the middle of its changes.
  {
    file: "packages/store/src/store.ts",
    original: SLICE,
    replacement: `const lagMs = __simulator.lagMs(); if (lagMs > 0) { ${WAIT} beganMs = -Infinity; } ${SLICE}`,
  },
];
