// V8's collector is tuned here for a process that is only a node.
import { readFileSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { setTimeout } from "@raftkv/base/timers";
import { Periodic } from "./scheduling/periodic.js";
import { MIB } from "./settings/numeric/numeric-setting.js";
import { isMemoryTight } from "./settings/limits/memory-limit.js";

/**
 * Makes V8 run a full garbage collection only once the heap has grown by 300%. V8 counts new buffers as heap growth,
 * and a node's heap is small. With the default setting, a follower under load would collect every second and spend a
 * sixth of its CPU time on it. The flag is not set in a small container, which has no space for the extra garbage.
 */
const GROWTH_FLAG = "--heap-growing-percent=300";

/**
 * V8 collects the young generation once its buffers reach twice this size, and the whole heap once all buffers have
 * grown by 64 MiB. From Node.js 24 on the default is 32, so large values would cause only the costly kind.
 */
const YOUNG_BUFFERS_FLAG = "--scavenger-max-new-space-capacity-mb=8";
/** Node.js 26 lacks that flag. With this one, buffers count towards the limit that `GROWTH_FLAG` has raised. */
const BUFFERS_AS_HEAP_FLAG = "--external-memory-accounted-in-global-limit";

const COLLECT_MS = 3 * 60_000;
/** A busier node reaches V8's own threshold soon enough. */
const UTILIZATION_MAX = 0.25;
/** A forced collection stops the thread, and for a heap of this size it stays far below an election timeout. */
const HEAP_BYTES_MAX = 96 * MIB;
/** V8 lets this many bytes of dead buffers pile up under any limit, and sending a snapshot makes them in a second. */
const DEAD_BYTES = { ofV8: 64 * MIB, nearLimit: 16 * MIB };
const LOOK_MS = { far: 1_000, near: 50 };

/**
 * Makes full collections rare under load, and regular without it. A quiet node would take hours to reach V8's
 * threshold, and its dead objects would hold memory of LevelDB and OpenSSL meanwhile, which V8 does not count.
 */
export function tuneCollector(memoryBytes: number, collectMs = COLLECT_MS): Periodic {
  if (!isMemoryTight(memoryBytes)) setFlagsFromString(GROWTH_FLAG);
  // V8 prints an error for a flag that it does not know.
  if (process.versions.v8.startsWith("13.")) setFlagsFromString(YOUNG_BUFFERS_FLAG);
  if (process.versions.v8.startsWith("14.6.") && !isMemoryTight(memoryBytes))
    setFlagsFromString(BUFFERS_AS_HEAP_FLAG);
  if (isMemoryTight(0)) collectNear(process.constrainedMemory());
  let before = performance.eventLoopUtilization();
  return new Periodic(() => {
    const isQuiet = performance.eventLoopUtilization(before).utilization <= UTILIZATION_MAX;
    before = performance.eventLoopUtilization();
    if (isQuiet) collect();
  }, collectMs);
}

/** Collects dead buffers early while the cgroup has no space for as many as V8 would keep. */
function collectNear(limitBytes: number, lowestBytes = 0): void {
  const freeBytes = limitBytes - heldBytes();
  const bytes = getHeapStatistics().external_memory;
  const isDue = freeBytes < DEAD_BYTES.ofV8 && bytes - lowestBytes >= DEAD_BYTES.nearLimit;
  if (isDue) collect();
  // V8 frees buffers some time after a collection, so the lowest figure since then stands for the live ones.
  const next = (): void => collectNear(limitBytes, isDue ? bytes : Math.min(lowestBytes, bytes));
  setTimeout(next, freeBytes < 1.5 * DEAD_BYTES.ofV8 ? LOOK_MS.near : LOOK_MS.far).unref();
}

/** Returns the resident memory without mapped files, which the kernel can reclaim. It is 0 if Linux does not tell. */
function heldBytes(): number {
  try {
    return 1024 * Number(/^RssAnon:\s*(\d+)/m.exec(readFileSync("/proc/self/status", "latin1"))?.[1] ?? 0);
  } catch {
    return 0;
  }
}

let gc: (() => void) | undefined;

function collect(): void {
  if (getHeapStatistics().used_heap_size > HEAP_BYTES_MAX) return;
  // The flag affects only contexts that are created after it was set.
  if (gc === undefined) setFlagsFromString("--expose-gc");
  (gc ??= runInNewContext("gc") as () => void)();
}
