// Constants of the product that a short run would never reach. Each seed either keeps the real value or takes a tiny one.
import type { Patch } from "@raftkv/kit/sim";

/** A row holds the path below `packages`, the constant, and the small values to choose from. */
const THRESHOLDS: readonly (readonly [file: string, name: string, ...small: number[]])[] = [
  ["node/src/group/catch-up.ts", "FAR_ENTRIES", 0, 2, 20],
  ["node/src/group/catch-up.ts", "UNAPPLIED_MAX", 0, 8],
  ["node/src/group/catch-up.ts", "TURN_BYTES", 1, 1_024],
  ["node/src/group/catch-up.ts", "HELD_BYTES_MAX", 512, 4_096],
  ["node/src/group/catch-up.ts", "PROGRESS_MS", 50],
  ["node/src/group/readers.ts", "READERS_MS", 0, 50],
  ["node/src/group/replica/applier.ts", "APPLY_BYTES_MAX", 1, 512],
  ["node/src/group/replica/applier.ts", "ANSWER_BYTES_MAX", 1, 512],
  ["node/src/group/replica/applier.ts", "LAZY_BATCH_ENTRIES", 2, 8],
  ["node/src/group/unapplied-entries.ts", "DECODE_BYTES_MAX", 1, 256],
  ["node/src/service/forward/forwarder.ts", "SESSION_TTL_MS", 1_000, 1_000, 3_000],
  ["node/src/service/forward/forwarder.ts", "FRAME_BYTES", 1, 100],
  ["node/src/service/forward/forward-connection.ts", "FRAME_BYTES", 1, 100],
  ["etcd/src/kv/range-scan.ts", "PAGE_KEYS", 1, 3],
  ["etcd/src/watch/watch-stream.ts", "SPLIT_EVENTS_MAX", 1, 4],
  ["etcd/src/watch/watch-stream.ts", "HISTORY_EVENTS", 1, 8],
];

/** Turns each constant into a variable that a number in [0, 1) sets. Half of all numbers keep the real value. */
export const THRESHOLD_PATCHES: readonly Patch[] = THRESHOLDS.map(([file, name, ...small]) => ({
  file: `packages/${file}`,
  original: `const ${name} =`,
  replacement: `let ${name} = 0; __simulator.variable("${file} ${name}", (draw) => { ${name} = ${JSON.stringify(small)}[Math.floor(${2 * small.length} * draw)] ?? REAL_${name}; }); const REAL_${name} = ${name} =`,
}));
