import { StoreClosedError } from "@raftkv/store";
import type { Store, StoreSizes } from "@raftkv/store";
import type { Registry } from "prom-client";
import type { HistoryMonitor } from "../group/upkeep/history-monitor.js";
import { gauge } from "./read-metric.js";

/** These gauges are all 0 on a witness, which has no store. */
export function registerStoreMetrics(registry: Registry, store: () => Store | null): void {
  const revisions = (name: string, help: string, read: (store: Store) => number): void => {
    gauge(registry, name, help, () => {
      const now = store();
      return now === null ? 0 : read(now);
    });
  };
  revisions("raftkv_store_revision", "Latest revision", ({ revision }) => revision);
  revisions(
    "raftkv_store_compaction_floor",
    "Oldest revision that can be read",
    (now) => now.compactionFloor,
  );
  revisions(
    "raftkv_store_collected_revision",
    "History is removed up to this revision",
    (now) => now.collected,
  );
  // The gauges of one scrape share a single query, so the sizes are consistent with each other.
  let asked: Promise<StoreSizes | null> | null = null;
  const sizes = (name: string, help: string, read: (sizes: StoreSizes) => number): void => {
    gauge(registry, name, help, async () => {
      asked ??= sizesOf(store()).finally(() => {
        asked = null;
      });
      const found = await asked;
      return found === null ? 0 : read(found);
    });
  };
  sizes("raftkv_store_keys", "Keys at the latest revision", ({ keys }) => keys);
  sizes(
    "raftkv_store_latest_bytes",
    "Approximate size of the latest versions on disk",
    (all) => all.latestBytes,
  );
  sizes("raftkv_store_history_bytes", "Approximate size of the history on disk", (all) => all.historyBytes);
  sizes("raftkv_store_unwritten_bytes", "Bytes of changes not in LevelDB yet", (all) => all.unwrittenBytes);
  sizes("raftkv_store_cached_bytes", "Bytes of latest versions in memory", (all) => all.cachedBytes);
  sizes(
    "raftkv_store_header_bytes",
    "Bytes of latest versions without their values in memory",
    (all) => all.headerBytes,
  );
}

export function registerHistoryMetrics(
  registry: Registry,
  history: () => HistoryMonitor | null,
  ownKeepMs: number,
): void {
  const keepSeconds = (): number => (history()?.keepMs ?? ownKeepMs) / 1000;
  gauge(
    registry,
    "raftkv_history_keep_seconds",
    "How long history is kept, or 0 if it is kept forever",
    keepSeconds,
  );
  gauge(registry, "raftkv_history_ratio", "Estimated fraction of the store that is history", () => {
    const { bytes = 0, storeBytes = 0 } = history()?.status ?? {};
    return storeBytes === 0 ? 0 : bytes / storeBytes;
  });
  gauge(registry, "raftkv_history_alarm", "1 if history has no limit and is most of the store", () =>
    (history()?.status?.alarm ?? null) === null ? 0 : 1,
  );
}

/** Returns null if there is no store, or if a snapshot replaced the store during the query. */
async function sizesOf(store: Store | null): Promise<StoreSizes | null> {
  try {
    return (await store?.sizes()) ?? null;
  } catch (error) {
    if (error instanceof StoreClosedError) return null;
    throw error;
  }
}
