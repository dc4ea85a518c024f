import { setFlagsFromString } from "node:v8";
import { isMemoryTight } from "./settings/memory-limit.js";

/**
 * Makes V8 run a full garbage collection only once the heap has grown by 300%. V8 counts new buffers as heap growth,
 * and a node's heap is small. With the default setting, a follower under load would collect every second and spend a
 * sixth of its CPU time on it. The flag is not set in a small container, which has no room for the extra garbage.
 */
const COLLECTOR_FLAGS = ["--heap-growing-percent=300"];

/** Tunes V8's garbage collector for a process that is only a node. */
export function tuneEngine(): void {
  if (isMemoryTight()) return;
  for (const flag of COLLECTOR_FLAGS) setFlagsFromString(flag);
}
