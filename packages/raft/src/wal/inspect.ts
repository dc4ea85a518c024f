import type { GroupId, LogBase, LogIndex, Term } from "../core/types.js";
import { frameChecksum } from "../frame.js";
import type { Frame } from "../frame.js";
import type { FileSystem } from "./file-system.js";
import { nodeFileSystem } from "./node-file-system.js";
import { BATCH_HEADER_BYTES, RECORD_HEADER_BYTES } from "./record.js";
import type { LogRecord } from "./record.js";
import { RecoveryRun } from "./recovery.js";
import type { ReadBatch, TornTail } from "./recovery.js";
import { segmentNumber } from "./segment.js";
import { StableView } from "./stable-view.js";

/** An entry, a hard state, a base or a seal (an empty batch), as stored in the log. */
export interface InspectedRecord {
  readonly file: string;
  /** The record's location in the file, in bytes. For a seal, the location of its batch. */
  readonly offset: number;
  readonly length: number;
  /** The position (`seq`) of the last append written up to and including this batch. */
  readonly position: number;
  readonly batch: number;
  /** Null for a seal. */
  readonly group: GroupId | null;
  /** Set for entries and bases. */
  readonly index: LogIndex | null;
  /** The term of an entry or base, or the current term of a hard state. */
  readonly term: Term | null;
  readonly type: "command" | "noop" | "configuration" | "hardState" | "base" | "seal";
  /** The checksum of the entry or, for any other record, of the batch that contains it. */
  readonly checksum: number;
}

export interface InspectOptions {
  readonly dir: string;
  /** Called and awaited for each batch whose position is at least `from`, in order. */
  readonly onRecords?: (records: readonly InspectedRecord[]) => void | Promise<void>;
  /** @internal Called and awaited for each append's entries, even if later ones replace them, and for each base. */
  readonly onWritten?: (written: readonly Frame[] | LogBase) => void | Promise<void>;
  readonly from?: number;
  /** Called periodically with the number of bytes read so far. */
  readonly onProgress?: (bytes: number, bytesTotal: number) => void;
  readonly fileSystem?: FileSystem;
}

export interface Inspection {
  readonly segments: number;
  readonly bytes: number;
  readonly batches: number;
  readonly entries: number;
  readonly lastPosition: number;
  readonly epoch: number;
  readonly groups: readonly {
    readonly group: GroupId;
    readonly baseIndex: LogIndex;
    readonly lastIndex: LogIndex;
    readonly term: Term;
  }[];
  /** A batch that a crash tore or that is still being written. Nothing in it was acknowledged (W3). */
  readonly tornTail: {
    readonly file: string;
    readonly offset: number;
    readonly bytes: number;
    readonly expected: string;
    readonly found: string;
  } | null;
}

/**
 * Verifies a whole log as recovery would. It takes no lock and changes nothing, so it can run beside a live node. File
 * system errors are passed on unchanged.
 * @throws {WalCorruptError | WalEpochError | WalFormatError}
 */
export async function inspectLog(options: InspectOptions): Promise<Inspection> {
  const { dir, from = 0, onProgress, onRecords, onWritten } = options;
  const view = await StableView.open(options.fileSystem ?? nodeFileSystem, dir);
  try {
    const totalBytes = view.bytes;
    let batches = 0;
    let entries = 0;
    let finishedBytes = 0;
    const run = new RecoveryRun(dir, async (batch) => {
      batches += 1;
      for (const record of batch.records) if (record.kind === "entries") entries += record.frames.length;
      onProgress?.(finishedBytes + batch.offset + batch.header.length, totalBytes);
      if (onRecords !== undefined && batch.header.lastSeq >= from) await onRecords(recordsOf(batch));
      if (onWritten === undefined) return;
      for (const record of batch.records)
        if (record.kind !== "hardState")
          await onWritten(record.kind === "base" ? record.base : record.frames);
    });
    for (const name of view.names()) {
      const path = `${dir}/${name}`;
      const { bytes, file } = view.file(path);
      await run.readSegment(file, path, segmentNumber(name) ?? 0, bytes);
      finishedBytes += bytes;
      onProgress?.(finishedBytes, totalBytes);
    }
    const { groups, lastSeq, newestEpoch, segments, torn } = run.finish([]);
    return {
      segments: segments.length,
      bytes: totalBytes,
      batches,
      entries,
      lastPosition: lastSeq,
      epoch: newestEpoch,
      groups: [...groups.values()].map(({ written }) => ({
        group: written.group,
        baseIndex: written.base.index,
        lastIndex: written.lastIndex,
        term: written.hardState.currentTerm,
      })),
      tornTail: torn === null ? null : tornTail(torn),
    };
  } finally {
    await view.close();
  }
}

function tornTail({ expected, found, segment }: TornTail): Inspection["tornTail"] {
  const { end, fileBytes, path } = segment;
  return { file: path, offset: end, bytes: fileBytes - end, expected, found };
}

function recordsOf({ bytes, header, offset, path, records }: ReadBatch): InspectedRecord[] {
  const location = { file: path, position: header.lastSeq, batch: header.number };
  const checksum = bytes.readUInt32LE(4);
  if (records.length === 0) {
    const nullFields = { group: null, index: null, term: null };
    return [{ ...location, offset, length: header.length, ...nullFields, type: "seal", checksum }];
  }
  const inspected: InspectedRecord[] = [];
  let at = BATCH_HEADER_BYTES;
  for (const record of records) {
    const length = RECORD_HEADER_BYTES + bytes.readUInt32LE(at + 8);
    if (record.kind === "entries")
      addEntries(inspected, record, { ...location, offset: offset + at + RECORD_HEADER_BYTES });
    else inspected.push({ ...location, offset: offset + at, length, ...stateOf(record), checksum });
    at += length;
  }
  return inspected;
}

function addEntries(
  inspected: InspectedRecord[],
  record: Extract<LogRecord, { kind: "entries" }>,
  location: {
    readonly file: string;
    readonly position: number;
    readonly batch: number;
    readonly offset: number;
  },
): void {
  let { offset } = location;
  for (const frame of record.frames) {
    const { group, index, kind, term } = frame;
    const length = frame.size;
    inspected.push({
      ...location,
      offset,
      length,
      group,
      index,
      term,
      type: kind,
      checksum: frameChecksum(frame),
    });
    offset += length;
  }
}

function stateOf(record: Exclude<LogRecord, { kind: "entries" }>) {
  const { group } = record;
  if (record.kind === "hardState") {
    return { group, index: null, term: record.hardState.currentTerm, type: record.kind };
  }
  return { group, index: record.base.index, term: record.base.term, type: record.kind };
}
