// Sizes the node's caches as shares of its memory limit, which comes from `--memory-bytes` or from the container.
import { MIB } from "../numeric/numeric-setting.js";
import { NUMERIC_SETTINGS } from "../numeric/table.js";
import type { NumericName } from "../numeric/table.js";

/** The largest fraction of the memory limit that each cache takes by default. */
const SHARES: Partial<Record<NumericName, number>> = {
  storeHeaderBytes: 1 / 8,
  storeCacheBytes: 1 / 16,
  walMemtableBytes: 1 / 64,
};
/** In a container of at least this size, the caches keep their usual defaults unless `--memory-bytes` is given. */
const USUAL_FROM_BYTES = 2048 * MIB;
const MEMTABLE_SHARE = 1 / 16;
const ANSWERS_SHARE = 1 / 16;
const BLOCK_CACHE_SHARE = 1 / 64;
/**
 * LevelDB memory-maps its files, which is fast only while they stay in the kernel's cache. That cache counts against a
 * container's limit. Once the history exceeds this share of the limit, the store reads single changes without mapping.
 */
const MAPPED_SHARE = 1 / 4;
/** At this limit, `MAPPED_SHARE` reaches the 128 MiB that LevelDB maps at most anyway. */
const MAPPED_UNTIL_BYTES = 512 * MIB;
/** At or above this memory limit, the store's memtable and block cache get their default sizes, not these shares. */
const AMPLE_BYTES = 1024 * MIB;
/** Memory counts as tight below this limit, since uncollected garbage would then take up a large part of it. */
const TIGHT_BYTES = 512 * MIB;
/** When memory is tight, Node.js itself uses much of it, so no cache gets more than this share. */
const TIGHT_SHARE_MAX = 1 / 16;

/**
 * Returns the lower of `--memory-bytes`, where 0 means none, and the limit of this process's cgroup (v1 or v2). Without
 * a limit, Node.js reports either 0 or a huge number (2^64 or nearly 2^63), which has the same effect as Infinity.
 */
function limitOf(memoryBytes: number): number {
  return Math.min(...[memoryBytes, process.constrainedMemory()].filter((bytes) => bytes > 0));
}

/** Returns true if the memory limit is so small that saving memory matters more than saving CPU time. */
export function isMemoryTight(memoryBytes: number): boolean {
  return limitOf(memoryBytes) < TIGHT_BYTES;
}

/** Returns the memory in which large answers may be put together. */
export function answerMemoryBytes(memoryBytes: number): number {
  return ANSWERS_SHARE * limitOf(memoryBytes);
}

/** Returns a setting's default, which for a cache is lower under a small memory limit. */
export function defaultOf(name: NumericName, memoryBytes: number): number {
  const share = SHARES[name];
  const usual = NUMERIC_SETTINGS[name].default;
  const limit = limitOf(memoryBytes);
  if (share === undefined || (memoryBytes === 0 && limit >= USUAL_FROM_BYTES)) return usual;
  const bytes = (isMemoryTight(memoryBytes) ? Math.min(share, TIGHT_SHARE_MAX) : share) * limit;
  return Math.min(usual, Math.floor(bytes));
}

/** Returns the store's sizes that the memory limit reduces. A size that is left out keeps the store's default. */
export function storeBufferSizes(memoryBytes = 0): {
  readonly memtableBytesMax?: number;
  readonly blockCacheBytes?: number;
  readonly mappedBytesMax?: number;
} {
  const bytes = limitOf(memoryBytes);
  const mapped = bytes < MAPPED_UNTIL_BYTES ? { mappedBytesMax: Math.floor(MAPPED_SHARE * bytes) } : {};
  if (bytes >= AMPLE_BYTES) return mapped;
  return {
    ...mapped,
    memtableBytesMax: Math.floor(MEMTABLE_SHARE * bytes),
    blockCacheBytes: Math.floor(BLOCK_CACHE_SHARE * bytes),
  };
}
