import type { SpaceReport } from "../../base/space-level.js";
import type { DiskSpace } from "../../data-dir/disks/disk-space.js";
import type { Group } from "../group.js";
import { isStoreGone } from "../upkeep/store-gone.js";

const LOOK_MS = 1_000;
/** A store is measured this rarely, because it takes long to grow by a noticeable part of its disk. */
const MEASURE_MS = 5_000;
const MARGIN = 1 / 16;

/** Says that the disk has no room for a snapshot next to the store. */
export interface SnapshotShortage {
  /** The space that a snapshot needs. */
  readonly neededBytes: number;
  /** The space that is free. */
  readonly freeBytes: number;
  /** True if the member needs the snapshot now. */
  readonly isWaiting: boolean;
}

/** Judges whether this member's disk has space for a second store, so that the operator can act before it is needed. */
export class SnapshotSpace {
  shortage: SnapshotShortage | null = null;
  readonly #disk: DiskSpace;
  readonly #reports: ReadonlyMap<string, SpaceReport>;
  readonly #onFailed: (error: unknown) => void;
  /** Is Infinity during a look, so that looks do not overlap. */
  #lookAtMs = 0;
  #ownBytes = 0;
  #measureAtMs = 0;
  /** The free space at the last retry, so that a wrong estimate cannot fill the disk again and again. */
  #retriedAtBytes = 0;

  constructor(
    disk: DiskSpace,
    reports: ReadonlyMap<string, SpaceReport>,
    onFailed: (error: unknown) => void,
  ) {
    this.#disk = disk;
    this.#reports = reports;
    this.#onFailed = onFailed;
  }

  tick(nowMs: number, group: Group): void {
    if (nowMs < this.#lookAtMs) return;
    this.#lookAtMs = Infinity;
    this.#look(nowMs, group)
      .catch((error: unknown) => {
        if (!isStoreGone(error)) this.#onFailed(error);
      })
      .finally(() => (this.#lookAtMs = nowMs + LOOK_MS));
  }

  async #look(nowMs: number, group: Group): Promise<void> {
    const { freeBytes, reserveBytes, totalBytes } = this.#disk.ofStore;
    const isWaiting = group.data?.snapshots.lacksSpace === true;
    const { configuration, incomingSnapshot, leader } = group.status;
    const { learners, voters } = configuration;
    const isArriving = incomingSnapshot !== null && !isWaiting;
    // An arriving snapshot takes free space itself. Another attempt with no more space than the last will fail too.
    if (isArriving) {
      const hasMoreSpace = freeBytes >= (this.shortage?.neededBytes ?? 0);
      if (hasMoreSpace || this.shortage?.isWaiting === false) this.shortage = null;
      return;
    }
    // The store is no larger than all that is on its disk, which spares most members the measuring.
    const mayLack = totalBytes - freeBytes + reserveBytes > freeBytes && voters.length + learners.length > 1;
    if (!mayLack) this.#ownBytes = 0;
    else if (nowMs >= this.#measureAtMs) {
      this.#measureAtMs = nowMs + MEASURE_MS;
      const sizes = await group.data?.replica.store?.sizes();
      this.#ownBytes = sizes === undefined ? 0 : sizes.historyBytes + sizes.latestBytes;
    }
    // The leader reports NaN until it has measured its store.
    const leaderBytes = this.#reports.get(leader ?? "")?.storeBytes || 0;
    const storeBytes = Math.max(this.#ownBytes, isWaiting ? leaderBytes : 0);
    // A snapshot that has not fitted is larger than the free space, even if the leader has not said how large.
    const neededBytes = reserveBytes + (isWaiting && storeBytes === 0 ? freeBytes : storeBytes);
    // A warning ends only with a margin, since merges and log segments come and go.
    const marginBytes = this.shortage === null ? 0 : storeBytes * MARGIN;
    const lacks = isWaiting || (storeBytes > 0 && neededBytes + marginBytes > freeBytes);
    this.#retryIfSpaceWasAdded(group, isWaiting, neededBytes + storeBytes * MARGIN);
    this.shortage = lacks ? { neededBytes, freeBytes, isWaiting } : null;
  }

  /** The receiver would wait a minute, during which the cluster may be down. */
  #retryIfSpaceWasAdded(group: Group, isWaiting: boolean, neededBytes: number): void {
    const { freeBytes } = this.#disk.ofStore;
    if (!isWaiting) this.#retriedAtBytes = 0;
    if (!isWaiting || freeBytes <= Math.max(neededBytes, this.#retriedAtBytes * (1 + MARGIN))) return;
    this.#retriedAtBytes = freeBytes;
    group.data?.snapshots.retry();
  }
}
