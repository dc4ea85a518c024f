import { setFlagsFromString } from "node:v8";

/**
 * V8 runs a full collection once the heap has grown by this percentage. A node's heap is small, but its buffers count
 * too, so by default V8 would collect every second under load, using a sixth of a follower's CPU.
 */
const COLLECTOR_FLAGS = ["--heap-growing-percent=300"];

/** Tunes V8's garbage collector for a process that is only a node. */
export function tuneEngine(): void {
  for (const flag of COLLECTOR_FLAGS) setFlagsFromString(flag);
}
