import { join } from "node:path";
import { simulator } from "@raftkv/base";
import { fileSystemSpace } from "@raftkv/store";
import type { FileSystemSpace } from "@raftkv/store";
import { SPACE } from "../../base/space-level.js";
import type { SpaceLevel } from "../../base/space-level.js";
import { Periodic } from "../../scheduling/periodic.js";
import type { Logger } from "../../log-lines/logger.js";
import type { FileSystems } from "./file-systems.js";

export type { FileSystemSpace } from "@raftkv/store";

export interface DiskSpaceOptions {
  readonly directory: string;
  /** Defaults to the file system of `directory` alone. */
  readonly fileSystems?: Pick<FileSystems, "folders" | "ofStore">;
  readonly segmentBytes: number;
  readonly reserveBytes: number;
  readonly checkIntervalMs: number;
  /** The interval while the node writes nothing and has space to spare. Defaults to `checkIntervalMs`. */
  readonly idleIntervalMs?: number;
  /** Returns the bytes of accepted writes that have not reached the disk yet. */
  readonly inflightBytes: () => number;
  /** Returns the bytes of the entries that are in the log, but not yet in the store. */
  readonly unappliedBytes: () => number;
  /** Returns whether those entries wait for a snapshot. It may use their space, since it frees that of the old store. */
  readonly isHealing?: () => boolean;
  /** Returns whether the log has already allocated the segment that the thresholds set aside for it. */
  readonly hasNextSegment: () => boolean;
  readonly logger: Logger;
  /** Called when the node starts rejecting client writes. */
  readonly onFull: () => void;
  readonly statfs?: ((path: string) => Promise<FileSystemSpace>) | undefined;
}

/** Each written byte may be stored three times at once: in the Raft log, in LevelDB's log and in a table. */
export const COPIES = 3;

/** To prevent flapping, recovery requires free space to exceed the threshold by this fraction. */
const HYSTERESIS = 1 / 16;

/** Operators need time to react, so they are warned when a tenth of the disk is free, or 4 GiB if that is less. */
const WARNING = { part: 1 / 10, bytesMax: 4 * 1024 ** 3 };

/**
 * The thresholds for inodes use the same formula as those for bytes, so these are counts of files. The reserve is for
 * the files that a few checkpoints and merges create.
 */
const INODES = { reserveBytes: 256, segmentBytes: 2 };

/** The free and the total inodes, as `statfs` names them. `files` is 0 if the file system does not limit them. */
type InodeCounts = Readonly<Record<"ffree" | "files", number>>;

/**
 * The free bytes that each use of the disk requires, from most to least: optional data (`spare`), client writes,
 * deletions, compactions and renewals (`upkeep`), and the next chunk of an incoming snapshot.
 */
export type SpaceThresholds = Readonly<Record<(typeof USES)[number], number>>;
const USES = ["spare", "writes", "deletes", "upkeep", "snapshot"] as const;

/**
 * Computes the thresholds. The node needs one whole log segment to store its term and vote, and a reserve for one
 * checkpoint. The reserve is capped at half of the file system, because with half of the disk free, LevelDB can rewrite
 * all of its data.
 *
 * `spare` leaves time for a checkpoint to free space before writes are rejected. A follower takes all entries down to
 * `upkeep`, so that it can store whatever the leader accepted before it learned of the shortage. A snapshot may use
 * even more of the disk, because a member that no longer takes entries has no other way to shrink its store.
 */
export function watermarks(
  totalBytes: number,
  { reserveBytes, segmentBytes }: Pick<DiskSpaceOptions, "reserveBytes" | "segmentBytes">,
): SpaceThresholds {
  const reserve = Math.min(reserveBytes, totalBytes / 2);
  const writesBytes = reserve + segmentBytes;
  return {
    spare: writesBytes + Math.min(reserveBytes, totalBytes / 8),
    writes: writesBytes,
    deletes: reserve * (3 / 4) + segmentBytes,
    upkeep: reserve * (3 / 8) + segmentBytes,
    snapshot: reserve / 4 + segmentBytes,
  };
}

/**
 * Monitors free space in the data directory (W12), because an ENOSPC in the log or LevelDB would be fatal (W1). It
 * checks periodically, and also as soon as recent writes may have crossed a threshold. If the directory spans several
 * file systems, the one that is closest to refusing writes decides.
 */
