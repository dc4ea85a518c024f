import { simulator, tunable } from "@raftkv/base";
import { performance } from "@raftkv/base/timers";
import { readFrames } from "raft-ts";
import { VERSION } from "../../base/version.js";
import { readableData } from "../../group/serving.js";
import type { Serving } from "../../group/serving.js";
import { BackupError, isDamage } from "../errors.js";
import type { Folder } from "../format/folder.js";
import { named, newId } from "../format/names.js";
import type { Stored } from "../format/names.js";
import type { Doubt } from "../promise/record.js";
import { firstDifference, readEntries } from "./log-objects.js";
import type { View } from "./view.js";

const SNAPSHOT_EVERY_MS = 24 * 3_600_000;
/** A smaller log is replayed in seconds, so it is no reason for a snapshot, however small the store. */
const SNAPSHOT_AFTER_BYTES = tunable(256 * 1024 * 1024, [1, 4_096], "log between a backup's snapshots");

/**
 * Uploads ("ships") the leader's applied log entries to the backup, for one term. `adopt` first checks that the backup
 * holds this cluster's history and finds its end. `ship` then continues from there.
 *
 * The log is stored in objects that each hold the entries from `first` to `index`, and may overlap. Shipping can go on
 * from an index only if this member's log still has all later entries, which means that the index is at least
 * `#baseIndex`. Otherwise the backup needs a snapshot, and `beginAt` starts the shipping there.
 */
export class Shipper {
  readonly term: number;
  /** The last entry that is in the backup, or null until a snapshot gives the log a place to begin. */
  shipped: number | null = null;
  /** The number of listings in a row that have found the backup's end before the beginning of this member's log. */
  lackingLooks = 0;
  readonly #folder: Pick<Folder, "neighbours" | "read" | "write">;
  readonly #serving: Serving;
  /** The name of the last object that this shipper has written or compared, which need not be compared again. */
  #lastCheckedObject: string | null = null;
  /** The index of a damaged log object, which makes a later snapshot due, or 0. */
  #damagedIndex = 0;
  /** The cluster's time minus the monotonic clock, as last seen while this member led. */
  #offsetMs: number;

  constructor(folder: Pick<Folder, "neighbours" | "read" | "write">, serving: Serving) {
    this.term = serving.group.term;
    this.#folder = folder;
    this.#serving = serving;
    this.#offsetMs = serving.group.time.nowMs() - performance.now();
    simulator?.positions.shipsWith(this);
  }

