import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const appender = mutantsIn("wal/appender.ts");
const fileSystem = mutantsIn("wal/file-system.ts");
const writer = mutantsIn("wal/writer.ts");
const digest = mutantsIn("wal/digest.ts");
const frame = mutantsIn("frame.ts");
const batchDecoder = mutantsIn("wal/batch-decoder.ts");
const readerTested = mutantsIn("wal/reader.ts", "wal/versions");
const appenderTested = mutantsIn("wal/appender.ts", "wal/versions");
const positionsTested = mutantsIn("wal/positions.ts", "wal/positions");
const repair = mutantsIn("wal/repair.ts");
const recovery = mutantsIn("wal/recovery.ts");
const segmentCursorTested = mutantsIn("wal/segment-cursor.ts", "wal/crash");
const recoveryTested = mutantsIn("wal/recovery.ts", "wal/recovery");
const writerTested = mutantsIn("wal/writer.ts", "wal/crash");
const segment = mutantsIn("wal/segment.ts");
const compaction = mutantsIn("wal/compaction.ts");
const positions = mutantsIn("wal/positions.ts");
const recoveryByGroups = mutantsIn("wal/recovery.ts", "wal/groups");
const openLog = mutantsIn("wal/open-log.ts");
const writtenGroup = mutantsIn("wal/written-group.ts");
const compactionTested = mutantsIn("wal/compaction.ts", "wal/compaction");
const repairTested = mutantsIn("wal/repair.ts", "wal/crash");
const groupTailTested = mutantsIn("wal/group-tail.ts", "wal/versions");

