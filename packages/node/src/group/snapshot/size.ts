import type { Store } from "@raftkv/store";

/** A record's length fields take six more bytes in a snapshot than in a sorted table. */
const LONGER_LENGTHS_BYTES = 6;
/** The usual minimum size of a key's latest version. It is the estimate for keys that are not in the tables yet. */
const LATEST_BYTES_MIN = 40;

/**
 * Returns the approximate size of a snapshot, so that its reader can show progress, or null. The snapshot's head cannot
 * serve for that, because it counts revisions, and a revision may have any number of changes of any size.
 */
export async function estimatedBytesOf(store: Store | null): Promise<number | null> {
  // A store that cannot be measured fails the snapshot itself, with a better message.
  const sizes = await store?.sizes().catch(() => undefined);
  if (sizes === undefined) return null;
  const { historyBytes, keys, latestBytes } = sizes;
  return historyBytes + Math.max(latestBytes + LONGER_LENGTHS_BYTES * keys, LATEST_BYTES_MIN * keys);
}
