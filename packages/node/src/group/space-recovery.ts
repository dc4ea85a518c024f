import type { ServerId } from "raft-ts";
import { ROOM } from "../base/room.js";
import type { RoomReport } from "../base/room.js";
import type { DiskSpace } from "../data-dir/disk-space.js";
import type { Group } from "./group.js";
import { isStoreGone } from "./upkeep/store-gone.js";

const ROUND_MS = 1_000;
/** A snapshot that did not fit is tried again once the leader's store has shrunk to this part. */
const SHRUNK_PART = 3 / 4;

/**
 * Wins back the space of a full disk (W15). Checkpoints cut the log and start the collection of compacted history. A
 * member that is too full to follow the log never reaches the compaction, so it takes the leader's smaller store instead.
 */
export class SpaceRecovery {
  /** See `RoomReport.storeBytes`. */
  storeBytes = NaN;
  readonly #disk: DiskSpace;
  readonly #rooms: ReadonlyMap<string, RoomReport>;
  readonly #onFailed: (error: unknown) => void;
  #nextMs = 0;
  /** The largest size of the leader's store since this member last tried to fetch it, and its own index then. */
  #tried = { bytes: Infinity, index: -1 };

  constructor(disk: DiskSpace, rooms: ReadonlyMap<string, RoomReport>, onFailed: (error: unknown) => void) {
    this.#disk = disk;
    this.#rooms = rooms;
    this.#onFailed = onFailed;
  }

  /** Returns whether a member has no room for the log, but would have room with this node's store in place of its own. */
  isStranded(member: ServerId): boolean {
    const report = this.#rooms.get(member);
    return report?.room === ROOM.none && this.storeBytes < report.storeBytes + report.headroomBytes;
  }

  tick(nowMs: number, group: Group): void {
    if (nowMs < this.#nextMs) return;
    this.#nextMs = Infinity;
    this.#round(group)
      .catch((error: unknown) => {
        if (!isStoreGone(error)) this.#onFailed(error);
      })
      .finally(() => (this.#nextMs = nowMs + ROUND_MS));
  }

  async #round(group: Group): Promise<void> {
    const { progress } = group.status;
    const mayLackRoom =
      !this.#disk.admits ||
      group.data?.snapshots.lacksRoom === true ||
      progress.some(({ id }) => (this.#rooms.get(id)?.storeBytes ?? NaN) >= 0);
    const store = group.data?.replica.store;
    const sizes = mayLackRoom ? await store?.sizes() : undefined;
    // A follower without a usable store reports 0, so that the leader reports its own size.
    const unknown = mayLackRoom && !group.leads ? 0 : NaN;
    this.storeBytes = sizes === undefined ? unknown : sizes.historyBytes + sizes.latestBytes;
    if (!mayLackRoom) return;
    if (group.data?.snapshots.lacksRoom === true) this.#fitSnapshot(group);
    const stranded = progress.filter(({ id, state }) => state !== "snapshot" && this.isStranded(id));
    // A snapshot holds compacted history until that is collected, which begins at a checkpoint (S4).
    const isCompacted = (store?.compactionFloor ?? 0) > (store?.checkpointed?.floor ?? 0);
    if (!this.#disk.admits || isCompacted || stranded.length > 0) await group.checkpoint();
    // The member answers no append, so the core would never notice that the entries that it lacks are gone.
    for (const { id: peer } of stranded) group.happened({ kind: "unreachable", peer });
  }

  #fitSnapshot({ appliedIndex: index, data, healing, status }: Group): void {
    const { configuration, incomingSnapshot, lastIndex, leader } = status;
    const bytes = this.#rooms.get(leader ?? "")?.storeBytes ?? NaN;
    if (Number.isNaN(bytes)) return;
    const mayFit = index !== this.#tried.index || bytes < SHRUNK_PART * this.#tried.bytes;
    if (mayFit || bytes > this.#tried.bytes) this.#tried = { bytes, index };
    // A snapshot beyond this member's log was committed by a majority of the others. They hold all that this store does,
    // unless one of them is a witness.
    const isOutdated = (incomingSnapshot?.index ?? 0) > lastIndex && configuration.witnesses.length === 0;
    if (mayFit) data?.snapshots.retry();
    else if (isOutdated && bytes < this.storeBytes + this.#disk.headroomBytes) healing?.giveUpStore();
  }
}
