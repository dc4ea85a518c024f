import { tunable } from "@raftkv/base";
import { AUTH_SETTINGS } from "./auth.js";
import { BACKUP_SETTINGS } from "./backup.js";
import { CLIENT_SETTINGS } from "./client.js";
import { ETCD_SETTINGS } from "./etcd.js";
import { HTTP2_SETTINGS } from "./http2.js";
import { GIB, HOUR_MS, KIB, MIB } from "./numeric-setting.js";
import type { NumericSetting } from "./numeric-setting.js";
import { STREAM_SETTINGS } from "./stream.js";

/**
 * All numeric settings with their ranges and descriptions, keyed by their names in `NodeOptions`. `raftkv/node` exports
 * only the type of this table.
 */
export const NUMERIC_SETTINGS = {
  tickMs: {
    default: 10,
    min: 1,
    max: 1_000,
    unit: "ms",
    description: "the interval of Raft's logical clock",
  },
  heartbeatMs: {
    default: 50,
    min: 1,
    max: 60_000,
    unit: "ms",
    description:
      "the interval between the leader's heartbeats; if no member sets it, an idle leader waits 140",
  },
  electionTimeoutMs: {
    default: 500,
    min: 10,
    max: 600_000,
    unit: "ms",
    description: "how long a follower waits for a leader before it campaigns, plus up to 50% at random",
  },
  leaderPriority: {
    default: 5,
    min: 0,
    max: 10,
    unit: "count",
    description: "a leader hands over to a healthy voter with a higher number",
  },
  walSegmentBytes: {
    default: 16 * MIB,
    min: 16 * KIB,
    max: 1 * GIB,
    unit: "bytes",
    description: "the size of a log segment, rounded up to 4 KiB",
  },
  walSpareSegments: {
    default: 8,
    min: 0,
    max: 1_024,
    unit: "count",
    description: "compacted segments kept for reuse, to avoid zero-filling new ones",
  },
  walMemtableBytes: {
    default: 8 * MIB,
    min: 0,
    max: 64 * GIB,
    unit: "bytes",
    description: "memory for caching recent log entries",
  },
  walSealAfterMs: {
    default: 100,
    min: 1,
    max: 60_000,
    unit: "ms",
    description:
      "idle time before the log's last batch is marked complete, so that damage to it is not mistaken for a torn write",
  },
  appendInflightBytes: {
    default: 128 * MIB,
    min: 1,
    max: 64 * GIB,
    unit: "bytes",
    description: "limit on unacknowledged writes; raised to fit the largest write",
  },
  spaceReserveBytes: {
    default: 64 * MIB,
    min: 64 * KIB,
    max: 1024 * GIB,
    unit: "bytes",
    description: "disk space to keep free (at most half the disk), plus one log segment",
  },
  spaceCheckMs: {
    default: 200,
    min: 10,
    max: 60_000,
    unit: "ms",
    description:
      "the longest interval between checks of free disk space; with the default, an idle node waits 1000",
  },
  certCheckMs: {
    default: 10_000,
    min: 250,
    max: 24 * HOUR_MS,
    unit: "ms",
    description:
      "how often certificate files are checked; a change applies once it is stable for one interval",
  },
  memoryBytes: {
    default: 0,
    min: 256 * MIB,
    max: 1_024 * GIB,
    unit: "bytes",
    zero: "auto",
    description:
      "the memory that the node sizes its caches for; auto is the container's limit, if it has one",
  },
  storeCacheBytes: {
    default: 40 * MIB,
    min: 0,
    max: 64 * GIB,
    unit: "bytes",
    description: "memory for caching values",
  },
  storeHeaderBytes: {
    default: 1 * GIB,
    min: 0,
    max: 64 * GIB,
    unit: "bytes",
    description: "memory limit for caching key metadata, allocated on demand",
  },
  batchWaitMs: {
    default: 5,
    min: 0,
    max: 1_000,
    unit: "ms",
    description:
      "the longest a write waits to be batched with other clients' writes, doubled under heavy etcd API load; 0 disables",
  },
  spareWaitMs: {
    default: 10,
    min: 0,
    max: 100,
    unit: "ms",
    description:
      "how long the leader may batch entries for a follower that the majority does not need; 0 disables",
  },
  checkpointBytes: {
    default: 32 * MIB,
    min: 64 * KIB,
    max: 64 * GIB,
    unit: "bytes",
    description: "applied log bytes that trigger a checkpoint, reduced by up to 25% to stagger members",
  },
  checkpointEntries: {
    default: 100_000,
    min: 1,
    max: 1_000_000_000,
    unit: "count",
    description: "applied entries that trigger a checkpoint, reduced by up to 25% to stagger members",
  },
  checkpointIntervalMs: {
    default: 10_000,
    min: 100,
    max: 24 * HOUR_MS,
    unit: "ms",
    description: "the longest time between checkpoints while there are writes",
  },
  logKeepEntries: {
    default: 100_000,
    min: 0,
    max: 1_000_000_000,
    unit: "count",
    description: "limit on checkpointed entries kept for slow followers",
  },
  logKeepBytes: {
    default: tunable(256 * MIB, [], "the log's default tail"),
    min: 0,
    max: 1_024 * GIB,
    unit: "bytes",
    description: "limit on log bytes kept for slow followers",
  },
  logKeepActiveBytes: {
    default: 1 * GIB,
    min: 0,
    max: 1_024 * GIB,
    unit: "bytes",
    description: "limit on log bytes kept for members that lag or are briefly away",
  },
  logKeepSnapshotBytes: {
    default: 8 * GIB,
    min: 0,
    max: 1_024 * GIB,
    unit: "bytes",
    description: "limit on log bytes kept for members catching up from a snapshot, disk space permitting",
  },
  historyKeepMs: {
    default: 0,
    min: 0,
    max: 366 * 24 * HOUR_MS,
    unit: "ms",
    zero: "forever",
    description:
      "how long old revisions stay readable, plus up to 10%; 0 or forever keeps them all; the default with --auto is 1h",
  },
  hashCheckIntervalMs: {
    default: 600_000,
    min: 0,
    max: 24 * HOUR_MS,
    unit: "ms",
    description: "the pause between comparisons of the replicas' hashes; 0 disables",
  },
  hashCheckPercent: {
    default: 5,
    min: 1,
    max: 100,
    unit: "count",
    description: "the percentage of one core that hash comparisons may use",
  },
  snapshotBytesPerSecond: {
    default: tunable(32 * MIB, [], "a snapshot's default bandwidth"),
    min: 64 * KIB,
    max: 16 * GIB,
    unit: "bytes",
    zero: "auto",
    description:
      "total bandwidth for sending snapshots; with auto or no setting, a member's is unlimited if it copies files, is overdue or no client is active",
  },
  snapshotIdleMs: {
    default: 10_000,
    min: 1_000,
    max: HOUR_MS,
    unit: "ms",
    description: "how long a snapshot transfer waits for a silent follower before restarting",
  },
  maxSnapshotSaves: { default: 4, min: 1, max: 99, unit: "count", description: "concurrent snapshot saves" },
  maxHealings: {
    default: 100,
    min: 0,
    max: 1_000_000,
    unit: "count",
    description: "automatic repairs of a damaged store before the node exits with 76; 0 disables",
  },
  replaceAfterMs: {
    default: 30_000,
    min: 100,
    max: 24 * HOUR_MS,
    unit: "ms",
    description: "with --auto: how long a member must be silent before an empty node may take its place",
  },
  ...BACKUP_SETTINGS,
  ...CLIENT_SETTINGS,
  ...STREAM_SETTINGS,
  ...AUTH_SETTINGS,
  ...ETCD_SETTINGS,
  ...HTTP2_SETTINGS,
} as const satisfies Readonly<Record<string, NumericSetting>>;

/** The name of a numeric setting, which is its flag in camel case, such as `electionTimeoutMs`. */
export type NumericName = keyof typeof NUMERIC_SETTINGS;
/** The value of each numeric setting. Times are in milliseconds unless the name says otherwise, and sizes in bytes. */
export type NumericValues = { readonly [name in NumericName]: number };

/** With `--auto` these replace the settings' defaults, because nobody may be there to notice a disk that fills up. */
export const AUTO_DEFAULTS: Partial<NumericValues> = { historyKeepMs: HOUR_MS };
