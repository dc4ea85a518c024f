import { simulator } from "@raftkv/base";
import { clearTimeout, performance, setTimeout } from "@raftkv/base/timers";
import { LogCorruptError } from "raft-ts";
import { BackupError, isDamage } from "../errors.js";
import { indexOf } from "../format/names.js";
import { Inspector, stateOf } from "../promise/inspector.js";
import { damageIn } from "../promise/record.js";
import { Recorder } from "../promise/recorder.js";
import { Backlog } from "./backlog.js";
import type { BackupHost } from "./host.js";
import { SerialTask } from "./serial-task.js";
import type { BackupFailure } from "./serial-task.js";
import { hasOwnBandwidth } from "../../settings/limits/operator-limits.js";
import { fillsObject, outrunsUpload } from "./log-objects.js";
import { oldestNeeded, prune } from "./prune.js";
import { RepairBackoff } from "./repair-backoff.js";
import { Shipper } from "./shipper.js";
import { upload } from "./upload.js";
import { look, withLogs } from "./view.js";
import type { View } from "./view.js";

/** A stopping leader waits this long for its last object. */
const STOP_MS = 3_000;
/**
 * A leader whose log does not reach back to the backup's end lists the location every `lookMs`. It hands over from the
 * second listing on, because its predecessor's last object may be on its way, and gives up after half a minute (B4).
 */
const LACK = { lookMs: 2_000, looksMin: 2, looksMax: 15 };
/** Reported for up to `rareMs` after the snapshots vanish, because the leader's next snapshot would hide the loss. */
const LOSS = {
  code: "BACKUP_MISSING",
  message: "the backup's snapshots have vanished. It begins anew, and the earlier moments are lost",
};

/** The state of the continuous backup, as one member sees it. */
export interface BackupStatus {
  /** The directory or `s3://` URL of the backup. */
  readonly location: string;
  /** The age of the oldest change that the backup cannot restore. A follower reports it as of its last listing. */
  readonly lagMs: number;
  /** The last revision that can be restored, or null while that is unknown. */
  readonly revision: number | null;
  /** The Unix time at which that revision was copied, or null while that is unknown. */
  readonly timeMs: number | null;
  /** Why this member cannot read or write the backup, or null. */
  readonly failure: BackupFailure | null;
}

/**
 * A data member's part in the continuous backup. The leader ships the log, takes snapshots and prunes. Every member
 * lists what has been shipped, and keeps the rest of its log (B4). No write waits for any of this (B5).
 *
 * To *ship* is to upload applied log entries. To *look* is to list the location, which yields a `View` of the backup.
 * The *record* is the cluster's replicated description of the backup, including known damage (promise/record.ts).
 * `tick` starts whatever is due, in two sequences that each run one task at a time: one lists and ships, and the other
 * takes snapshots and prunes. `slowMs` is a minute by default, and `rareMs` an hour.
 *
 * A follower only looks (`#follow`). A new leader looks until `#confirm` sets `#shipper`, and ships from then on. A
 * deposed or stopping leader ships once more, and drops the shipper (`#resign`).
 *
 * The record *promises* a period that can be restored. `recorder` updates the record, and `inspector` checks the stored
 * objects against it, at once after `suspect`. `#backlog` tracks the applied changes that cannot be restored yet.
 */
export class Backup {
  readonly recorder: Recorder;
  readonly inspector: Inspector;
  readonly #host: BackupHost;
  readonly #backlog = new Backlog();
  readonly #logTask: SerialTask;
  readonly #snapshotTask: SerialTask;
  readonly #repairs: RepairBackoff;
  /** The last listing, plus what was shipped since. Null before the first, and after the backup has diverged. */
  #view: View | null = null;
  /** Null unless this member leads, and has found that the backup continues its history (B3). */
  #shipper: Shipper | null = null;
  /** The monotonic times at which the last listing, complete listing, shipping and pruning began. */
  readonly #last = { look: -Infinity, wholeLook: -Infinity, ship: -Infinity, prune: -Infinity };
  /** The end of the last attempt at a snapshot. A listing from before that time is outdated. */
  #snapshotEndedMs = -Infinity;
  /** The last term in which this member has adopted a complete listing. */
  #listedTerm = 0;
  /**
   * When this member found that the snapshots had vanished, and whether the record covered them. If it did, the record
   * tells when the loss has been mended or accepted.
   */
  #snapshotLoss = { atMs: -Infinity, wasPromised: false };
  /** The damage that the record had at the last complete listing. */
  #listedDamage = "";
  /** The snapshot up to which this member has pruned. */
  #prunedIndex = 0;
  /** The time minus the monotonic clock at the last pruning. The first pruning only notes it. */
  #clockOffsetMs = -Infinity;
  /** Whether log compaction is waiting for the backup. A follower then lists the location more often. */
  #isHoldingLog = false;
  /** The highest index at which this member has seen the backup end. */
  #highestEnd = 0;
  #isStopping = false;

