// The log, checkpoints, the store's background work, and full disks.
import type { Mark } from "./mark.js";

export const DISK_MARKS: readonly Mark[] = [
  {
    name: "a torn tail is cut off the log",
    file: "raft/src/wal/repair.ts",
    before: "await blankHead(fileSystem, segment);",
  },
  {
    name: "a start removes a half-prepared or spare segment",
    file: "raft/src/wal/repair.ts",
    before: "for (const path of recovery.temporaries)",
    when: "recovery.temporaries.length > 0",
  },
  {
    name: "a start finds a damaged batch before a whole one",
    file: "raft/src/wal/recovery.ts",
    before: "if (survey.batchAt !== null)",
    when: "survey.batchAt !== null",
  },
  {
    name: "a start reads a recycled segment",
    file: "raft/src/wal/recovery.ts",
    before: "this.#segments.push(segment);",
    when: "header.isRecycled",
  },
  {
    name: "a segment is about to be deleted",
    file: "raft/src/wal/compaction.ts",
    before: "await fileSystem.unlink(oldest.path);",
  },
  {
    name: "a segment is recycled",
    file: "raft/src/wal/segment.ts",
    before: "return nameSegment(fileSystem, dir, spare, header, segment);",
  },
  {
    name: "the log is kept for a member that receives a snapshot",
    file: "node/src/group/replica/log-compaction.ts",
    before: "if (snapshotIndex !== null) return snapshotIndex;",
    when: "snapshotIndex !== null",
  },
  {
    name: "a witness keeps entries that a member with data lacks",
    file: "node/src/group/replica/log-compaction.ts",
    before: "if (isWitness) return",
    when: "isWitness && dataDurableIndex < Math.min(checkpoint, forTail)",
  },
  {
    name: "a checkpoint waits for the log",
    file: "store/src/checkpoint/checkpointer.ts",
    before: "await whenDurable(checkpoint.index);",
  },
  {
    name: "a return to the checkpoint undoes changes",
    file: "store/src/checkpoint/return-to-checkpoint.ts",
    before: "undoneCount += changes.count;",
  },
  {
    name: "a return to the checkpoint overwrites newer tables",
    file: "store/src/checkpoint/return-to-checkpoint.ts",
    before: "await latestBatch.write({ sync: true });",
  },
  {
    name: "a return to the checkpoint restores a key of a lease",
    file: "store/src/checkpoint/return-to-checkpoint.ts",
    before: "latest.keep(base);",
    when: "base.lease !== 0",
  },
  {
    name: "a full memtable holds up writes",
    file: "store/src/checkpoint/flusher.ts",
    before: "return memtables.bytes >",
    when: "2 * memtableBytesMax < memtables.bytes",
  },
  {
    name: "the collector removes tombstones",
    file: "store/src/collection/collector.ts",
    before: "await queue.writeAside(batch, true);",
  },
  {
    name: "a window of the collector ends early",
    file: "store/src/collection/collector.ts",
    before: "this.#collected = window.collected;",
    when: "window.collected < to",
  },
  {
    name: "the collector merges a range of history",
    file: "store/src/collection/collector.ts",
    before: "await (database.upkeep?.rewrite(",
  },
  {
    name: "the collector rewrites a pack",
    file: "store/src/collection/dead-changes.ts",
    before: "if (liveChanges.length === 0) removals",
    when: "liveChanges.length > 0 && liveChanges.length <= deadKeys.length",
  },
  {
    name: "a merge of tables leaves out the oldest table",
    file: "store/src/tables/sorted-tables.ts",
    before: "const number = this.#takeNumber();\n      const path",
    when: "!isLast",
  },
  {
    name: "a merge of tables drops removals",
    file: "store/src/tables/sorted-tables.ts",
    before: "const filling = fillRequest === null",
    when: "isLast && sizes.some(({ removals }) => removals > 0)",
  },
  {
    name: "wasteful scans cause a merge of tables",
    file: "store/src/tables/scan-waste.ts",
    before: "const filling = this.#filling;",
  },
  {
    name: "a start removes a table that the manifest does not list",
    file: "store/src/tables/sorted-tables.ts",
    before: "if (isTableName(name) &&",
    when: "isTableName(name) && !livePaths.has(tablePath(location, number))",
  },
  {
    name: "a full disk makes a follower drop entries",
    file: "node/src/group/incoming.ts",
    before: "if (space.entryBytesMax <= 0 &&",
    when: "space.entryBytesMax <= 0 && needsSpace(received.entries)",
  },
  {
    name: "a full disk has room again",
    file: "node/src/data-dir/disks/disk-space.ts",
    before: "logger.info(facts, `writes are accepted",
  },
  {
    name: "a full member gives up its outdated store",
    file: "node/src/group/healing/healing.ts",
    before: "replica.discard(",
  },
  {
    name: "a leader with a full or stalled disk hands over",
    file: "node/src/group/leadership/hand-over.ts",
    before: "this.#group.handOver(to);",
  },
];
