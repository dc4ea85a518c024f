// Constants of the product that a short run would never reach. Each seed either keeps the real value or takes a tiny one.
import type { Patch } from "@raftkv/kit/sim";

/**
 * A row holds the path below `packages`, the constant or OBJECT.field, and the small values to choose from. Nothing may
 * be derived from the constant while its module loads.
 */
const THRESHOLDS: readonly (readonly [file: string, name: string, ...small: number[]])[] = [
  ["client/src/past/undo.ts", "STEP_CHANGES_MAX", 1, 3],
  ["client/src/queue/worker/line-view.ts", "PAGE_ENTRIES", 1, 3],
  ["client/src/queue/worker/line-view.ts", "WINDOW_ENTRIES_MAX", 2, 6],
  ["client/src/queue/clock.ts", "FRESH_MS", 1_000],
  ["client/src/queue/clock.ts", "TRIM_EVERY", 2],
  ["fsm/src/apply/loading.ts", "COMPARE_PAGE_KEYS", 1, 4],
  ["fsm/src/apply/loading.ts", "LEASES_AT_ONCE", 1, 2],
  ["fsm/src/apply/selection.ts", "PAGE.limit", 2],
  ["fsm/src/apply/txn-view.ts", "NOTED_KEYS_MAX", 0, 3],
  ["fsm/src/past/history.ts", "PAGE_VERSIONS", 3, 50],
  ["fsm/src/past/past-reads.ts", "CHECKED_CHANGES_MAX", 1, 3],
  ["fsm/src/state/due-queue.ts", "REMOVED_MIN", 2],
  ["fsm/src/state/items-sample.ts", "SLICE_BYTES", 1, 64],
  ["fsm/src/stream/stream-change.ts", "DELETE_CHUNKS_MAX", 1, 3],
  ["fsm/src/stream/stream-change.ts", "TRIM_CHUNKS_MAX", 1, 3],
  ["fsm/src/stream/stream.ts", "APPENDS_PER_LOOK", 1, 4],
  ["fsm/src/stream/vacated-names.ts", "LONG_CHUNKS", 1],
  ["node/src/backup/format/folder.ts", "OBJECT_BYTES", 256, 2_048],
  ["node/src/backup/ship/log-objects.ts", "READ_BYTES", 1, 256],
  ["node/src/backup/ship/shipper.ts", "SNAPSHOT_AFTER_BYTES", 1, 4_096],
  ["node/src/backup/ship/upload.ts", "PART_MS_MAX", 1_000],
  ["node/src/group/upkeep/key-expiry.ts", "ENTRY_KEYS_MAX", 1, 3],
  ["node/src/group/upkeep/key-expiry.ts", "SCAN_KEYS_MAX", 4, 8],
  ["node/src/group/upkeep/stream-upkeep.ts", "ROUND_MS", 50],
  ["node/src/group/upkeep/stream-upkeep.ts", "SCAN_STREAMS_MAX", 1],
  ["store/src/checkpoint/return-to-checkpoint.ts", "CHANGES_PER_BATCH", 16, 64],
  ["store/src/checkpoint/return-to-checkpoint.ts", "LOOK_UPS_PER_TURN", 2],
  ["store/src/checkpoint/return-to-checkpoint.ts", "RECORDS_PER_READ", 1, 8],
  ["store/src/checkpoint/small-state.ts", "BYTES_PER_TURN", 64],
  ["store/src/mutation-batch.ts", "NOTED_CHANGES_MAX", 4],
  ["store/src/read/past.ts", "CHANGES_PER_READ", 2],
  ["store/src/read/past.ts", "PAGE_KEYS", 3, 8],
  ["store/src/store.ts", "WRITING_TURN_MS", 0],
  ["node/src/group/catch-up.ts", "FAR_ENTRIES", 0, 1, 5],
  ["node/src/group/catch-up.ts", "UNAPPLIED_MAX", 0, 8],
  ["node/src/group/catch-up.ts", "TURN_BYTES", 1, 1_024],
  ["node/src/group/catch-up.ts", "HELD_BYTES_MAX", 512, 4_096],
  ["node/src/group/catch-up.ts", "PROGRESS_MS", 50],
  ["node/src/group/reads/readers.ts", "READERS_MS", 0, 50],
  ["node/src/group/replica/applier.ts", "APPLY_BYTES_MAX", 1, 512],
  ["node/src/group/replica/applier.ts", "ANSWER_BYTES_MAX", 1, 512],
  ["node/src/group/replica/applier.ts", "LAZY_BATCH_ENTRIES", 2, 8],
  ["node/src/group/reads/unapplied-entries.ts", "DECODE_BYTES_MAX", 1, 256],
  ["node/src/service/forward/forwarder.ts", "SESSION_TTL_MS", 1_000, 1_000, 3_000],
  ["node/src/service/forward/forwarder.ts", "FRAME_BYTES", 1, 100],
  ["node/src/service/forward/forward-connection.ts", "FRAME_BYTES", 1, 100],
  ["etcd/src/kv/range-scan.ts", "PAGE_KEYS", 1, 3],
  ["etcd/src/watch/watch-stream.ts", "SPLIT_EVENTS_MAX", 1, 4],
  ["etcd/src/watch/watch-stream.ts", "HISTORY_EVENTS", 1, 8],
  ["node/src/group/snapshot/transfer.ts", "WINDOW_CHUNKS", 1, 2],
  ["node/src/group/snapshot/receiver.ts", "FETCH_AGAIN_MS", 20, 100],
  ["node/src/group/snapshot/receiver.ts", "HURRY_MS", 100],
  ["node/src/group/snapshot/receiver.ts", "ROOM_AGAIN_MS", 1_000],
  ["node/src/group/healing/healing.ts", "REMIND_MS", 1_000],
  ["node/src/group/healing/sources.ts", "ANSWER_MS", 500],
  ["node/src/group/members/learner-progress.ts", "CHECKS_NEAR", 1, 3],
  ["node/src/group/replica/checked-part.ts", "PART_LIMITS.keysMax", 5, 30],
  ["node/src/group/replica/hash-checks.ts", "ASK_AGAIN_MS", 200],
  ["node/src/group/writes/log-writes.ts", "STALLED_TICKS", 10, 30],
  ["node/src/peer/watermarks.ts", "SAVE_MS", 1_000],
  ["node/src/service/watch/catching-up.ts", "CHUNK.maxChanges", 2, 8],
  ["node/src/service/watch/catching-up.ts", "EVENTS_PER_TURN", 1, 4],
  ["node/src/service/watch/catching-up.ts", "CHANGES_PER_CHECK", 1, 4],
  ["node/src/service/watch/catching-up.ts", "MATCHES_MAX", 1, 16],
  ["raft/src/wal/commit-queue.ts", "BATCH_BYTES", 256],
  ["raft/src/wal/memtable.ts", "RUN_ENTRIES_MAX", 2],
  ["store/src/options.ts", "DEFAULTS.memtableBytesMax", 2_048, 8_192],
  ["store/src/options.ts", "DEFAULTS.unwrittenBytesMax", 512, 4_096],
  ["store/src/options.ts", "DEFAULTS.inlineValueBytesMax", 0, 8],
  ["store/src/options.ts", "DEFAULTS.collectedPerStep", 2, 16],
  ["store/src/options.ts", "DEFAULTS.writeBufferBytes", 512],
  ["store/src/options.ts", "DEFAULTS.tableBytes", 64, 256],
  ["store/src/collection/collection-due.ts", "BUSY_BYTES", 512],
  ["store/src/collection/collection-due.ts", "QUIET_MS", 500],
  ["store/src/collection/collection-pace.ts", "CHANGES_PER_TURN", 8],
  ["store/src/collection/collection-window.ts", "REVISIONS_PER_REMOVAL", 4],
  ["store/src/collection/collector.ts", "TOMBSTONES_PER_STEP", 1],
  ["store/src/snapshot/snapshot-chunk.ts", "CHUNK_BYTES_TARGET", 512, 4_096],
  ["store/src/snapshot/snapshot-reader.ts", "RECORDS_PER_CHUNK_MAX", 8, 64],
  ["store/src/tables/merge-plan.ts", "FAN_IN", 2, 3],
  ["store/src/tables/merge-plan.ts", "FIRST_TIER_BYTES", 256, 1_024],
  ["store/src/tables/merge-plan.ts", "REMOVALS_MIN", 2],
  ["store/src/tables/merge-tables.ts", "ENTRIES_PER_TURN", 8],
  ["store/src/tables/scan-waste.ts", "STEPS_MIN", 20],
  ["store/src/tables/table-format.ts", "BLOCK_BYTES", 64, 256],
  ["store/src/tables/table-writer.ts", "WRITE_BYTES", 256],
];

/** Turns each constant into a variable that a number in [0, 1) sets. Half of all numbers keep the real value. */
export const THRESHOLD_PATCHES: readonly Patch[] = THRESHOLDS.map(([file, name, ...small]) => {
  const [constant, field] = name.split(".");
  const real = `REAL_${field ?? name}`;
  const drawn = `${JSON.stringify(small)}[Math.floor(${2 * small.length} * draw)] ?? ${real}`;
  const variable = `__simulator.variable("${file} ${name}", (draw) => { ${real} ??= ${name}; ${name} = ${drawn}; });`;
  const original = `const ${constant}${field === undefined ? " =" : ""}`;
  const declared = field === undefined ? `let ${name} =` : original;
  // If the constant was exported, its `export` now precedes the new variable, so every constant is exported anew.
  return { file: `packages/${file}`, original, replacement: `let ${real}; ${variable} export ${declared}` };
});