  constructor(host: BackupHost) {
    const { logger, options } = host;
    this.#host = host;
    this.recorder = new Recorder(host);
    this.inspector = new Inspector(host);
    this.#repairs = new RepairBackoff(host);
    this.#logTask = new SerialTask(`the backup to ${options.backupTo}`, logger, options.backupEveryMs);
    this.#snapshotTask = new SerialTask(
      "taking and pruning the backup's snapshots",
      logger,
      this.#host.slowMs,
    );
    // A node that has joined meanwhile may still have a request hanging, which counts as one of its two (B5).
    void this.#snapshotTask.run(() => host.founded);
  }

  get status(): BackupStatus {
    const { options, serving } = this.#host;
    const { failure, running, startedMs } = this.#logTask;
    const nowMs = performance.now();
    const isStuck = running !== null && nowMs - startedMs > this.#host.slowMs;
    const asOfMs = serving.group.leads || failure !== null || isStuck ? nowMs : this.#last.look;
    const { doubt, record } = this.recorder;
    const divergence = doubt?.diverged && { code: "BACKUP_DIVERGED", message: doubt.diverged.message };
    const checkFailure = record && this.inspector.failure(record);
    const loss = this.#isLossReported(nowMs) ? LOSS : null;
    const snapshotFailure = serving.group.leads ? this.#snapshotTask.failure : null;
    return {
      location: options.backupTo ?? "",
      lagMs: Math.max(0, Math.round(asOfMs - (this.#backlog.sinceMs ?? Infinity))),
      revision: this.#view?.end?.revision ?? null,
      timeMs: this.#view?.end?.timeMs ?? null,
      failure: divergence ?? failure ?? snapshotFailure ?? loss ?? checkFailure,
    };
  }

  #isLossReported(nowMs: number): boolean {
    const { atMs, wasPromised } = this.#snapshotLoss;
    const isMendedOrAccepted = wasPromised && this.recorder.record?.loss === null;
    return nowMs - atMs < this.#host.rareMs && !isMendedOrAccepted;
  }

  /** The index after which the backup needs the log, as far as this member knows. */
  get endIndex(): number {
    return this.#view === null ? (this.recorder.record?.index ?? 0) : (this.#view.end?.index ?? Infinity);
  }

  /** The backup's end while this leader cannot continue from there, and wants a member that can to take over. */
  get lackedIndex(): number | null {
    return (this.#shipper?.lackingLooks ?? 0) >= LACK.looksMin && this.#waitsForLog ? this.endIndex : null;
  }

  /** A snapshot would let the others drop the entries before it, and so leave a gap for good (B4). */
  get #waitsForLog(): boolean {
    const shipper = this.#shipper;
    if (shipper === null || shipper.lackingLooks >= LACK.looksMax || !shipper.lacksLogFor(this.#view))
      return false;
    // The others drop their log once the predecessor's last object has arrived, which only the next listing shows.
    const mayBeOutdated = shipper.lackingLooks < LACK.looksMin;
    return this.#snapshotTask.running === null && (mayBeOutdated || this.#host.mayShipFrom(this.endIndex));
  }

  /** Returns how far the log may be compacted, given that it could otherwise go up to `wantedIndex` (B2, B4). */
  compactable(wantedIndex: number): number {
    // The last shipped entry stays in the log, because the next object repeats it.
    const limit = (this.#view?.end?.index ?? 0) - 1;
    this.#isHoldingLog = wantedIndex > limit;
    return Math.min(wantedIndex, limit);
  }

  tick(nowMs: number): void {
    const { group, store } = this.#host.serving;
    // A snapshot from before the opening would lack the users, or claim the revisions that the jump skips (A12, B9).
    if (store === null || this.#isStopping || group.isOpening) return;
    this.#backlog.applied(store.applied.index, store.revision + group.restorableCommands, nowMs);
    this.#backlog.restorable(this.#view?.end?.index ?? 0);
    const shipper = this.#shipper;
    const isDeposed = shipper !== null && (!group.leads || shipper.term !== group.term);
    if (this.#logTask.isFree(nowMs)) {
      if (isDeposed) void this.#logTask.run(() => this.#resign());
      else if (group.leads) this.#lead(nowMs);
      else if (this.#followerMustLook(nowMs)) void this.#logTask.run(() => this.#follow());
    }
    // `view` is null unless this member is the leader that ships.
    const view = shipper === null || isDeposed ? null : this.#view;
    this.recorder.tick(nowMs, view);
    if (group.leads && (view === null || this.#isOutdated)) return;
    // A loss is recorded before a new snapshot hides it, and a failed check is repeated even if snapshots follow each
    // other without a pause. Otherwise, snapshots come first.
    if (view?.hasSnapshots === false || this.inspector.task.failure !== null) this.#inspect(nowMs, view);
    const maySnapshot = this.#snapshotTask.isFree(nowMs) && this.inspector.task.running === null;
    if (shipper !== null && view !== null && maySnapshot && !this.#waitsForLog)
      this.#tendSnapshots(shipper, view, nowMs);
    this.#inspect(nowMs, view);
  }

  /** Checks and snapshots take turns, so that a member has two requests at most (B5). */
  #inspect(nowMs: number, view: View | null): void {
    const { record } = this.recorder;
    if (record !== null && this.#snapshotTask.running === null) this.inspector.tick(nowMs, record, view);
  }

  /** Whether a snapshot attempt has ended, or the recorded damage has changed, since the last listing. */
  get #isOutdated(): boolean {
    return this.#last.look < this.#snapshotEndedMs || this.#listedDamage !== stateOf(this.recorder.record);
  }

  /** Ships once more, if this member has been shipping. Call it after the last write, and before the log closes. */
  async stop({ isClean }: { readonly isClean: boolean }): Promise<void> {
    this.#isStopping = true;
    this.inspector.isStopping = true;
    if (!isClean || this.#shipper === null) return;
    const finishShipping = async (): Promise<void> => {
      while (this.#logTask.running !== null) await this.#logTask.running;
      if (this.#shipper !== null) await this.#logTask.run(() => this.#resign());
      await this.#snapshotTask.running;
    };
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, STOP_MS);
      void finishShipping().then(() => resolve(clearTimeout(timer)));
    });
  }

  #followerMustLook(nowMs: number): boolean {
    const sinceMs = nowMs - this.#last.look;
    if (this.#isHoldingLog) return sinceMs >= this.#host.options.backupEveryMs;
    const isLaggingOrFailing = this.#backlog.sinceMs !== null || this.#logTask.failure !== null;
    return sinceMs >= (isLaggingOrFailing ? this.#host.slowMs : this.#host.rareMs);
  }

  async #follow(): Promise<void> {
    const startMs = performance.now();
    this.#last.look = startMs;
    this.#isHoldingLog = false;
    const damage = stateOf(this.recorder.record);
    this.#setView(await this.#look(), startMs, damage);
  }

  #lead(nowMs: number): void {
    if (!this.#host.serving.group.isCaughtUpLeader) return;
    const mustLook =
      this.#shipper === null ||
      this.#logTask.failure !== null ||
      this.#isOutdated ||
      nowMs - this.#last.look >= (this.#waitsForLog ? LACK.lookMs : this.#host.slowMs);
    const mustShip = this.#isShippingDue(nowMs);
    if (!mustLook && !mustShip) return;
    void this.#logTask.run(async () => {
      if (mustLook && !(await this.#confirm())) return;
      await this.#ship();
    });
  }

  #isShippingDue(nowMs: number): boolean {
    const { options, serving, slowMs } = this.#host;
    const shipped = this.#shipper?.shipped ?? null;
    if (shipped === null || serving.group.appliedIndex <= shipped) return false;
    const hasUnshippedChanges = this.#backlog.lastIndex > shipped;
    const periodMs = hasUnshippedChanges ? options.backupEveryMs : slowMs;
    return nowMs - this.#last.ship >= periodMs || fillsObject(serving.log, shipped);
  }

  /** Lists the backup, and returns whether this leader may continue it (B3). */
  async #confirm(): Promise<boolean> {
    const { folder, serving } = this.#host;
    const startMs = performance.now();
    const shipper = this.#shipper ?? new Shipper(folder, serving);
    if (shipper.term !== this.#listedTerm) this.#last.wholeLook = -Infinity;
    const damage = stateOf(this.recorder.record);
    const position = { index: serving.group.termStartIndex, term: serving.group.term };
    const view = await this.#look().catch(async (error: unknown) => {
      if (shipper.term !== this.#listedTerm) await this.recorder.enterDoubt(position);
      throw error;
    });
    let isAdopted: boolean;
    try {
      isAdopted = await shipper.adopt(view, this.recorder.doubt).catch(this.#rethrowOrStopNode);
    } catch (error) {
      // A failure ends the shipping and the snapshots, until a later listing is adopted.
      this.#shipper = null;
      const { code, message } = error as BackupError;
      if (code !== "BACKUP_DIVERGED") throw error;
      // The view describes another history, so it must not count as restoring this member's changes (B6).
      if (this.#view !== null) this.#backlog.setBack();
      this.#view = null;
      await this.recorder.enterDoubt({ ...position, diverged: { endIndex: view.highestIndex, message } });
      throw error;
    }
    if (!isAdopted) return false;
    if (!(await this.recorder.enterKey())) return false;
    if (shipper.term !== this.#listedTerm) this.inspector.suspect();
    this.#listedTerm = shipper.term;
    this.#shipper = shipper;
    this.#setView(view, startMs, damage);
    return true;
  }

  async #look(): Promise<View> {
    const startMs = performance.now();
    const { record } = this.recorder;
    const isWhole =
      this.#listedDamage !== stateOf(record) || startMs - this.#last.wholeLook >= this.#host.rareMs;
    const view = await look(this.#host.folder, isWhole ? null : this.#view, damageIn(record));
    if (isWhole) this.#last.wholeLook = startMs;
    return view;
  }

  /** Makes a new listing the current view, and reacts if objects have disappeared since the previous one. */
  #setView(view: View, startMs: number, damage: string): void {
    const hasShrunk = (view.end?.index ?? 0) < (this.#view?.end?.index ?? 0);
    if (hasShrunk) {
      this.#backlog.setBack();
      this.inspector.suspect();
    }
    const hadSnapshot = (this.#view?.snapshot ?? null) !== null;
    if (hadSnapshot && !view.hasSnapshots) {
      this.#snapshotLoss = { atMs: startMs, wasPromised: (this.recorder.record?.fromMs ?? 0) > 0 };
      this.#host.logger.error({ code: LOSS.code }, LOSS.message);
    }
    this.#highestEnd = Math.max(this.#highestEnd, this.#view?.end?.index ?? 0);
    this.#view = view;
    this.#listedDamage = damage;
    this.#last.look = startMs;
  }

  async #ship(): Promise<void> {
    const { store } = this.#host.serving;
    if (store === null || (this.#shipper?.shipped ?? Infinity) >= store.applied.index) return;
    simulator?.mark("a deposed leader ships once more", !this.#host.serving.group.leads);
    this.#last.ship = performance.now();
    await this.#shipper
      ?.ship(store, (object) => (this.#view &&= withLogs(this.#view, [object])))
      .catch(this.#rethrowOrStopNode);
  }

  /** The successor may be stopped or lost before it has listed the backup, so the last writes are shipped here. */
  async #resign(): Promise<void> {
    try {
      await this.#ship();
    } finally {
      this.#shipper = null;
    }
  }

  /** A node that cannot read its own log must stop (R17). Any other failure only concerns the backup. */
  readonly #rethrowOrStopNode = (error: unknown): never => {
    if (error instanceof LogCorruptError) this.#host.onFailed(error);
    throw error;
  };

  /** Starts a pruning or a snapshot, if one is due. */
  #tendSnapshots(shipper: Shipper, view: View, nowMs: number): void {
    const { serving } = this.#host;
    const { keepMs, record } = this.recorder;
    // A snapshot at or after `soundIndex` is within the promised period, and later than all known damage.
    const soundIndex = Math.max(record?.fromIndex ?? 0, ...damageIn(record).map((name) => indexOf(name) + 1));
    const repair = this.#repairs.needed(record, view, nowMs);
    const isPaused = repair?.isPaused === true;
    const snapshotReason =
      this.#logTask.failure === null && !isPaused ? shipper.whySnapshot(view, keepMs, soundIndex) : null;
    if (this.#isPruningDue(nowMs, keepMs, snapshotReason)) {
      // Nothing is pruned while the voters' clocks do not agree.
      const agreedMs = serving.group.time.agreedMs();
      if (agreedMs !== null) {
        this.#last.prune = nowMs;
        // A jump ahead counts only if it lasts until the next pruning, because a deletion cannot be taken back (B7).
        const steadyMs = Math.min(agreedMs, nowMs + this.#clockOffsetMs);
        this.#clockOffsetMs = agreedMs - nowMs;
        void this.#snapshotTask.run(() => this.#prune(steadyMs, keepMs));
        return;
      }
    }
    if (snapshotReason === null) return;
    void this.#snapshotTask.run(async () => {
      await this.#snapshot(shipper, snapshotReason);
      if (repair !== null) this.#repairs.done(repair);
    });
  }

  #isPruningDue(nowMs: number, keepMs: number, snapshotReason: string | null): boolean {
    const { failingSinceMs } = this.#snapshotTask;
    // A snapshot comes first. Once it has failed, pruning gets its turn, because it may make room for the next one.
    if (snapshotReason !== null && failingSinceMs === null) return false;
    if (!this.recorder.mayPrune(nowMs)) return false;
    // Only a success ends a failure. An attempt may read a whole snapshot, so the pauses between attempts double.
    const isRetry = snapshotReason === null && failingSinceMs !== null;
    const retryPauseMs = isRetry ? this.#last.prune - failingSinceMs : Infinity;
    return nowMs - this.#last.prune >= Math.min(this.#host.rareMs, keepMs / 2, retryPauseMs);
  }

  async #prune(agreedMs: number, keepMs: number): Promise<void> {
    const { folder, logger, retrying } = this.#host;
    const { record } = this.recorder;
    const snapshots = (await folder.list("snapshots")).filter(({ name }) => !damageIn(record).includes(name));
    const oldestToKeep = oldestNeeded(snapshots, agreedMs, keepMs);
    if (oldestToKeep === null) return;
    const isPrunedAlready = oldestToKeep === snapshots[0] && oldestToKeep.index === this.#prunedIndex;
    if (isPrunedAlready) return;
    const release = (): Promise<boolean> => this.recorder.release(oldestToKeep, keepMs);
    const objects = await prune(retrying, oldestToKeep, release).catch((error: unknown) => {
      // Damage before the promised period has been accepted, and only makes the pruning wait for the next snapshot.
      if (isDamage(error) && oldestToKeep.index < (record?.fromIndex ?? 0)) return null;
      throw error;
    });
    // Advance the recorded period even if nothing was deleted, so that a recorded loss expires with the retention.
    if (objects === null || !(await release())) return;
    this.#prunedIndex = oldestToKeep.index;
    if (objects > 0) logger.info({ objects }, `pruned ${objects} objects from the backup`);
  }

  async #snapshot(shipper: Shipper, snapshotReason: string): Promise<void> {
    const { folder, logger, options, serving } = this.#host;
    try {
      const reader = await serving.data?.replica.openSnapshot();
      if (reader === undefined) return;
      const { index } = reader.position;
      // The log is shipped meanwhile, so that the entries after the snapshot are there when it completes.
      shipper.beginAt(index);
      logger.info({ index }, `the backup gets a snapshot of index ${index}, because ${snapshotReason}`);
      // If the backup has once reached further, it has lost objects, which is another cause.
      if (shipper.lacksLogFor(this.#view) && this.endIndex >= this.#highestEnd)
        await this.recorder.enterGap(this.endIndex, index);
      const whenLogged = (): Promise<void> => this.#shipUpTo(shipper, index);
      const isLate = (bytes: number): boolean =>
        !hasOwnBandwidth(options) && outrunsUpload(serving.log, index, bytes);
      await upload({ folder, isLate, reader, timeMs: shipper.nowMs(), whenLogged }, options);
    } finally {
      this.#snapshotEndedMs = performance.now();
    }
  }

  /** Members keep and ship only the entries after the newest snapshot, so those before it must be there first (B4). */
  async #shipUpTo(shipper: Shipper, index: number): Promise<void> {
    simulator?.mark("a deposed leader finishes its snapshot for the backup", this.#shipper !== shipper);
    const isBehind = (): boolean => (shipper.shipped ?? index) < index;
    while (isBehind() && this.#logTask.running !== null) await this.#logTask.running;
    if (isBehind() && this.#shipper === shipper) await this.#logTask.run(() => this.#ship());
    simulator?.mark("a snapshot is given up, because the backup lacks the log before it", isBehind());
    if (isBehind())
      throw new BackupError(
        "BACKUP_UNAVAILABLE",
        `the log before the snapshot of index ${index} was not stored`,
      );
  }
}
