import { mutant, noticedBy } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

/** Mutants of the rules that detect damage. */
export const MUTANTS_OF_CHECKS: readonly Mutant[] = [
  ...noticedBy(
    "disk/level/unmapped-reads",
    mutant("S3", "a change that a rollback has undone is read from an old table", "disk/split-database.ts", [
      "new LastPack();\n    await this.#unmapped.forget();",
      "new LastPack();",
    ]),
  ),
  ...noticedBy(
    "disk/level-scan",
    mutant("S18", "a scan misses what a failed flush has left in LevelDB's log", "leveldb/level-scan.ts", [
      "log))) === 0",
      "log))) >= 0",
    ]),
    mutant("S18", "a scan prefers a key's older entry", "leveldb/level-block.ts", [
      "this.sequence >",
      "this.sequence <",
    ]),
    mutant("S18", "a scan takes level 0 for one run", "leveldb/level-tables.ts", [
      "...levelZero.map((table) => [table]),",
      "levelZero,",
    ]),
    mutant("S18", "a scan reads tables that were made after its moment", "leveldb/level-tables.ts", [
      "Math.min(file.bytes, bytesMax)",
      "Math.max(file.bytes, Math.min(0, bytesMax))",
    ]),
    mutant("S18", "a scan reads the tables of one key in the wrong order", "leveldb/level-tables.ts", [
      "b.firstSequence - a.firstSequence",
      "a.firstSequence - b.firstSequence",
    ]),
    mutant("S18", "LevelDB repeats the last record of a scan that has given up", "leveldb/level-scan.ts", [
      "Buffer.alloc(1)",
      "Buffer.alloc(0)",
    ]),
  ),
  ...noticedBy(
    "snapshot/snapshot-stream",
    mutant("S18", "later entries reach LevelDB before a snapshot has its view", "disk/write-queue.ts", [
      "void (await Promise.allSettled([(result = read())]))",
      "void Promise.allSettled([(result = read())])",
    ]),
  ),
  ...noticedBy(
    "check/seen-records",
    mutant("S13", "damage passes into a large snapshot, whose checks are put off", "check/seen-records.ts", [
      "    this.#note(print, -number);\n",
      "",
    ]),
    mutant("S13", "a full disk prevents a large snapshot", "check/spill-file.ts", [
      "      this.#hasFailed = true;\n      return null;",
      '      throw new Error("no room");',
    ]),
    mutant("S15", "the audit of a snapshot keeps everything in memory", "check/seen-records.ts", [
      "const IN_MEMORY_MAX = 500_000;",
      "const IN_MEMORY_MAX = Infinity;",
    ]),
  ),
  ...noticedBy(
    "check/missing-records",
    mutant("S11", "damage passes since no checksum is compared", "check/checked-level.ts", [
      "=== readUint32(stored, length) ? value",
      "+ readUint32(stored, length) >= 0 ? value",
    ]),
    mutant(
      "S13",
      "damage passes since the changes of a revision are not counted",
      "check/revision-tally.ts",
      ["if (this.#count !== this.#expectedCount) {", "if (this.#expectedCount === null) {"],
    ),
    mutant("S13", "damage passes for a revision without changes", "check/revision-tally.ts", [
      "if (from > last) return;",
      "if (from > 0) return;",
    ]),
    mutant("S13", "damage passes at the end of a list of changes", "read/change-list.ts", [
      "        tally.end(revision);\n",
      "",
    ]),
    mutant("S13", "damage passes into a snapshot below the floor", "check/records-audit.ts", [
      "if (version !== 1) this.#expectChange(",
      "if (version < 0) this.#expectChange(",
    ]),
    mutant("S13", "damage passes into a snapshot as a key without its mark", "check/records-audit.ts", [
      "if (lease === 0 || this.#leaseMarks",
      "if (lease >= 0 || this.#leaseMarks",
    ]),
    mutant("S13", "damage passes for a lease with fewer keys", "readable-store.ts", [
      "found >= expectedKeys) return;",
      "found >= 0) return;",
    ]),
    mutant(
      "S13",
      "damage passes for a collected deletion in a return",
      "checkpoint/return-to-checkpoint.ts",
      ["revision !== 0 && (alive", "revision < 0 && (alive"],
    ),
    mutant("S13", "damage passes as a latest version that was not undone", "memory/latest-versions.ts", [
      "    this.#requireUpTo(version, this.#memtables.flushedRevision);\n",
      "",
    ]),
    mutant("S13", "damage is seen in the empty revisions of a checkpoint", "store.ts", [
      "      ...parts.emptyRevisions.ofCheckpoint(position.floor),\n",
      "",
    ]),
    mutant("S14", "damage that a read found is told to that reader alone", "store.ts", [
      "    this.fail(diagnosis);\n",
      "",
    ]),
  ),
  ...noticedBy(
    "collection/collection",
    mutant("S8", "the floor's own deletions are collected", "collection/collection-window.ts", [
      "if (modRevision < this.#floor)",
      "if (modRevision <= this.#floor)",
    ]),
    mutant("S8", "the floor's own deletions stay when it rises", "collection/collection-window.ts", [
      "      if (version === 0) this.#dead.add(modRevision, change);\n",
      "",
    ]),
  ),
  ...noticedBy(
    "checkpoint/upgrade-format",
    mutant("S11", "damage of an older format gets a checksum", "checkpoint/upgrade-format.ts", [
      "await verifyLevelFiles(location, options.onOpening);",
      "void verifyLevelFiles;",
    ]),
  ),
  ...noticedBy(
    "copy/copy",
    mutant(
      "S22",
      "a kill after a failed verification leaves a damaged store unmarked",
      "copy/verify-copy.ts",
      [" && !mayHeal)", " && (mayHeal || !mayHeal))"],
    ),
    mutant("S22", "the blocks of a marked store are not verified", "copy/verify-copy.ts", [
      "await verifyLevelFiles(location, (blocks) => options.onOpening?.(blocks));",
      "void verifyLevelFiles;",
    ]),
  ),
];
