// V8's collector is tuned here for a process that is only a node.
import { performance } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Periodic } from "./pace/periodic.js";
import { isMemoryTight } from "./settings/memory-limit.js";

/**
 * Makes V8 run a full garbage collection only once the heap has grown by 300%. V8 counts new buffers as heap growth,
 * and a node's heap is small. With the default setting, a follower under load would collect every second and spend a
 * sixth of its CPU time on it. The flag is not set in a small container, which has no room for the extra garbage.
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
const HEAP_BYTES_MAX = 96 * 1024 * 1024;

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
  let collect: (() => void) | null = null;
  let before = performance.eventLoopUtilization();
  return new Periodic(() => {
    const isQuiet = performance.eventLoopUtilization(before).utilization <= UTILIZATION_MAX;
    before = performance.eventLoopUtilization();
    if (isQuiet && getHeapStatistics().used_heap_size <= HEAP_BYTES_MAX) (collect ??= exposeCollector())();
  }, collectMs);
}

function exposeCollector(): () => void {
  // The flag affects only contexts that are created after it was set.
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as () => void;
}