/** Mutants of the log (W1 to W13, C8 and R15). The simulator runs them on the real log, unless they name a test. */
export const LOG_MUTANTS: readonly Mutant[] = [
  appender("W1", "an fsync that failed is tried again, and the second one has nothing left to do", [
    "      segment.file.datasync((syncError) => {",
    "      const again = (done: Completion): void =>\n        segment.file.datasync((error) => (error === null ? done(null) : segment.file.datasync(done)));\n      again((syncError) => {",
  ]),
  fileSystem("W1", "a write that failed is synced as if it had not, and acknowledged", [
    "    if (error !== null) done(error);\n    else if",
    "    if (error !== null) done(null);\n    else if",
  ]),
  writer("W1", "a batch that failed counts as written", [
    "    if (error !== null) this.#poison(error);\n",
    "",
  ]),
  digest("W2", "a batch that was written in another segment is taken for one of this", [
    "return crc32(this.#bytes.subarray(0, this.#length), seed);",
    "return crc32(this.#bytes.subarray(0, this.#length), 0 * seed);",
  ]),
  frame("W2", "the bytes of an entry are not looked at when they are read back", [
    "  if (expected !== found)\n",
    "  if (expected > found + 2 ** 33)\n",
  ]),
  batchDecoder("W2", "what a batch says of itself, and terms and votes, are taken as they stand", [
    "  if (expected !== found) return new Damage(4,",
    "  if (expected > found + 2 ** 33) return new Damage(4,",
  ]),
  readerTested("W2", "an entry of another leader is read where its replacement stands in the same batch", [
    "record >= firstRecord && ",
    "",
  ]),
  appenderTested(
    "W2",
    "in the first batch of a segment a mark points before its record, at an entry that was replaced",
    ["controlParts * CONTROL_RECORDS", "Math.min(controlParts, 1) * CONTROL_RECORDS"],
  ),
  positionsTested(
    "W2",
    "a long log forgets where entries were written again, and gives those that were replaced",
    ["mark.boundary || previous === undefined", "previous === undefined"],
  ),
  repair("W3", "a torn tail is cut off, and comes back with the next power loss, behind it newer batches", [
    "    await file.truncate(segment.end);\n    await file.sync();",
    "    await file.truncate(segment.end);",
  ]),
  repair("W3", "a torn tail stays, and the next opening finds newer batches behind it", [
    "    if (segment.fileBytes > segment.end || isEmpty) await",
    "    if (segment.fileBytes < segment.end || isEmpty) await",
  ]),
  recovery("W3", "damage in the middle of the last segment cuts off all that follows, acknowledged or not", [
    "    if (survey.batchAt !== null)\n",
    "    if (survey.batchAt === -1)\n",
  ]),
  segmentCursorTested(
    "W3",
    "damage that reaches over two batches is taken for a torn tail, and all that follows is cut off",
    ["batchAt: offset + at };\n", "batchAt: offset + at };\n        if (offset + at > from) break;\n"],
  ),
  recoveryTested("W3", "a segment that is missing is not missed", [
    "header.number < 1 : header.number !== expected) {",
    "header.number < 1 : header.number < 1) {",
  ]),
  writerTested(
    "W3",
    "the last acknowledged batch cannot be told from a torn one, however long ago it was written",
    ["    if (!this.#isSealed && this.#closing === null) this.#sealTimer.written();\n", ""],
  ),
  batchDecoder("W3", "what stands before the damage in a batch is used", [
    "    if (decoded instanceof Damage) return decoded;\n    records.push",
    "    if (decoded instanceof Damage) return records;\n    records.push",
  ]),
  segment("W4", "a segment's name is not on disk when its first record is acknowledged", [
    "  await retryOnEmfile(() => fileSystem.syncDirectory(dir));\n  // Reopened",
    "  // Reopened",
  ]),
  segment("W4", "a segment takes its name while its header is in memory alone", [
    "    await file.sync();\n",
    "",
  ]),
  writer("W5", "what the base covers is deleted while the record of the base is under way", [
    "    await this.#whenDurable(this.append({ group, hardState: null, base, entries: [] }));",
    "    this.append({ group, hardState: null, base, entries: [] });\n    const written = this.#appender.groups.get(group);\n    written?.setBase(base, written.lastIndex);",
  ]),
  compaction("W5", "a segment goes that holds entries above the base", [
    "segment !== null && segment < pin.segment",
    "segment !== null && segment > pin.segment",
  ]),
  compaction("W5", "a crash may bring back an older segment and not the one behind it", [
    "      await retryOnEmfile(() => fileSystem.syncDirectory(dir));\n      segments.shift();",
    "      segments.shift();",
  ]),
  positions("W5", "the segment with the first entry above the base goes along with those below it", [
    "    while ((this.#marks[dropCount + 1]?.index ?? Infinity) <= index + 1) dropCount += 1;",
    "    while ((this.#marks[dropCount]?.index ?? Infinity) <= index + 1) dropCount += 1;",
  ]),
  recoveryByGroups("W5", "a log opens although the oldest entries of its second group are gone", [
    "of this.#groups.values())",
    "of [...this.#groups.values()].slice(0, 1))",
  ]),
  writer("W6", "two writers have one directory", [
    "const lock = await settings.fileSystem.lock(settings.dir);",
    "const lock: DirectoryLock = { release: () => Promise.resolve() };",
  ]),
  recovery("W6", "a segment of an earlier writer is read behind those of a later one", [
    "    if (header.epoch < this.#newestEpoch) throw",
    "    if (header.epoch < 0) throw",
  ]),
  openLog("W6", "two openings write under one epoch", [
    "epoch: recovery.newestEpoch + 1,",
    "epoch: Math.max(1, recovery.newestEpoch),",
  ]),
  writer("W7", "the first append gets the position that means none", [
    "    const seq = this.#lastSeq + 1;",
    "    const seq = this.#lastSeq;",
  ]),
  recovery("W8", "after a restart positions are given that were given before", [
    "    this.#lastSeq = header.lastSeq;\n",
    "",
  ]),
  writer("W8", "what was recovered counts as not durable until the first append (lance #6675)", [
    "new DurabilityNotifier(log.lastSeq)",
    "new DurabilityNotifier(0 * log.lastSeq)",
  ]),
  openLog("W8", "segments and bytes are those of the newest segment alone until it is full", [
    "    appender.segments.unshift(...nonEmptySegments.map(segmentUse));",
    "    appender.segments.unshift(...nonEmptySegments.map(segmentUse).slice(-1));",
  ]),
  fileSystem("W9", "what the system did not take of a write is never written", [
    "    else if (written >= bytes) done(null);",
    "    else if (written > 0) done(null);",
  ]),
  fileSystem("W9", "the rest of a short write overwrites its beginning", [
    "bytes - written, position + written, done",
    "bytes - written, position, done",
  ]),
  writer("W9", "an append that came during a sync stays in the queue until another comes", [
    "    if (this.#queue.length > 0) this.#writeNext();",
    "    if (this.#queue.length > 1) this.#writeNext();",
  ]),
  writtenGroup("W10", "a new segment begins without term and vote", [
    "      encodeHardState(this.group, this.#hardState),",
    "      encodeHardState(this.group, NO_STATE),",
  ]),
  writtenGroup("W10", "a new segment begins without the configuration at the base", [
    "      encodeBase(this.group, this.#base, this.#lastIndex),",
    "      encodeBase(this.group, { ...this.#base, configuration: NO_BASE.configuration }, this.#lastIndex),",
  ]),
  compactionTested("W10", "old segments go while the new one's first batch is under way", [
    "segments.findLast((segment) => segment.isFollowed)",
    "segments.at(-1)",
  ]),
  repair("W11", "what a crash left in the page cache is promised again, and lost with the next power loss", [
    "  if (recovery.lastBatch !== null) await rewrite(fileSystem, recovery.lastBatch);\n",
    "  if (recovery.lastBatch === undefined) await rewrite(fileSystem, recovery.lastBatch);\n",
  ]),
  repairTested(
    "W11",
    "a torn tail that an opening cut and was killed before the sync comes back behind newer batches",
    [
      "    const isEmpty = segment.end === SEGMENT_HEADER_BYTES;",
      "    const isEmpty = segment.end === SEGMENT_HEADER_BYTES && segment.fileBytes > segment.end;",
    ],
  ),
  fileSystem("W12", "a full disk does not end the writer, and what it did not take counts as written", [
    "    if (error !== null) done(error);\n    else if",
    '    if (error !== null) done("code" in error && error.code === "ENOSPC" ? null : error);\n    else if',
  ]),
  appender("C8", "an append counts as durable as soon as it is written", [
    "      segment.file.datasync((syncError) => {",
    "      const early = (done: Completion): void => {\n        segment.file.datasync(() => undefined);\n        done(null);\n      };\n      early((syncError) => {",
  ]),
  writer("C8", "appends that are still in the queue count as durable with the batch before", [
    "    if (last !== undefined) this.durability.advance(last.seq);",
    "    if (last !== undefined) this.durability.advance(this.#lastSeq);",
  ]),
  groupTailTested(
    "R15",
    "once an earlier append is durable, entries are read from the disk that a queued one replaces",
    ["const overwrite of this.#pendingOverwrites)", "const overwrite of this.#pendingOverwrites.slice(-1))"],
  ),
  groupTailTested("R15", "a second overwrite further on makes readable again what the first one replaces", [
    "logIndex(Math.min(this.#stableEnd, from))",
    "from",
  ]),
  groupTailTested(
    "R15",
    "a read that is under way gives what was replaced meanwhile, from the second change of leader on",
    ["this.#overwriteCount += 1;", "this.#overwriteCount = 1;"],
  ),
];