export class DiskSpace {
  /** The file system of the store, and the bytes that an incoming snapshot must leave free there. */
  ofStore = { totalBytes: 0, freeBytes: Infinity, reserveBytes: 0 };
  /** Each file system as of the last check, named by a folder on it. The directory's own is the first, and is named "". */
  disks: readonly { readonly folder: string; readonly freeBytes: number }[] = [{ folder: "", freeBytes: 0 }];
  /** The folder whose file system has decided the last check, relative to the directory. */
  #folder = "";
  /** The store's headroom at the last check, or null if its own file system has decided that check. */
  #otherHeadroomBytes: number | null = null;
  readonly #options: DiskSpaceOptions;
  readonly #statfs: (path: string) => Promise<FileSystemSpace>;
  #freeBytes = 0;
  /** The part of `#freeBytes` that accepted writes and unapplied entries will take. */
  #pendingBytes = 0;
  #warningBytes = 0;
  /** The estimated space used since the last check. */
  #spentBytes = 0;
  #thresholds: SpaceThresholds = { spare: 0, writes: 0, deletes: 0, upkeep: 0, snapshot: 0 };
  /** For each use, whether the last check found enough bytes and inodes. */
  readonly #allows = { spare: true, writes: true, deletes: true, upkeep: true, snapshot: true };
  /** The disk is checked at once if the estimate of its free space falls below this. */
  #recheckBelowBytes = -Infinity;
  /** The free bytes above the `upkeep` threshold at the last check, or Infinity until one has succeeded. */
  #bytesForEntries = Infinity;
  /** The inodes at the last check, or null if the file system does not limit them. */
  #inodes: { readonly free: number; readonly needed: number; readonly areLow: boolean } | null = null;
  #isChecking = false;
  #warnedOfFailure = false;
  #warnedOfGuess = false;
  #timer: Periodic | null = null;
  /** Whether the timer runs at `idleIntervalMs`. */
  #isIdle = false;
  /** Whether `spend` was called since the timer last fired. */
  #hasWritten = false;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
    this.#statfs = options.statfs ?? fileSystemSpace;
  }

  /** Resolves after the first check, and keeps checking until `close`. */
  async watch(): Promise<void> {
    await this.#check();
    this.#restartTimer(false);
  }

  /** The free space of the directory's own file system. */
  get freeBytes(): number {
    return this.disks[0]?.freeBytes ?? 0;
  }

  /** Names the folder that is a disk of its own and has the least space, or is null if the directory's disk has. */
  get tightestFolder(): { readonly name: string; readonly freeBytes: number } | null {
    return this.#folder === "" ? null : { name: this.#folder, freeBytes: this.#freeBytes };
  }

  /** Is true if writes are refused for the sake of a disk that does not hold the store. A smaller store cannot help. */
  get isFullElsewhere(): boolean {
    return !this.admits && this.#otherHeadroomBytes !== null;
  }

  get thresholds(): SpaceThresholds {
    return this.#thresholds;
  }

  /** Names the resource that is running out, or is null while there is space to spare. */
  get low(): "bytes" | "inodes" | null {
    if (this.hasSpare && this.#freeBytes >= this.#warningBytes) return null;
    return this.#inodes?.areLow === true ? "inodes" : "bytes";
  }

  get level(): SpaceLevel {
    const { deletes, upkeep, writes } = this.#allows;
    if (writes) return SPACE.writes;
    if (deletes) return SPACE.deletes;
    return upkeep ? SPACE.upkeep : SPACE.none;
  }

  /** Whether client writes are accepted. */
  get admits(): boolean {
    return this.#allows.writes;
  }

  /** Whether entries from the leader are accepted and acknowledged. */
  get takesEntries(): boolean {
    return this.#allows.upkeep;
  }

  /** Estimates how many bytes of entries still fit. A burst can arrive faster than the disk is checked. */
  get entryBytesMax(): number {
    return this.takesEntries ? (this.#bytesForEntries - this.#spentBytes) / COPIES : 0;
  }

  get takesSnapshot(): boolean {
    return this.#allows.snapshot;
  }

  /** Whether there is enough space to keep optional data, such as spare log segments. */
  get hasSpare(): boolean {
    return this.#allows.spare;
  }

  get surplusBytes(): number {
    return this.hasSpare
      ? Math.max(0, this.#freeBytes - Math.max(this.#warningBytes, this.#thresholds.spare))
      : 0;
  }

  /** The free space required to accept client writes. */
  get neededBytes(): number {
    return withHysteresis(this.#thresholds.writes, this.admits);
  }

  /** Estimates the store's free bytes beyond those that writes need. No number of bytes helps if inodes are lacking. */
  get headroomBytes(): number {
    // The thresholds are 0 until a check has succeeded.
    if (this.#thresholds.writes === 0) return Infinity;
    if (this.admits && this.#otherHeadroomBytes !== null) return this.#otherHeadroomBytes - this.#spentBytes;
    // Pending bytes count only during a healing, or a member with spare space would restart its transfer (W15).
    const takenBytes = this.#spentBytes + (this.#options.isHealing?.() === true ? this.#pendingBytes : 0);
    return this.#lacksInodes ? -Infinity : this.#freeBytes - takenBytes - this.neededBytes;
  }

  /** Says what is free, and what new writes need together with those that are under way. */
  get shortage(): string {
    return this.#lacksInodes
      ? `${this.#inodes?.free} inodes are free, ${this.#inodes?.needed} are needed`
      : `${this.#freeBytes} bytes are free, ${this.neededBytes + this.#pendingBytes} are needed`;
  }

  get #lacksInodes(): boolean {
    return this.#inodes !== null && this.#inodes.free < this.#inodes.needed && !this.admits;
  }

  /** Accounts for `bytes` of new writes, and checks the disk at once if they may have crossed a threshold. */
  spend(bytes: number): void {
    this.#spentBytes += bytes * COPIES;
    this.#hasWritten = true;
    if (this.#isIdle) this.#restartTimer(false);
    if (this.#freeBytes - this.#spentBytes < this.#recheckBelowBytes) void this.#check();
  }

  /** Reserves space for the log's replay, since the checks before the group's opening could not count it. */
  keepForReplay(bytes: number): void {
    if (this.#bytesForEntries === Infinity) return;
    this.#bytesForEntries = Math.min(this.#bytesForEntries, this.#freeBytes - bytes);
  }

  close(): void {
    this.#isIdle = false;
    this.#timer?.stop();
  }

  #restartTimer(isIdle: boolean): void {
    const { checkIntervalMs, idleIntervalMs = checkIntervalMs } = this.#options;
    this.#isIdle = isIdle;
    this.#timer?.stop();
    this.#timer = new Periodic(this.#onTimer, isIdle ? idleIntervalMs : checkIntervalMs);
  }

  readonly #onTimer = (): void => {
    const isIdle = !this.#hasWritten && this.hasSpare;
    this.#hasWritten = false;
    if (isIdle !== this.#isIdle) this.#restartTimer(isIdle);
    void this.#check();
  };

  async #check(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    const spentBeforeCheck = this.#spentBytes;
    try {
      this.#update(await this.#tightest());
    } catch (error) {
      this.#warnOfFailure(error as Error);
    } finally {
      // The check may have missed what was written while it ran, so those bytes still count as spent.
      this.#spentBytes -= spentBeforeCheck;
      this.#isChecking = false;
    }
  }

  async #tightest(): Promise<FileSystemSpace> {
    const { directory, fileSystems = { folders: [""], ofStore: "" } } = this.#options;
    const disks: Disk[] = [];
    for (const folder of fileSystems.folders)
      disks.push(
        judged(
          folder,
          await this.#statfs(folder === "" ? directory : join(directory, folder)),
          this.#options,
        ),
      );
    const store = disks.find(({ folder }) => folder === fileSystems.ofStore) as Disk;
    const [tightest = store] = disks.toSorted(
      (one, other) => one.rank - other.rank || one.headroomBytes - other.headroomBytes,
    );
    this.ofStore = store;
    this.#folder = tightest.folder;
    this.disks = disks;
    this.#otherHeadroomBytes = tightest === store ? null : store.headroomBytes;
    return tightest.space;
  }

  #update({ bsize, blocks, bavail, ffree = 0, files = 0, isGuessed }: FileSystemSpace): void {
    if (isGuessed === true) this.#warnOfGuess(bsize);
    this.#thresholds = watermarks(bsize * blocks, this.#options);
    this.#freeBytes = bsize * bavail;
    this.#warningBytes = warningBytes(bsize * blocks);
    const { inflightBytes, unappliedBytes } = this.#options;
    this.#pendingBytes = Math.max(COPIES * inflightBytes(), unappliedBytes());
    const wasAdmitting = this.admits;
    this.#updateAllows({ ffree, files });
    this.#updateInodes({ ffree, files });
    if (this.admits !== wasAdmitting) this.#reportAdmission();
  }

  /** Decides which uses are allowed, and how far the free space may fall before that is decided again. */
  #updateAllows({ ffree, files }: InodeCounts): void {
    const { inflightBytes, isHealing } = this.#options;
    const inodeThresholds = watermarks(files, INODES);
    this.#recheckBelowBytes = -Infinity;
    for (const use of USES) {
      const bytes = this.#bytesRequiredFor(use);
      const isBeforeEntries = use === "snapshot" && isHealing?.() === true;
      const availableBytes =
        this.#freeBytes - (isBeforeEntries ? COPIES * inflightBytes() : this.#pendingBytes);
      if (use === "upkeep") this.#bytesForEntries = availableBytes - bytes;
      const wasAllowed = this.#allows[use];
      const hasInodes = files === 0 || ffree >= withHysteresis(inodeThresholds[use], wasAllowed);
      this.#allows[use] = hasInodes && availableBytes >= withHysteresis(bytes, wasAllowed);
      if (this.#allows[use] && use !== "spare") this.#recheckBelow(bytes);
    }
    // Others may use the same disk, so the last check is not trusted for more than a reserve's worth of writes.
    if (this.admits) this.#recheckBelow(this.#freeBytes - this.#options.reserveBytes);
  }

  /**
   * The lower thresholds omit the next log segment once it is allocated. Otherwise that allocation could take the disk
   * past several thresholds at once.
   */
  #bytesRequiredFor(use: keyof SpaceThresholds): number {
    const { hasNextSegment, segmentBytes } = this.#options;
    const isAllocated = use !== "spare" && use !== "writes" && hasNextSegment();
    return this.#thresholds[use] - (isAllocated ? segmentBytes : 0);
  }

  #recheckBelow(bytes: number): void {
    this.#recheckBelowBytes = Math.max(this.#recheckBelowBytes, bytes);
  }

  #updateInodes({ ffree, files }: InodeCounts): void {
    const { spare, writes } = watermarks(files, INODES);
    const needed = withHysteresis(writes, this.admits);
    const areLow = ffree < withHysteresis(spare, this.hasSpare);
    this.#inodes = files === 0 ? null : { free: ffree, needed, areLow };
  }

  #reportAdmission(): void {
    const { logger, onFull } = this.#options;
    const directory =
      this.#folder === "" ? this.#options.directory : join(this.#options.directory, this.#folder);
    const facts = {
      directory,
      freeBytes: this.#freeBytes,
      neededBytes: this.neededBytes + this.#pendingBytes,
    };
    if (this.admits) {
      simulator?.mark("a full disk has room again");
      logger.info(facts, `writes are accepted again: ${this.#freeBytes} bytes are free in ${directory}`);
      return;
    }
    logger.warn(facts, `writes are refused: ${this.shortage} in ${directory}`);
    onFull();
  }

  #warnOfGuess(blockBytes: number): void {
    if (this.#warnedOfGuess) return;
    this.#warnedOfGuess = true;
    const { directory, logger } = this.#options;
    logger.warn(
      { directory, blockBytes },
      `the free space in ${directory} may be underestimated: the block size is assumed to be ${blockBytes} bytes, ` +
        "since neither this version of Node.js nor the stat command reports it",
    );
  }

  /** Logs only the first failure. The result of the last successful check stays in effect. */
  #warnOfFailure(error: Error): void {
    if (this.#warnedOfFailure) return;
    this.#warnedOfFailure = true;
    const { directory, logger } = this.#options;
    logger.warn(
      { directory, error: error.message },
      `cannot check the free space in ${directory}: ${error.message}`,
    );
  }
}

