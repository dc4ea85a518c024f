import type { Database } from "./database.js";
import { ALL_CHANGES, ALL_LATEST } from "../record/record-keys.js";

export interface StoreSizes {
  readonly keys: number;
  /** The approximate disk size of the sorted tables, which hold the latest versions. */
  readonly latestBytes: number;
  /** The approximate disk size of the history in LevelDB, including values too large for the sorted tables. */
  readonly historyBytes: number;
  /** The size of the changes that are in memory and in the log, but not in LevelDB yet. */
  readonly unwrittenBytes: number;
  /** The memory used by latest versions and their values. */
  readonly cachedBytes: number;
  /** The memory used by the header cache, which holds latest versions without their values. */
  readonly headerBytes: number;
}

export async function sizesOf(database: Database): Promise<Pick<StoreSizes, "latestBytes" | "historyBytes">> {
  const [latestBytes, historyBytes] = await Promise.all([
    database.approximateSize(ALL_LATEST.gte, ALL_LATEST.lt),
    database.approximateSize(ALL_CHANGES.gte, ALL_CHANGES.lt),
  ]);
  return { latestBytes, historyBytes };
}
