import { performance } from "@raftkv/protocol/timers";
import type { Store } from "@raftkv/store";
import { VERSION } from "../../base/version.js";
import { readableData } from "../../group/serving.js";
import type { Serving } from "../../group/serving.js";
import { BackupError, isDamage } from "../errors.js";
import type { Folder } from "../format/folder.js";
import { named, newId } from "../format/names.js";
import type { Stored } from "../format/names.js";
import { firstDifference, readEntries } from "./log-objects.js";
import type { View } from "./view.js";

const SNAPSHOT_EVERY_MS = 24 * 3_600_000;
/** A smaller log is replayed in seconds, so it is no reason for a snapshot, however small the store. */
const SNAPSHOT_AFTER_BYTES = 256 * 1024 * 1024;

/** Copies the log for one term of leadership. */
export class Shipper {
  readonly term: number;
  /** The last entry that is in the backup, or null until a snapshot gives the log a place to begin. */
  shipped: number | null = null;
  readonly #folder: Folder;
  readonly #serving: Serving;
  /** The last object that is known to agree with this log. */
  #agreed: string | null = null;
  /** The index of a damaged log object, which only a later snapshot can bridge. */
  #damagedIndex = 0;
  /** The cluster's time minus the monotonic clock, as last seen while this member led. */
  #offsetMs: number;

  constructor(folder: Folder, serving: Serving) {
    this.term = serving.group.term;
    this.#folder = folder;
    this.#serving = serving;
    this.#offsetMs = serving.group.time.nowMs() - performance.now();
  }

  /**
   * Returns the time for an object's name. A restore to a later time takes all of that object, so no stamp in it may be
   * later (B8). A deposed leader has only its own wall clock, which may be wrong, so it counts on from its term.
   */
  nowMs(): number {
    const { group } = this.#serving;
    if (group.leads) this.#offsetMs = group.time.nowMs() - performance.now();
    const machine = readableData(this.#serving)?.machine;
    const stampMs = machine === undefined ? 0 : machine.calendar.originMs + machine.logTimeMs;
    return Math.round(Math.max(stampMs, performance.now() + this.#offsetMs));
  }

  /** Lets the log begin at a snapshot, unless it continues. It includes the snapshot's entry, for B3 to compare. */
  beginAt(index: number): void {
    this.shipped ??= Math.max(index - 1, Math.min(index, this.#baseIndex));
  }

  /**
   * Continues where the backup ends. Returns false if the leadership could not be confirmed.
   * @throws {BackupError} BACKUP_DIVERGED if the backup holds another history than this log (B3).
   */
  async adopt({ end, highestIndex, lastLog }: View): Promise<boolean> {
    const { group } = this.#serving;
    if (highestIndex === 0) await this.#demandOwnLocation();
    const isConfirmed = await new Promise<boolean>((resolve) =>
      group.readByMajority({ granted: () => resolve(true), refused: () => resolve(false) }),
    );
    // A follower's read is granted too, even while it lacks entries (R29).
    if (!isConfirmed || !group.leads || group.term !== this.term) return false;
    const { commitIndex } = group.status;
    if (highestIndex > commitIndex)
      throw diverged(`it reaches index ${highestIndex}, but the cluster only ${commitIndex}`);
    // Only applied entries are compared.
    if (highestIndex > group.appliedIndex) return false;
    if (lastLog !== null && lastLog.name !== this.#agreed) await this.#compare(lastLog);
    // The log goes on even behind a damaged snapshot, because a replay can start from an older one. Beyond a gap, it
    // continues a snapshot that an earlier leader may still be storing.
    const from = [end?.index ?? 0, highestIndex].find((index) => index > 0 && index >= this.#baseIndex);
    this.shipped = from ?? this.shipped;
    // An overlapping object bridges a damaged one (B2), which a later leader would not read again.
    const isBridged = lastLog?.index === this.#damagedIndex && lastLog.first >= this.#baseIndex;
    if (isBridged) this.shipped = Math.min(lastLog.first, this.shipped ?? Infinity);
    return true;
  }

  /** A restore takes the cluster that wrote last, so only a cluster that continues another may join it there (B3, F12). */
  async #demandOwnLocation(): Promise<void> {
    if ((readableData(this.#serving)?.machine.settings.leaseBase ?? 0) !== 0) return;
    const [other] = await this.#folder.neighbours();
    if (other === undefined) return;
    throw new BackupError(
      "BACKUP_EXISTS",
      `the location holds the backup of cluster ${other}: give this cluster a --backup-to of its own`,
    );
  }

  async #compare({ index, name }: Stored): Promise<void> {
    const { group, log } = this.#serving;
    try {
      const object = await this.#folder.read(name);
      const at = await firstDifference(log, object, { first: this.#baseIndex + 1, last: group.appliedIndex });
      if (at !== null) throw diverged(`its entry ${at} differs from the cluster's`);
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.#damagedIndex = index;
    }
    this.#agreed = name;
  }

  /** Returns why the backup needs a snapshot, or null. Objects before `soundIndex` are known to be damaged. */
  whySnapshot({ end, logBytes, snapshot }: View, keepMs: number, soundIndex: number): string | null {
    const { group } = this.#serving;
    if (snapshot === null || end === null) return "it has none";
    if (this.shipped === null || end.index < this.#baseIndex) return "the log that it lacks is gone";
    if (snapshot.index < Math.max(this.#damagedIndex, soundIndex)) return "one of its objects is damaged";
    if (snapshot.version !== VERSION) return `version ${snapshot.version} took the last one`;
    if (logBytes > Math.max(snapshot.bytes, SNAPSHOT_AFTER_BYTES)) return "much was written since the last";
    const isOld = Math.abs(group.time.nowMs() - snapshot.timeMs) >= Math.min(SNAPSHOT_EVERY_MS, keepMs);
    return isOld && group.appliedIndex > snapshot.index ? "the last one is old" : null;
  }

  /** Stores the entries that have been applied so far (B1). Each object begins with the one before it (B2). */
  async ship(store: Store, onStored: (object: Stored) => void): Promise<void> {
    const { log } = this.#serving;
    const [{ index: applied }, { revision }] = [store.applied, store];
    const timeMs = this.nowMs();
    while (this.shipped !== null && this.shipped < applied) {
      const first = this.shipped === this.#baseIndex ? this.shipped + 1 : this.shipped;
      const entries = await readEntries(log, first, applied);
      if (entries === null) {
        if (this.shipped < this.#baseIndex || first > this.shipped) this.shipped = null;
        return;
      }
      const { bytes, last: index, pieces } = entries;
      const facts = { index, first, revision: index === applied ? revision : 0, timeMs, bytes, id: newId() };
      const object = named("log", facts);
      await this.#folder.write(object.name, pieces);
      this.shipped = index;
      this.#agreed = object.name;
      onStored(object);
    }
  }

  get #baseIndex(): number {
    return this.#serving.group.status.base.index;
  }
}

function diverged(evidence: string): BackupError {
  return new BackupError(
    "BACKUP_DIVERGED",
    `the backup holds another history of this cluster: ${evidence}. These machines, or others that write there, ` +
      "are clones or were rolled back. Give this cluster another --backup-to",
  );
}
