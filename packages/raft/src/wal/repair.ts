import { simulator } from "@raftkv/base";
import type { WalEventHandler } from "./events.js";
import { writeAll } from "./file-system.js";
import type { FileSystem } from "./file-system.js";
import { BATCH_HEADER_BYTES } from "./record.js";
import type { FoundSegment, LastBatch, Recovery } from "./recovery.js";
import { SEGMENT_HEADER_BYTES } from "./segment.js";

/**
 * Makes the recovered log durable before anything relies on it. The torn tail is truncated (W3) and the last valid
 * batch is rewritten in place (W11). Unused preallocated space is freed, so that each restart does not waste a segment.
 * The directory itself is synced later, when the next segment is created.
 */
export async function repair(
  fileSystem: FileSystem,
  recovery: Recovery,
  onEvent: WalEventHandler,
): Promise<void> {
  if (recovery.torn !== null) {
    const { segment, expected, found } = recovery.torn;
    const bytes = segment.fileBytes - segment.end;
    onEvent({ kind: "tail-cut", file: segment.path, offset: segment.end, bytes, expected, found });
    simulator?.mark("a torn tail is cut off the log");
    await blankHead(fileSystem, segment);
  }
  if (recovery.lastBatch !== null) await rewrite(fileSystem, recovery.lastBatch);
  for (const segment of recovery.segments) {
    // An earlier recovery may have been killed after truncating a segment but before syncing it. Such a segment is
    // either empty or holds the last batch. `rewrite` has just synced the last batch's segment. An empty segment is
    // synced by `cut`, so it is cut even if it already has the right size.
    const isEmpty = segment.end === SEGMENT_HEADER_BYTES;
    if (segment.fileBytes > segment.end || isEmpty) await cut(fileSystem, segment);
  }
  simulator?.mark("a start removes a half-prepared or spare segment", recovery.temporaries.length > 0);
  for (const path of recovery.temporaries) await fileSystem.unlink(path);
}

/**
 * Deletes the segments that have no batch, and returns the others. An empty segment may be the only record of the last
 * writer epoch (W6). Call this function only after a new segment has been created with the next epoch.
 */
export async function removeEmpty(
  fileSystem: FileSystem,
  dir: string,
  segments: readonly FoundSegment[],
): Promise<FoundSegment[]> {
  const empty = segments.filter((segment) => segment.end === SEGMENT_HEADER_BYTES);
  for (const segment of empty) await fileSystem.unlink(segment.path);
  if (empty.length > 0) await fileSystem.syncDirectory(dir);
  return segments.filter((segment) => segment.end > SEGMENT_HEADER_BYTES);
}

/** Rewrites the batch unchanged, because it may have been in the page cache but not on disk (W11). */
async function rewrite(fileSystem: FileSystem, batch: LastBatch): Promise<void> {
  const file = await fileSystem.open(batch.path, "write");
  try {
    const bytes = Buffer.allocUnsafeSlow(batch.length);
    const read = await file.read(bytes, batch.offset);
    if (read !== batch.length) throw new Error(`${batch.path} became shorter while it was opened`);
    await writeAll(file, [bytes], batch.offset);
    // A full fsync, because fdatasync need not persist an earlier truncation.
    await file.sync();
  } finally {
    await file.close();
  }
}

/**
 * Zeroes the torn batch's header before truncating. Otherwise a power loss during the truncation could leave a file
 * that ends inside a batch, which recovery treats as corruption (W4).
 */
async function blankHead(fileSystem: FileSystem, { end, fileBytes, path }: FoundSegment): Promise<void> {
  const file = await fileSystem.open(path, "write");
  try {
    await writeAll(file, [Buffer.alloc(Math.min(BATCH_HEADER_BYTES, fileBytes - end))], end);
    await file.sync();
  } finally {
    await file.close();
  }
}

async function cut(fileSystem: FileSystem, segment: FoundSegment): Promise<void> {
  const file = await fileSystem.open(segment.path, "write");
  try {
    await file.truncate(segment.end);
    await file.sync();
  } finally {
    await file.close();
  }
}