  /**
   * Returns the time for an object's name. A restore to a later time applies the whole object, so no entry in it may
   * have a later timestamp (B8). A deposed leader's wall clock may be wrong, so it extrapolates the cluster's time from
   * when it last led.
   */
  nowMs(): number {
    const { group } = this.#serving;
    if (group.leads) this.#offsetMs = group.time.nowMs() - performance.now();
    const machine = readableData(this.#serving)?.machine;
    // This is the date of the last applied entry: its log time, plus the date at which log time was 0.
    const stampMs = machine === undefined ? 0 : machine.calendar.originMs + machine.logTimeMs;
    return Math.round(Math.max(stampMs, performance.now() + this.#offsetMs));
  }

  /**
   * Starts shipping at a new snapshot, unless shipping is under way. The snapshot's own last entry is shipped too if
   * the log still has it, so that a later leader has an entry to compare with its log (B3).
   */
  beginAt(index: number): void {
    this.shipped ??= index > this.#baseIndex ? index - 1 : index;
  }

  /**
   * Continues where the backup ends. Returns false if the leadership could not be confirmed.
   * @throws {BackupError} BACKUP_DIVERGED if the backup holds another history than this log (B3).
   */
  async adopt(view: View, doubt: Doubt | null = null): Promise<boolean> {
    const { highestIndex, lastLog } = view;
    const { group } = this.#serving;
    if (highestIndex === 0) await this.#requireOwnLocation();
    const isConfirmed = await new Promise<boolean>((resolve) =>
      group.readByMajority({ granted: () => resolve(true), refused: () => resolve(false) }),
    );
    simulator?.mark("a leader lists the backup, and is not confirmed", !isConfirmed);
    // A follower's read is granted too, even while it lacks entries (R29).
    if (!isConfirmed || !group.leads || group.term !== this.term) return false;
    // A divergence lasts while the other history is there, even if the log has nothing left to compare with it.
    if (doubt?.diverged && highestIndex >= doubt.diverged.endIndex)
      throw new BackupError("BACKUP_DIVERGED", doubt.diverged.message);
    const { commitIndex } = group.status;
    if (highestIndex > commitIndex)
      throw diverged(`it reaches index ${highestIndex}, but the cluster only ${commitIndex}`);
    // Only applied entries are compared.
    if (highestIndex > group.appliedIndex) return false;
    if (lastLog !== null && lastLog.name !== this.#lastCheckedObject) await this.#compare(lastLog, doubt);
    this.#resumeFrom(view);
    this.lackingLooks = this.lacksLogFor(view) ? this.lackingLooks + 1 : 0;
    return true;
  }

  /**
   * Sets `shipped` to the last restorable index, or else to the highest stored one, if this log reaches back that far.
   * The latter is useful after a damaged snapshot, because a replay can start from an older one. It is also useful
   * after a gap, because an earlier leader may still be uploading the snapshot that closes the gap.
   */
  #resumeFrom({ end, highestIndex, lastLog }: View): void {
    simulator?.mark(
      "a leader has lost the log that the backup lacks",
      end !== null && end.index < this.#baseIndex,
    );
    const resumeIndex = [end?.index ?? 0, highestIndex].find(
      (index) => index > 0 && index >= this.#baseIndex,
    );
    this.shipped = resumeIndex ?? this.shipped;
    // If the last object is damaged, its entries are shipped again (B2), since a later leader would not read it again.
    const canBridge = lastLog?.index === this.#damagedIndex && lastLog.first >= this.#baseIndex;
    if (canBridge) this.shipped = Math.min(lastLog.first, this.shipped ?? Infinity);
  }

  /**
   * Throws if the location holds another cluster's backup, because a restore takes the cluster that wrote last. A
   * cluster that continues another's data, which a nonzero `leaseBase` shows, is exempt (B3, F12).
   */
  async #requireOwnLocation(): Promise<void> {
    if ((readableData(this.#serving)?.machine.settings.leaseBase ?? 0) !== 0) return;
    const [otherCluster] = await this.#folder.neighbours();
    if (otherCluster === undefined) return;
    throw new BackupError(
      "BACKUP_EXISTS",
      `the location holds the backup of cluster ${otherCluster}: give this cluster a --backup-to of its own`,
    );
  }

  /** Throws BACKUP_DIVERGED if a log object's entries differ from this member's log. */
  async #compare({ index, name }: Stored, doubt: Doubt | null): Promise<void> {
    const { group, log } = this.#serving;
    try {
      const object = await this.#folder.read(name);
      const at = await firstDifference(log, object, { first: this.#baseIndex + 1, last: group.appliedIndex });
      if (at !== null) throw diverged(`its entry ${at} differs from the cluster's`);
      if (doubt && readFrames(object).some((entry) => entry.index >= doubt.index && entry.term < doubt.term))
        throw diverged(`its entries from ${doubt.index} on are of an older term than the cluster's`);
    } catch (error) {
      if (!isDamage(error)) throw error;
      this.#damagedIndex = index;
    }
    this.#lastCheckedObject = name;
  }

  /** Whether this member's log begins beyond the backup's end. */
  lacksLogFor(view: View | null): boolean {
    return (view?.end?.index ?? Infinity) < this.#baseIndex;
  }

  /** Returns why the backup needs a snapshot, or null. A snapshot before `soundIndex` is unusable because of damage. */
  whySnapshot({ end, logBytes, snapshot }: View, keepMs: number, soundIndex: number): string | null {
    const { group } = this.#serving;
    if (snapshot === null || end === null) return "it has none";
    if (this.shipped === null || end.index < this.#baseIndex) return "the log that it lacks is gone";
    if (snapshot.index < Math.max(this.#damagedIndex, soundIndex)) return "one of its objects is damaged";
    if (snapshot.version !== VERSION) return `version ${snapshot.version} took the last one`;
    // Pruning trusts a snapshot's date, and one that is too early would shorten the retention. The log suffices meanwhile (B7).
    if (!group.time.hasAgreed) return null;
    if (logBytes > Math.max(snapshot.bytes, SNAPSHOT_AFTER_BYTES)) return "much was written since the last";
    const isOld = Math.abs(group.time.nowMs() - snapshot.timeMs) >= Math.min(SNAPSHOT_EVERY_MS, keepMs);
    return isOld && group.appliedIndex > snapshot.index ? "the last one is old" : null;
  }

  /**
   * Stores the entries that have been applied so far (B1). Each object repeats the last entry of the previous one (B2).
   */
  async ship(
    store: { readonly applied: { readonly index: number }; readonly revision: number },
    onStored: (object: Stored) => void,
  ): Promise<void> {
    const { log } = this.#serving;
    const appliedIndex = store.applied.index;
    const { revision } = store;
    const timeMs = this.nowMs();
    // A switch of formats gets an object of its own, without a revision, at which an older version stops (B2).
    const { index: switchIndex = 0, revision: atSwitch = 0 } =
      readableData(this.#serving)?.machine.formatSwitch ?? {};
    // An object ends at each of these indexes. A revision says that it was the latest at `timeMs`, so others get 0.
    const ends = new Map([
      [switchIndex - 1, atSwitch === revision ? revision : 0],
      [appliedIndex, revision],
      [switchIndex, 0],
    ]);
    while (this.shipped !== null && this.shipped < appliedIndex) {
      // An entry that has been compacted cannot be repeated.
      const first = this.shipped === this.#baseIndex ? this.shipped + 1 : this.shipped;
      const last = Math.min(...[...ends.keys()].filter((end) => end > (this.shipped ?? 0)));
      const entries = await readEntries(log, first, last);
      if (entries === null) {
        simulator?.mark("the log is compacted while it is shipped");
        // The entries were compacted. If that took unshipped ones too, shipping must begin anew at a snapshot.
        if (this.shipped < this.#baseIndex || first > this.shipped) this.shipped = null;
        return;
      }
      const { bytes, last: index, pieces } = entries;
      const facts = { index, first, revision: ends.get(index) ?? 0, timeMs, bytes, id: newId() };
      const object = named("log", facts);
      await this.#folder.write(object.name, pieces);
      this.shipped = index;
      this.#lastCheckedObject = object.name;
      onStored(object);
    }
  }

  /** The index of the last entry that was compacted out of this member's log. */
  get #baseIndex(): number {
    return this.#serving.group.status.base.index;
  }
}

function diverged(evidence: string): BackupError {
  return new BackupError(
    "BACKUP_DIVERGED",
    `the backup holds another history of this cluster: ${evidence}. These machines, or others that write there, ` +
      "are clones or were rolled back",
  );
}