function warningBytes(totalBytes: number): number {
  return Math.min(WARNING.part * totalBytes, WARNING.bytesMax);
}

type Disk = ReturnType<typeof judged>;

/** A disk's `rank` is the position of the lowest threshold that it falls below, so the worst disk sorts first. */
function judged(folder: string, space: FileSystemSpace, options: DiskSpaceOptions) {
  const { bavail, blocks, bsize, ffree = 0, files = 0 } = space;
  const totalBytes = bsize * blocks;
  const freeBytes = bsize * bavail;
  const bytes = watermarks(totalBytes, options);
  const inodes = watermarks(files, INODES);
  const lacks = USES.toReversed().map((use) => freeBytes < bytes[use] || (files > 0 && ffree < inodes[use]));
  const rank = [...lacks, freeBytes < warningBytes(totalBytes), true].indexOf(true);
  return {
    folder,
    space,
    totalBytes,
    freeBytes,
    reserveBytes: bytes.snapshot,
    headroomBytes: freeBytes - bytes.writes,
    rank,
  };
}

/** Returns the free amount that a threshold requires now. One that is not met must be exceeded by a margin. */
function withHysteresis(threshold: number, isMet: boolean): number {
  return Math.ceil(isMet ? threshold : threshold * (1 + HYSTERESIS));
}
