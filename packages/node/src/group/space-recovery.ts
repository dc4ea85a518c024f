import type { ServerId } from "raft-ts";
import { ROOM } from "../base/room.js";
import type { RoomReport } from "../base/room.js";
import type { DiskSpace } from "../data-dir/disk-space.js";
import type { Group } from "./group.js";
import { isStoreGone } from "./upkeep/store-gone.js";

const ROUND_MS = 1_000;
/** A snapshot that did not fit is tried again once the leader's store has shrunk to this part. */
const SHRUNK_PART = 3 / 4;

/** Asks the members how far they have applied the log. Only those answer that have an intact store. */
type AskStores = () => Promise<number[]>;

/**
 * Wins back the space of a full disk (W15). Checkpoints cut the log and start the collection of compacted history. A
 * member that is too full to follow the log never reaches the compaction, so it takes the leader's smaller store instead.
 */
export class SpaceRecovery {
  /** See `RoomReport.storeBytes`. */
  storeBytes = NaN;
  readonly #disk: DiskSpace;
  readonly #rooms: ReadonlyMap<string, RoomReport>;
  readonly #askStores: AskStores;
  readonly #onFailed: (error: unknown) => void;
  #nextMs = 0;
  /** The largest size of the leader's store since this member last tried to fetch it, and its own index then. */
  #tried = { bytes: Infinity, index: -1 };

  constructor(
    disk: DiskSpace,
    rooms: ReadonlyMap<string, RoomReport>,
    askStores: AskStores,
    onFailed: (error: unknown) => void,
  ) {
    this.#disk = disk;
    this.#rooms = rooms;
    this.#askStores = askStores;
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
    if (group.data?.snapshots.lacksRoom === true) await this.#fitSnapshot(group);
    const stranded = progress.filter(({ id, state }) => state !== "snapshot" && this.isStranded(id));
    // A snapshot holds compacted history until that is collected, which begins at a checkpoint (S4).
    const isCompacted = (store?.compactionFloor ?? 0) > (store?.checkpointed?.floor ?? 0);
    if (!this.#disk.admits || isCompacted || stranded.length > 0) await group.checkpoint();
    // The member answers no append, so the core would never notice that the entries that it lacks are gone.
    for (const { id: peer } of stranded) group.happened({ kind: "unreachable", peer });
  }

  async #fitSnapshot(group: Group): Promise<void> {
    const index = group.appliedIndex;
    const bytes = this.#rooms.get(group.status.leader ?? "")?.storeBytes ?? NaN;
    if (Number.isNaN(bytes)) return;
    const mayFit = index !== this.#tried.index || bytes < SHRUNK_PART * this.#tried.bytes;
    if (mayFit || bytes > this.#tried.bytes) this.#tried = { bytes, index };
    if (mayFit) group.data?.snapshots.retry();
    else if (bytes < this.storeBytes + this.#disk.headroomBytes)
      giveUpIfSpare(group, await this.#askStores());
  }
}

/**
 * A majority once held what this store does, but may have lost it since. Only stores that are ahead count, so that two
 * members never rely on each other.
 */
function giveUpIfSpare({ data, healing, status }: Group, appliedIndexes: readonly number[]): void {
  const { configuration, incomingSnapshot, lastIndex } = status;
  const copies = appliedIndexes.filter((index) => index > lastIndex).length;
  const isSpare = 2 * copies > Math.max(2, configuration.voters.length, configuration.outgoing.length);
  const isOutdated = (incomingSnapshot?.index ?? 0) > lastIndex;
  if (isOutdated && isSpare && data?.snapshots.lacksRoom === true) healing?.giveUpStore();
}
