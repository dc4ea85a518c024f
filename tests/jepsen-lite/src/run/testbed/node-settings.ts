import type { Random } from "@raftkv/kit";

const KIB = 1024;

/** The election timeout is long enough that a busy machine does not cause spurious elections. */
export const ELECTION_TIMEOUT_MS = 800;
const CALM = {
  RAFTKV_ELECTION_TIMEOUT_MS: String(ELECTION_TIMEOUT_MS),
  RAFTKV_HEARTBEAT_MS: "80",
  RAFTKV_LOG_LEVEL: "info",
};

/** Picks small limits, so that segment switches, checkpoints and compactions happen every few seconds. */
function churn(random: Random): Readonly<Record<string, string>> {
  const keep = random.pick([10, 100, 400]);
  return {
    RAFTKV_WAL_SEGMENT_BYTES: String(random.pick([16, 32, 128]) * KIB),
    RAFTKV_WAL_MEMTABLE_BYTES: String(random.pick([0, 16, 256]) * KIB),
    RAFTKV_STORE_CACHE_BYTES: String(random.pick([0, 8, 256]) * KIB),
    RAFTKV_CHECKPOINT_ENTRIES: String(random.pick([100, 500])),
    RAFTKV_CHECKPOINT_INTERVAL_MS: String(random.pick([500, 3_000])),
    RAFTKV_LOG_KEEP_ENTRIES: String(keep),
    RAFTKV_LOG_KEEP_BYTES: String(64 * KIB),
    RAFTKV_LOG_KEEP_ACTIVE_BYTES: String(random.pick([64, 512]) * KIB),
    RAFTKV_SNAPSHOT_BYTES_PER_SECOND: String(random.pick([1024, 4096]) * KIB),
  };
}

/** Scales the free-space reserve down for a shared disk of a few hundred MiB. */
const SMALL_DISK = { RAFTKV_SPACE_RESERVE_BYTES: "48MiB", RAFTKV_WAL_SEGMENT_BYTES: "1MiB" };

/** The log needs several segments, since damage in the newest one looks like a torn tail (W3). */
const SHORT_SEGMENTS = { RAFTKV_WAL_SEGMENT_BYTES: String(32 * KIB) };

/** Unless a nemesis damages stores on purpose, damage is a bug, and healing must not hide it. */
export const NO_HEALING = { RAFTKV_MAX_HEALINGS: "0" };

/** The leaders of all terms are read from the logs. Every other setting has its default. */
export const DEFAULTS = { RAFTKV_LOG_LEVEL: "info" };

/** A run replaces a wiped member after a second instead of the default 30 s. */
export const REPLACE_AFTER_MS = 1_000;

export interface Wanted {
  readonly withChurn: boolean;
  readonly onSmallDisk: boolean;
  /** Whether a nemesis will damage logs and stores. */
  readonly withDamage: boolean;
  readonly withWipes: boolean;
}

export function nodeSettings(
  { onSmallDisk, withChurn, withDamage, withWipes }: Wanted,
  random: Random,
): Readonly<Record<string, string>> {
  return {
    ...CALM,
    ...(onSmallDisk ? SMALL_DISK : {}),
    ...(withDamage ? SHORT_SEGMENTS : {}),
    ...(withDamage ? {} : NO_HEALING),
    ...(withWipes ? { RAFTKV_REPLACE_AFTER_MS: String(REPLACE_AFTER_MS) } : {}),
    ...(withChurn ? churn(random) : {}),
  };
}
