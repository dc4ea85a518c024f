import { setFlagsFromString } from "node:v8";
import { isMemoryTight } from "./settings/memory-limit.js";

/**
 * Makes V8 run a full collection only once the heap has grown by 300%. A node's heap is small, and V8 counts new
 * buffers as growth. By default V8 would therefore collect every second under load, using a sixth of a follower's CPU.
 * The flag is not set in a small container, where the uncollected buffers would not fit.
 */
const COLLECTOR_FLAGS = ["--heap-growing-percent=300"];

/** Tunes V8's garbage collector for a process that is only a node. */
export function tuneEngine(): void {
  if (isMemoryTight()) return;
  for (const flag of COLLECTOR_FLAGS) setFlagsFromString(flag);
}
