import { simulator } from "@raftkv/base";
import type { GroupId } from "../core/types.js";
import type { SegmentUse } from "./appender.js";
import type { WalEventHandler } from "./events.js";
import type { FileSystem } from "./file-system.js";
import { retryOnEmfile, temporaryPath } from "./segment.js";
import type { WrittenGroup } from "./written-group.js";

export interface CompactionOptions {
  readonly fileSystem: FileSystem;
  readonly dir: string;
  /** Ordered by number. Shared with the appender, which adds segments while compaction removes them. */
  readonly segments: SegmentUse[];
  /** The files waiting to be recycled. Shared with the appender, which takes them for new segments. */
  readonly spares: string[];
  readonly groups: ReadonlyMap<GroupId, WrittenGroup>;
  readonly onEvent: WalEventHandler;
}

export interface DeletedSegments {
  readonly segments: number;
  /** The bytes that were in use in the deleted segments. */
  readonly bytes: number;
}

/** The oldest segment that must be kept, and the group that needs its entries, if any. */
export interface Pin {
  readonly segment: number;
  readonly group: GroupId | null;
}

/**
 * Deletes whole segments that no group needs any more (W5). A group needs the segment that holds its first entry above
 * the durable base, and all later segments. A group's term, vote, base and configuration never keep an old segment
 * alive, because every segment starts with a copy of that state (W10).
 */
export class Compaction {
  readonly #options: CompactionOptions;
  #running: Promise<unknown> = Promise.resolve();

  constructor(options: CompactionOptions) {
    this.#options = options;
  }

  pin(): Pin {
    const { groups, segments } = this.#options;
    // A segment's first batch copies the state of all groups, which allows deleting older segments. Recovery may
    // discard the log's last batch as torn, so the copy counts only after another batch has been written.
    const last = segments.findLast((segment) => segment.isFollowed);
    let pin: Pin = { segment: last?.number ?? 0, group: null };
    for (const group of groups.values()) {
      const segment = group.firstSegment;
      if (segment !== null && segment < pin.segment) pin = { segment, group: group.group };
    }
    return pin;
  }

  /**
   * Deletes the segments that are no longer needed, oldest first, until `stopped` returns true. Each unlink is synced
   * before the next, so a crash leaves no gap. Up to `sparesMax` files are kept under a temporary name for recycling
   * (W13). Concurrent calls are serialized.
   */
  run(stopped: () => boolean, sparesMax: number): Promise<DeletedSegments> {
    const run = this.#running.then(() => this.#delete(stopped, sparesMax));
    this.#running = run.catch(() => undefined);
    return run;
  }

  async idle(): Promise<void> {
    await this.#running;
  }

  async #delete(stopped: () => boolean, sparesMax: number): Promise<DeletedSegments> {
    const { dir, fileSystem, onEvent, segments, spares } = this.#options;
    for (const spare of spares.splice(sparesMax)) await fileSystem.unlink(spare);
    let count = 0;
    let bytes = 0;
    for (let oldest = segments[0]; oldest !== undefined && !stopped(); [oldest] = segments) {
      if (oldest.number >= this.pin().segment) break;
      const spare = oldest.isRecyclable && spares.length < sparesMax ? temporaryPath(oldest.path) : null;
      if (spare !== null) await fileSystem.link(oldest.path, spare);
      simulator?.mark("a segment is about to be deleted");
      await fileSystem.unlink(oldest.path);
      await retryOnEmfile(() => fileSystem.syncDirectory(dir));
      segments.shift();
      // The unlink is durable now. No crash can bring the file back as a segment, so it is safe to overwrite.
      if (spare !== null) spares.push(spare);
      count += 1;
      bytes += oldest.bytes;
      onEvent({ kind: "segment-deleted", file: oldest.path, number: oldest.number, bytes: oldest.bytes });
    }
    return { segments: count, bytes };
  }
}
