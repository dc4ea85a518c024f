import { setFlagsFromString } from "node:v8";
import { isMemoryTight } from "./settings/memory-limit.js";

/**
 * V8 runs a full collection once the heap has grown by this percentage. A node's heap is small, but its buffers count
 * too, so by default V8 would collect every second under load, using a sixth of a follower's CPU. In a small container
 * the node keeps V8's default, because the uncollected buffers would not fit.
 */
const COLLECTOR_FLAGS = ["--heap-growing-percent=300"];

/** Tunes V8's garbage collector for a process that is only a node. */
export function tuneEngine(): void {
  if (isMemoryTight()) return;
  for (const flag of COLLECTOR_FLAGS) setFlagsFromString(flag);
}
