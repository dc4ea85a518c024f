import { MIB } from "./knobs/knob.js";
import { KNOBS } from "./knobs/knobs.js";
import type { KnobName } from "./knobs/knobs.js";

/** The largest fraction of the process's memory limit that each cache takes by default. */
const SHARES: Partial<Record<KnobName, number>> = {
  storeHeaderBytes: 1 / 8,
  storeCacheBytes: 1 / 16,
  walMemtableBytes: 1 / 64,
};
/** At or above this memory limit, the caches get their usual default sizes and `SHARES` does not apply. */
const USUAL_FROM_BYTES = 2048 * MIB;
const MEMTABLE_SHARE = 1 / 16;
const BLOCK_CACHE_SHARE = 1 / 64;
/** At or above this memory limit, the store's memtable and block cache get their default sizes, not these shares. */
const ROOMY_BYTES = 1024 * MIB;
/** Memory counts as tight below this limit, since uncollected garbage would then take up a large part of it. */
const TIGHT_BYTES = 512 * MIB;
/** When memory is tight, Node.js itself uses much of it, so no cache gets more than this share. */
const TIGHT_SHARE_MAX = 1 / 16;

/**
 * Returns the memory limit of this process's cgroup (v1 or v2). If there is no limit, Node.js reports either 0, which
 * is mapped to Infinity, or a huge number (2^64 or nearly 2^63), which has the same effect as Infinity.
 */
function limitBytes(): number {
  const bytes = process.constrainedMemory();
  return bytes > 0 ? bytes : Infinity;
}

/** Returns true if the memory limit is so small that saving memory matters more than saving CPU time. */
export function isMemoryTight(): boolean {
  return limitBytes() < TIGHT_BYTES;
}

/** Returns a knob's default, which for a cache is lower under a small memory limit. */
export function defaultOf(name: KnobName): number {
  const share = SHARES[name];
  const usual = KNOBS[name].default;
  if (share === undefined || limitBytes() >= USUAL_FROM_BYTES) return usual;
  return Math.min(
    usual,
    Math.floor((isMemoryTight() ? Math.min(share, TIGHT_SHARE_MAX) : share) * limitBytes()),
  );
}

/** Returns reduced sizes for the store's memtable and block cache, or no sizes if there is memory for the defaults. */
export function storeBufferSizes(): {
  readonly memtableBytesMax?: number;
  readonly blockCacheBytes?: number;
} {
  const bytes = limitBytes();
  if (bytes >= ROOMY_BYTES) return {};
  return {
    memtableBytesMax: Math.floor(MEMTABLE_SHARE * bytes),
    blockCacheBytes: Math.floor(BLOCK_CACHE_SHARE * bytes),
  };
}
