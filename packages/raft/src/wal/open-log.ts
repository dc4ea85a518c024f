import type { GroupId } from "../core/types.js";
import { WalAppender } from "./appender.js";
import type { SegmentUse } from "./appender.js";
import type { LogWriterOptions } from "./options.js";
import { recover } from "./recovery.js";
import type { FoundSegment, RecoveredLog } from "./recovery.js";
import { removeEmpty, repair } from "./repair.js";

export interface OpenedLog {
  readonly appender: WalAppender;
  readonly groups: ReadonlyMap<GroupId, RecoveredLog>;
  readonly lastSeq: number;
}

/**
 * Opens the log in a locked directory. Recovers the contents, makes them durable, and claims the next writer epoch by
 * starting a new segment with every group's state (W6, W10, W11).
 *
 * The new segment's first batch also protects the recovered batches. Recovery silently discards a damaged batch only if
 * it is the last one, so later damage to a recovered batch is reported as corruption (W3).
 */
export async function openLog(options: Required<LogWriterOptions>): Promise<OpenedLog> {
  const { fileSystem, dir, onEvent, onProgress } = options;
  const recovery = await recover(fileSystem, dir, onProgress);
  await repair(fileSystem, recovery, onEvent);
  const groups = new Map([...recovery.groups].map(([group, log]) => [group, log.written]));
  const appender = new WalAppender({
    fileSystem,
    dir,
    segmentBytes: options.segmentBytes,
    epoch: recovery.newestEpoch + 1,
    nextNumber: (recovery.segments.at(-1)?.number ?? 0) + 1,
    nextBatch: recovery.lastBatchNumber + 1,
    lastSeq: recovery.lastSeq,
    groups,
    clock: options.clock,
    onEvent,
    onSynced: options.onSynced,
  });
  try {
    await writeFirstBatch(appender);
    // An empty segment may have been the only record of the last epoch, so it is deleted only now (W6).
    const nonEmptySegments = await removeEmpty(fileSystem, dir, recovery.segments);
    appender.segments.unshift(...nonEmptySegments.map(segmentUse));
  } catch (error) {
    await appender.close();
    throw error;
  }
  return { appender, groups: recovery.groups, lastSeq: recovery.lastSeq };
}

function writeFirstBatch(appender: WalAppender): Promise<void> {
  return new Promise((resolve, reject) => {
    appender.append([], (error) => (error === null ? resolve() : reject(error)));
  });
}

/**
 * Describes a recovered segment to the appender. The segment is "followed", because the new segment's first batch comes
 * after it. It cannot be recycled, because `repair` has truncated its file to the bytes in use (W13).
 */
function segmentUse(segment: FoundSegment): SegmentUse {
  return {
    number: segment.number,
    path: segment.path,
    epoch: segment.epoch,
    seed: segment.seed,
    bytes: segment.end,
    isFollowed: true,
    isRecyclable: false,
  };
}
