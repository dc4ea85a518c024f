import type { Store } from "@raftkv/store";
import type { ServerId } from "raft-ts";
import { SPACE } from "../base/space-level.js";
import type { SpaceReport } from "../base/space-level.js";
import type { DiskSpace } from "../data-dir/disks/disk-space.js";
import type { Group } from "./group.js";
import type { GroupSnapshots } from "./snapshot/group-snapshots.js";
import { isStoreGone } from "./upkeep/store-gone.js";

const ROUND_MS = 1_000;
/** The `storeBytes` of a member that sees no lack of space. Every comparison with it is false. */
const UNMEASURED = NaN;
/** A snapshot that did not fit is tried again once the leader's store has shrunk to this fraction of its size. */
const SHRUNK_PART = 3 / 4;

interface CrowdedGroup extends Pick<Group, "leads" | "appliedIndex" | "status" | "checkpoint" | "step"> {
  readonly healing: { giveUpStore(): void } | null;
  readonly data: {
    readonly snapshots: Pick<GroupSnapshots, "lacksSpace" | "retry">;
    readonly replica: {
      readonly store:
        | (Pick<Store, "sizes" | "compactionFloor"> & {
            readonly checkpointed: { readonly floor: number } | null;
          })
        | null;
    };
  } | null;
}

type Disk = Pick<DiskSpace, "admits" | "headroomBytes" | "isFullElsewhere">;

/** Returns the applied indexes of the members that answer. A member answers only if its store is intact. */
type AskStores = () => Promise<number[]>;

/**
 * Frees space when a disk is full (W15). It runs once a second on every member, and has two means:
 * - It takes checkpoints, which compact the log and start the removal of compacted history.
 * - A member that is too full to accept entries never receives the `compact` command that would shrink its store. Once
 *   the leader's store is small enough to help, that member is called stranded, and gets it as a snapshot.
 *
 * Members send each other a `SpaceReport`, which includes their `storeBytes`. That size is also a signal: a follower
 * that lacks space reports its size, the leader then reports its own, and both can tell whether a snapshot would fit.
 */
export class SpaceRecovery {
  /** The size of this node's store. It is `UNMEASURED` unless some member may lack space. */
  storeBytes = UNMEASURED;
  readonly #disk: Disk;
  readonly #spaceReports: ReadonlyMap<string, SpaceReport>;
  readonly #askStores: AskStores;
  readonly #onFailed: (error: unknown) => void;
  /** Infinity while a round is running, so that rounds do not overlap. */
  #nextRoundMs = 0;
  /**
   * Describes the last attempt to fetch a snapshot. `index` is this member's applied index at that attempt, and `bytes`
   * is the largest size that the leader's store has had since. Before the first attempt, no applied index matches.
   */
  #lastAttempt = { bytes: Infinity, index: -1 };

  constructor(
    disk: Disk,
    spaceReports: ReadonlyMap<string, SpaceReport>,
    askStores: AskStores,
    onFailed: (error: unknown) => void,
  ) {
    this.#disk = disk;
    this.#spaceReports = spaceReports;
    this.#askStores = askStores;
    this.#onFailed = onFailed;
  }

  /** Returns whether a member has no space for the log, but would have space with this node's store in place of its own. */
  isStranded(member: ServerId): boolean {
    // `headroomBytes` is negative on a full disk.
    const report = this.#spaceReports.get(member);
    return report?.level === SPACE.none && this.storeBytes < report.storeBytes + report.headroomBytes;
  }

  tick(nowMs: number, group: CrowdedGroup): void {
    if (nowMs < this.#nextRoundMs) return;
    this.#nextRoundMs = Infinity;
    this.#round(group)
      .catch((error: unknown) => {
        if (!isStoreGone(error)) this.#onFailed(error);
      })
      .finally(() => (this.#nextRoundMs = nowMs + ROUND_MS));
  }

  async #round(group: CrowdedGroup): Promise<void> {
    const { progress } = group.status;
    if (!this.#lacksSpace(group) && !progress.some(({ id }) => this.#reportsSize(id))) {
      this.storeBytes = UNMEASURED;
      return;
    }

    const store = group.data?.replica.store;
    const sizes = await store?.sizes();
    if (sizes !== undefined) this.storeBytes = sizes.historyBytes + sizes.latestBytes;
    else if (group.leads) this.storeBytes = UNMEASURED;
    // A follower without a usable store must still give the signal.
    else this.storeBytes = 0;

    if (group.data?.snapshots.lacksSpace === true) await this.#fitSnapshot(group);

    const strandedMembers = progress.filter(({ id, state }) => state !== "snapshot" && this.isStranded(id));
    // The store keeps compacted history, and puts it into snapshots, until a checkpoint starts its removal (S4).
    const hasNewCompaction = (store?.compactionFloor ?? 0) > (store?.checkpointed?.floor ?? 0);
    if (!this.#disk.admits || hasNewCompaction || strandedMembers.length > 0) await group.checkpoint();

    // A stranded member answers no append, so the core would never notice by itself that the member needs a snapshot.
    for (const { id: peer } of strandedMembers) group.step({ kind: "unreachable", peer });
  }

  /** Whether this member's disk is too full for client writes, or for the snapshot that it needs. */
  #lacksSpace(group: CrowdedGroup): boolean {
    return !this.#disk.admits || group.data?.snapshots.lacksSpace === true;
  }

  #reportsSize(member: ServerId): boolean {
    return (this.#spaceReports.get(member)?.storeBytes ?? UNMEASURED) >= 0;
  }

  /**
   * Handles a snapshot that did not fit on this disk. It retries if the snapshot may fit now. Otherwise it considers
   * deleting this member's store, if the snapshot would fit in its place.
   */
  async #fitSnapshot(group: CrowdedGroup): Promise<void> {
    const index = group.appliedIndex;
    const leaderBytes = this.#spaceReports.get(group.status.leader ?? "")?.storeBytes ?? UNMEASURED;
    if (Number.isNaN(leaderBytes)) return;
    const hasAppliedSince = index !== this.#lastAttempt.index;
    const hasLeaderShrunk = leaderBytes < SHRUNK_PART * this.#lastAttempt.bytes;
    if (hasAppliedSince || hasLeaderShrunk) {
      this.#lastAttempt = { bytes: leaderBytes, index };
      group.data?.snapshots.retry();
      return;
    }
    if (leaderBytes > this.#lastAttempt.bytes) this.#lastAttempt = { bytes: leaderBytes, index };
    const fitsInPlaceOfStore = leaderBytes < this.storeBytes + this.#disk.headroomBytes;
    if (fitsInPlaceOfStore && !this.#disk.isFullElsewhere)
      giveUpStoreIfRedundant(group, await this.#askStores());
  }
}

/**
 * Deletes this member's store to make room for a snapshot, if enough other members have a newer one: as many as make a
 * majority, and at least two. A majority once had this store's data, but may have lost it since. Only stores that are
 * ahead of this member's log count, so that two members never rely on each other's copy.
 */
function giveUpStoreIfRedundant(
  { data, healing, status }: CrowdedGroup,
  appliedIndexes: readonly number[],
): void {
  const { configuration, incomingSnapshot, lastIndex } = status;
  const newerCopies = appliedIndexes.filter((index) => index > lastIndex).length;
  const hasEnoughCopies =
    2 * newerCopies > Math.max(2, configuration.voters.length, configuration.outgoing.length);
  const isOutdated = (incomingSnapshot?.index ?? 0) > lastIndex;
  if (isOutdated && hasEnoughCopies && data?.snapshots.lacksSpace === true) healing?.giveUpStore();
}
