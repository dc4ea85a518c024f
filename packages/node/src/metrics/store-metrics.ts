import { StoreClosedError } from "@raftkv/store";
import type { Store, StoreSizes } from "@raftkv/store";
import type { Registry } from "prom-client";
import type { HistoryMonitor } from "../group/upkeep/history-monitor.js";
import { gauge } from "./read-metric.js";

/** These gauges are all 0 on a witness, which has no store. */
export function registerStoreMetrics(registry: Registry, store: () => Store | null): void {
  const revisionGauge = (name: string, help: string, read: (store: Store) => number): void => {
    gauge(registry, name, help, () => {
      const current = store();
      return current === null ? 0 : read(current);
    });
  };
  revisionGauge("raftkv_store_revision", "Latest revision", ({ revision }) => revision);
  revisionGauge(
    "raftkv_store_compaction_floor",
    "Oldest revision that can be read",
    (current) => current.compactionFloor,
  );
  revisionGauge(
    "raftkv_store_collected_revision",
    "History is removed up to this revision",
    (current) => current.collected,
  );
  // The gauges of one scrape share a single query, so the sizes are consistent with each other.
  let runningQuery: Promise<StoreSizes | null> | null = null;
  const sizeGauge = (name: string, help: string, read: (sizes: StoreSizes) => number): void => {
    gauge(registry, name, help, async () => {
      runningQuery ??= sizesOf(store()).finally(() => {
        runningQuery = null;
      });
      const found = await runningQuery;
      return found === null ? 0 : read(found);
    });
  };
  sizeGauge("raftkv_store_keys", "Keys at the latest revision", ({ keys }) => keys);
  sizeGauge(
    "raftkv_store_latest_bytes",
    "Approximate size of the latest versions on disk",
    (sizes) => sizes.latestBytes,
  );
  sizeGauge(
    "raftkv_store_history_bytes",
    "Approximate size of the history on disk",
    (sizes) => sizes.historyBytes,
  );
  sizeGauge(
    "raftkv_store_unwritten_bytes",
    "Bytes of changes not in LevelDB yet",
    (sizes) => sizes.unwrittenBytes,
  );
  sizeGauge("raftkv_store_cached_bytes", "Bytes of latest versions in memory", (sizes) => sizes.cachedBytes);
  sizeGauge(
    "raftkv_store_header_bytes",
    "Bytes of latest versions without their values in memory",
    (sizes) => sizes.headerBytes,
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
