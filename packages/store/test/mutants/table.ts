import { mutant, noticedBy } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";
import { MUTANTS_OF_CHECKS } from "./checks.js";
import { MUTANTS_OF_MEMORY } from "./memory.js";
import { MUTANTS_OF_AGEING } from "./ageing.js";
import { MUTANTS_OF_STAMPS } from "./stamps.js";
import { MUTANTS_OF_TABLES } from "./tables.js";
import { MUTANTS_OF_TWO } from "./two-at-once.js";

/** At least one for each rule S that is the store's own; S10 has the snapshots' tests. */
export const MUTANTS: readonly Mutant[] = [
  ...MUTANTS_OF_CHECKS,
  ...MUTANTS_OF_MEMORY,
  ...MUTANTS_OF_AGEING,
  ...MUTANTS_OF_STAMPS,
  ...MUTANTS_OF_TABLES,
  ...MUTANTS_OF_TWO,
  mutant(
    "S1",
    "a version does not carry its key's base at the checkpoint in the D file",
    "record/predecessor.ts",
    [
      "if (this.modRevision <= recorded) return 0;",
      "if (this.modRevision <= Number.MAX_SAFE_INTEGER) return 0;",
    ],
  ),
  mutant("S1", "a version carries no base at the checkpoint that is being made", "record/predecessor.ts", [
    "return pending === null || this.modRevision <= pending ? 1 : 2;",
    "return pending === null || pending >= 0 ? 1 : 2;",
  ]),
  mutant("S1", "a latest version is written although its change is not durable", "checkpoint/flusher.ts", [
    "  await makeDurable(source);\n",
    "  await source.queue.drained();\n",
  ]),
  mutant("S1", "what is put while latest versions are written counts as written", "memory/memtable.ts", [
    "return modRevision > this.#rotatedAtRevision;",
    "return modRevision > 0;",
  ]),
  mutant("S3", "changes behind a checkpoint share a record with those before it", "checkpoint/flusher.ts", [
    "    queue.cut();\n",
    "",
  ]),
  mutant("S3", "a return leaves packs of changes where they are", "checkpoint/return-to-checkpoint.ts", [
    "      batch.del(storedKey);\n",
    "      if (storedKey.length > CHANGE_PREFIX_BYTES) batch.del(storedKey);\n",
  ]),
  mutant(
    "S3",
    "tables with later versions pass for those of the checkpoint",
    "checkpoint/return-to-checkpoint.ts",
    ["latestRevision <= checkpoint.revision", "latestRevision >= 0"],
  ),
  mutant("S3", "tables are said to be older than they are", "checkpoint/flusher.ts", [
    "immutableRevision);",
    "0);",
  ]),
  ...noticedBy(
    "disk/packs/change-packs",
    mutant("S7", "a change of the empty key is packed", "disk/packs/change-run.ts", [
      "sub === 0 && ref.keyFrom < ref.headerFrom",
      "sub === 0",
    ]),
  ),
  mutant("S8", "what was removed of a pack is read", "disk/packs/change-packs.ts", [
    "if (!removals.some(([removed]) => removed.equals(key))) ",
    "",
  ]),
  mutant("S3", "a latest version that is in memory only is forgotten", "memory/latest-versions.ts", [
    "    return index.lostRevision > memtables.flushedRevision ? memtables.find(key) : null;\n",
    "    return null;\n",
  ]),
  mutant("S3", "a change does not know of a version that is in memory only", "memory/latest-versions.ts", [
    "const hasEvictedUnflushed = index.lostRevision > memtables.flushedRevision;",
    "const hasEvictedUnflushed = index.lostRevision > Infinity;",
  ]),
  mutant("S3", "a new key that the index left out is not read", "memory/latest-versions.ts", [
    "    if (this.#mayBeLeftOut(key, 0, key.length)) return memtables.find(key);\n",
    "",
  ]),
  mutant("S3", "a change does not know of a new key that the index left out", "memory/latest-versions.ts", [
    "(this.#mayBeLeftOut(keySource, keyFrom, keyTo) ?",
    "(this.#mayBeLeftOut(keySource, keyTo, keyTo) ?",
  ]),
  mutant("S3", "a new key stays behind a collected deletion in the index", "memory/latest-versions.ts", [
    "!this.#mayBeOutdated(key, 0, key.length)",
    "!this.#mayBeOutdated(key, 0, 0)",
  ]),
  mutant("S3", "a change takes a collected deletion for a new key's version", "memory/latest-versions.ts", [
    "!this.#mayBeOutdated(keySource, keyFrom, keyTo)",
    "!this.#mayBeOutdated(keySource, keyTo, keyTo)",
  ]),
  mutant("S3", "a key in a memtable passes for a new key", "read/blank-range.ts", [
    ".head() !== null) return false;",
    ".head() === undefined) return false;",
  ]),
  mutant("S3", "a key in a table passes for a new key", "read/blank-range.ts", [
    "records.current === null",
    "records.current !== undefined",
  ]),
  mutant("C7", "the index takes every new key", "memory/latest-versions.ts", [
    "if (!isNumbered(put.keySource, put.keyFrom, put.keyTo))",
    "if (!isNumbered(put.keySource, put.keyTo, put.keyTo))",
  ]),
  mutant("S3", "a version in a memtable gets a second slot", "memory/latest-versions.ts", [
    "      if (memtables.keepsSlot(before.modRevision)) this.#slotBefore = index.slot;\n",
    "",
  ]),
  mutant("S3", "nobody is told of a header that was written over", "memory/header-cache.ts", [
    "    if (this.#head >= 2 * ringBytes) this.#raiseLostRevision(newest);\n",
    "",
  ]),
  mutant("S3", "nobody is told of a header that the ring came up to", "memory/header-cache.ts", [
    "    if (this.#head >= 2 * ringBytes) this.#raiseLostRevision(newest);\n",
    "    if (this.#head > 2 * ringBytes) this.#raiseLostRevision(newest);\n",
  ]),
  mutant("S3", "nobody is told of a header whose place was taken", "memory/header-cache.ts", [
    "      this.#raiseLostRevision(modRevisionOf(",
    "      void (modRevisionOf(",
  ]),
  mutant("S3", "nobody is told of a header that found no space", "memory/header-cache.ts", [
    "      this.#raiseLostRevision(entry.modRevision);\n",
    "",
  ]),
  mutant("S3", "runs of a memtable's keys are put together out of order", "memory/sorted-slots.ts", [
    "      if (compareKeyRefs(A, B) < 0) {",
    "      if ((a[fromA] ?? 0) < (b[fromB] ?? 0)) {",
  ]),
  mutant("S7", "keys that are alike for some bytes stay as they came", "memory/sort-by-key.ts", [
    "    if (i > tieFrom)",
    "    if (i < tieFrom)",
  ]),
  ...noticedBy(
    "memory/header-index",
    mutant("S3", "a header is found where later ones were written over it", "memory/header-cache.ts", [
      "    return position !== 0 && this.#ageOf(position) < this.#ring.length;\n",
      "    return position !== 0;\n",
    ]),
  ),
  mutant(
    "S3",
    "a header stays that a later one had no space to take the place of",
    "memory/header-cache.ts",
    ["      this.#cells[this.#foundCell + 1] = 0;\n", ""],
  ),
  mutant("S2", "a checkpoint does not flush LevelDB", "disk/make-durable.ts", [
    "  await queue.settled();\n  await database.flushChanges();\n",
    "  await queue.settled();\n",
  ]),
  mutant("S2", "nothing is written behind the flush, whose errors stay unseen", "disk/make-durable.ts", [
    "  await queue.barrier();\n",
    "",
  ]),
  mutant("S2", "LevelDB's directory is not synced", "disk/make-durable.ts", [
    "  await queue.barrier();\n  await fileSystem.syncDirectory(database.location);\n",
    "  await queue.barrier();\n",
  ]),
  mutant("S2", "the D file's name is not synced", "checkpoint/checkpoint-file.ts", [
    "  await fileSystem.syncDirectory(directory);\n",
    "",
  ]),
  mutant("S2", "the D file is written in place", "checkpoint/checkpoint-file.ts", [
    "const temporary = temporaryPath(directory);",
    "const temporary = path;",
  ]),
  mutant("S2", "a checkpoint does not wait for the node's own log", "checkpoint/checkpointer.ts", [
    "      await whenDurable(checkpoint.index);\n",
    "      void whenDurable(checkpoint.index).catch(() => undefined);\n",
  ]),
  mutant(
    "S2",
    "a checkpoint is of the moment at which it is written, not at which it was sampled",
    "checkpoint/checkpointer.ts",
    [
      "writeCheckpoint(fileSystem, directory, checkpoint)",
      "writeCheckpoint(fileSystem, directory, { ...checkpoint, ...this.#source.sample() })",
    ],
  ),
  mutant("S3", "an opening does not return to D", "open.ts", [
    "checkpoint === null ? 0 : await",
    "checkpoint === null || generation > 0 ? 0 : await",
  ]),
  mutant(
    "S1",
    "a return takes a change away before its key's latest version is restored for good",
    "checkpoint/return-to-checkpoint.ts",
    ["await latestBatch.write({ sync: true });", "await latestBatch.write({ sync: false });"],
  ),
  mutant(
    "S4",
    "a deletion's change is collected before its latest version is gone for good",
    "collection/collector.ts",
    ["await queue.writeAside(batch, true);", "await queue.writeAside(batch, false);"],
  ),
  mutant("S3", "the return restores a key from the version before, whatever D is", "record/version.ts", [
    "  if (version.previous <= checkpointRevision) return version.previous;\n  for (",
    "  if (version.previous >= 0) return version.previous;\n  for (",
  ]),
  ...noticedBy(
    "checkpoint/return-to-checkpoint",
    mutant("S3", "the return leaves the index of leases as it is", "checkpoint/return-to-checkpoint.ts", [
      "    if (change.lease !== 0) batch.del(attachedKey(change.lease, userKeyOf(recordKey)));\n",
      "",
    ]),
  ),
  ...noticedBy(
    "checkpoint/return-to-checkpoint",
    mutant(
      "S3",
      "the return does not bring back what was attached to a lease",
      "checkpoint/return-to-checkpoint.ts",
      ["        if (base.lease !== 0) batch.put(attachedKey(base.lease, key), MARK);\n", ""],
    ),
  ),
  mutant("S3", "a store without a D file goes on with the records it finds", "open.ts", [
    "Math.max(0, ...generationsOnDisk) + 1;",
    "Math.max(1, ...generationsOnDisk);",
  ]),
  mutant("S3", "a clean close makes no checkpoint", "store.ts", [
    "if (this.#failure === null && whenDurable !== null) await",
    "if (this.#failure !== null && whenDurable !== null) await",
  ]),
  mutant("S4", "collection goes by the floor in memory, which a return takes back", "store.ts", [
    "const recorded = (): Checkpoint | null => this.checkpointed;",
    "const recorded = (): Checkpoint | null => (this.checkpointed === null ? null : { ...this.checkpointed, floor: position.floor });",
  ]),
  mutant("S4", "a step of the collection is not durable before the next", "collection/collector.ts", [
    "    await writeIsolated(this.#source, batch);\n",
    "    await this.#source.queue.writeAside(batch, false);\n",
  ]),
  mutant("S4", "the cursor in the D file runs ahead of what is collected", "store.ts", [
    "collected: this.#collector.collected,",
    "collected: position.floor,",
  ]),
  mutant("S8", "what was removed keeps its space", "collection/collector.ts", [
    "if (await this.#merge(range)) ",
    "",
  ]),
  mutant("S8", "what was there at the opening keeps its space", "collection/collector.ts", [
    "      if (!this.#hasSurveyed) await this.#survey();\n",
    "",
  ]),
  mutant("S8", "what a life removed and did not merge keeps its space", "collection/collector.ts", [
    "    if (!this.#stopped && !this.#hasSurveyed) this.#running ??= this.#run();\n",
    "",
  ]),
  mutant("S8", "who takes in a snapshot removes what was removed", "store.ts", [
    "const { collected } = this.#collector;",
    "const collected = 0;",
  ]),
  ...noticedBy(
    "collection/merge-beside-snapshot",
    mutant(
      "S8",
      "what is removed beside a snapshot is merged while that is open",
      "collection/collector.ts",
      ["    if (this.#source.pins.hasSnapshot) return null;\n", ""],
    ),
  ),
  mutant("S4", "the newest version at the floor is collected", "collection/collection-window.ts", [
    "    if (version > 0) return;\n",
    "",
  ]),
  mutant("S8", "a pack goes as a whole when something of it is needed", "collection/dead-changes.ts", [
    "return isWithin && this.#deadRevisions.ofPack(first) === this.#packedRevisions.ofPack(first);",
    "return isWithin && this.#deadRevisions.ofPack(first) !== 0;",
  ]),
  mutant("S8", "notes say nothing of deletions", "mutation-batch.ts", [
    "isPut ? superseded : UNNOTED",
    "superseded",
  ]),
  mutant(
    "S8",
    "what lies before the window is not removed where notes speak of it",
    "collection/collection-window.ts",
    ["      if (superseded !== 0 && !this.#dead.isPacked(superseded)) return false;\n", ""],
  ),
  mutant("S8", "notes stay for good", "collection/dead-changes.ts", ["        removals.del(note);\n", ""]),
  mutant("S3", "notes are taken for changes", "disk/packs/change-packs.ts", [
    "if (!isNote(entry[0], entry[1])) this.#loadedEntries.push(entry);",
    "this.#loadedEntries.push(entry);",
  ]),
  mutant("S3", "a value that was handed out is written over", "memory/value-slabs.ts", [
    "    slab.isLent = true;\n",
    "",
  ]),
  mutant("S10", "what a scan goes through is written over once it is flushed", "memory/memtable-scan.ts", [
    "    for (const { changes } of memtables) changes.lend();\n",
    "",
  ]),
  mutant(
    "S10",
    "what a snapshot goes through is written over once it is flushed",
    "memory/immutable-memtable-view.ts",
    ["    changes.lend();\n", ""],
  ),
  mutant("S4", "a deletion is collected although its key was put meanwhile", "mutation-batch.ts", [
    "    if (collectable.size > 0) collectable.delete(nameOf(put));\n",
    "",
  ]),
  mutant("S4", "a deletion is collected although a later version is the latest", "collection/collector.ts", [
    "      if (storedVersion?.modRevision !== tombstones.get(name)) collectable.delete(name);\n",
    "",
  ]),
  mutant("S4", "deletions are never collected", "collection/collection-window.ts", [
    '    if (modRevision < this.#floor) this.#dead.add(modRevision, change);\n    deletions.set(change.key.toString("latin1"), modRevision);\n',
    "",
  ]),
  mutant("S4", "a read looks for a deletion that was collected", "read/history.ts", [
    "if (olderRevision === 0 || (olderRevision <= revision && version.version === 1)) return null;",
    "if (olderRevision === 0) return null;",
  ]),
  ...noticedBy(
    "checkpoint/return-to-checkpoint",
    mutant("S4", "a return demands a deletion that was collected", "checkpoint/return-to-checkpoint.ts", [
      "if (revision > checkpoint.floor) return",
      "if (revision > 0) return",
    ]),
    mutant(
      "S4",
      "a return to tables as they were demands a deletion that was collected",
      "checkpoint/return-to-checkpoint.ts",
      ["base !== null || revision > checkpoint.floor", "base !== null || revision > 0"],
    ),
  ),
  mutant("S5", "batches are written at once instead of one after the other", "disk/write-queue.ts", [
    "    if (this.#writing !== null) return;\n    if (this.#aside",
    "    if (this.#aside",
  ]),
  mutant("S5", "a batch is written with half an entry in it", "disk/write-queue.ts", [
    "    pending.bytes += ref.to - ref.from;\n",
    "    pending.bytes += ref.to - ref.from;\n    this.#entryOpen = false;\n    this.#writeNext();\n    this.#entryOpen = true;\n",
  ]),
  mutant("S5", "what an entry writes ahead is seen before it takes effect", "mutation-batch.ts", [
    "    this.#position = { ...this.#target.position };\n",
    "",
  ]),
  mutant("S5", "the list of changes has what an entry writes ahead", "read/change-list.ts", [
    "    if (version.modRevision > revision) break;\n",
    "",
  ]),
  mutant(
    "S5",
    "a lease loses its keys before the entry takes effect that deletes them",
    "read/loaded-range.ts",
    ["peekKey(source, key, position.revision)", "source.latest.get(key)"],
  ),
  mutant("S5", "half an entry is flushed, and the other half taken for flushed", "checkpoint/flusher.ts", [
    "    while (queue.isOpen) await queue.handedOver();\n",
    "",
  ]),
  mutant("S6", "a direct write is not synced", "store.ts", [
    "    await this.#endBatch(true);\n    await this.checkpoint(ALREADY_DURABLE);\n    return { revision };",
    "    await this.#endBatch(false);\n    await this.checkpoint(ALREADY_DURABLE);\n    return { revision };",
  ]),
  mutant("S6", "a direct write does not end in a checkpoint", "store.ts", [
    "    await this.#endBatch(true);\n    await this.checkpoint(ALREADY_DURABLE);\n",
    "    await this.#endBatch(true);\n",
  ]),
  mutant("S6", "entries are not synced in the mode sync", "store.ts", [
    'await this.#endBatch(this.#options.mode === "sync");',
    "await this.#endBatch(false);",
  ]),
  mutant("S6", "entries are synced in the mode nosync", "store.ts", [
    'await this.#endBatch(this.#options.mode === "sync");',
    "await this.#endBatch(true);",
  ]),
  mutant("S6", "a direct write is taken although a group is attached", "store.ts", [
    "    if (this.#group !== null) throw new GroupAttachedError();\n",
    "",
  ]),
  mutant("S7", "keys end at their first zero byte", "record/record-keys.ts", [
    "  const target = Buffer.allocUnsafe(LATEST_PREFIX_BYTES + key.length);\n  target[0] = LATEST;\n  target.set(key, LATEST_PREFIX_BYTES);\n",
    "  const length = key.indexOf(0) < 0 ? key.length : key.indexOf(0);\n  const target = Buffer.allocUnsafe(1 + length);\n  target[0] = LATEST;\n  target.set(key.subarray(0, length), 1);\n",
  ]),
  mutant("S7", "a prefix of 0xff bytes covers only itself", "../../base/src/key-range.ts", [
    "if (length === 0) return { start: prefix, end: null };",
    "if (length === 0) return { start: prefix, end: Uint8Array.of(...prefix, 0) };",
  ]),
  mutant("S7", "numbers in keys are little-endian", "record/record-keys.ts", [
    "writeHalf(target, at + 5, number);",
    "target.writeUInt32LE(number % TWO_POW_32, at + 5);",
  ]),
  mutant("S8", "a read below the floor is answered", "readable-store.ts", [
    "if (requestedRevision < floor) throw new CompactedError(requestedRevision, floor);",
    "if (requestedRevision < 0) throw new CompactedError(requestedRevision, floor);",
  ]),
  mutant("S8", "a read of a future revision is answered", "readable-store.ts", [
    "    if (requestedRevision > revision) throw new FutureRevisionError(requestedRevision, revision);\n",
    "",
  ]),
  mutant("S8", "the list of changes begins at the floor", "readable-store.ts", [
    "? floor : floor + 1;",
    "? floor : floor;",
  ]),
  mutant("S8", "collection does not wait for reads of older revisions", "collection/collector.ts", [
    "recorded()?.floor ?? 0, pins.lowest, this",
    "recorded()?.floor ?? 0, this",
  ]),
  mutant("S8", "collection does not go on when the read that held it ends", "collection/collector.ts", [
    "    source.pins.onRelease = () => this.wake();\n",
    "",
  ]),
  mutant("S8", "collection does not go on after an opening", "collection/collector.ts", [
    "this.#collected = source.recorded()?.collected ?? 0;",
    "this.#collected = source.recorded()?.floor ?? 0;",
  ]),
  mutant("S8", "what is loaded is of the moment at which the scan came to it", "read/loaded-range.ts", [
    "aliveAt(source, scan.at, revision)",
    "aliveAt(source, scan.at, Infinity)",
  ]),
  mutant("C5", "what was loaded for an entry is looked up again", "memory/latest-versions.ts", [
    "    this.#preloaded.set(version.key, version);\n",
    "",
  ]),
  mutant("C5", "what was loaded for an entry is believed behind it", "store.ts", [
    "    this.parts.latest.release();\n",
    "",
  ]),
  mutant("S2", "the metadata of a checkpoint is of a later moment", "checkpoint/checkpointer.ts", [
    "        return this.#orFail(() => this.sample());",
    "        return this.#orFail(() => new Promise((done) => setImmediate(done)).then(() => this.sample())).then((later) => ({ ...later, ...position }));",
  ]),
  mutant("S9", "a write that fails in the background is forgotten", "disk/write-queue.ts", [
    "(error: unknown) => this.onFailure(asError(error)),",
    "() => this.#written(pending),",
  ]),
  mutant("S9", "a checkpoint that fails leaves the store in service", "checkpoint/checkpointer.ts", [
    "      this.#source.onFailure(failure);\n",
    "",
  ]),
  mutant("S9", "latest versions that cannot be written leave the store in service", "checkpoint/flusher.ts", [
    "      this.#source.onFailure(failure);\n",
    "",
  ]),
  mutant(
    "S3",
    "a value that a range read is kept as the latest, whatever came since",
    "memory/latest-versions.ts",
    [
      "if (isIndexed && this.#index.modRevision === version.modRevision) this.keep(version);",
      "this.keep(version);",
    ],
  ),
  mutant(
    "S8",
    "a range reads the latest value of a key that has changed since",
    "memory/latest-versions.ts",
    [
      "if (!index.find(source, from, to) || index.modRevision !== modRevision) return null;",
      "if (!index.find(source, from, to)) return null;",
    ],
  ),
  mutant("S9", "a record with unknown flags is read", "record/record.ts", [
    "if ((flags & ~KNOWN_FLAGS) !== 0 || baseCount > BASES_MAX)",
    "if (baseCount > BASES_MAX + KNOWN_FLAGS)",
  ]),
];
