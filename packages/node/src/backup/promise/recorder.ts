import { indexOf } from "../format/names.js";
import type { Stored } from "../format/names.js";
import type { BackupHost } from "../ship/host.js";
import type { View } from "../ship/view.js";
import { beginningAt, damageIn, doubtIn, newRecord, withKey, withRetention } from "./record.js";
import type { BackupRecord, Doubt, OwnSettings } from "./record.js";

/**
 * Keeps the cluster's replicated record of its backup (record.ts) up to date. Every member with data enters its
 * retention, `keepMs`. The leader also creates the record, and enters its key, the members and the backup's progress,
 * which is the last index and revision that can be restored (B12).
 */
export class Recorder {
  readonly own: OwnSettings;
  readonly #host: BackupHost;
  /** When the next update is due. It is infinite while an update is in progress. */
  #nextUpdateMs = 0;
  /** When this member last entered the backup's progress. */
  #lastProgressMs = -Infinity;
  /** When this member first saw a record, or infinity until then. */
  #firstSeenMs = Infinity;

  constructor(host: BackupHost) {
    const { folder, options } = host;
    this.#host = host;
    this.own = {
      name: options.name,
      location: folder.location.url,
      keyIds: folder.keyIds,
      keepMs: options.backupKeepMs,
      isKeepGiven: options.isBackupKeepGiven === true,
    };
  }

  /** The record, unless it describes another location than this member's. */
  get record(): BackupRecord | null {
    const { value } = this.#host.record;
    return value?.location === this.own.location ? value : null;
  }

  get doubt(): Doubt | null {
    const doubt = doubtIn(this.#host.record.value);
    return doubt?.location === this.own.location ? doubt : null;
  }

  get keepMs(): number {
    return Math.max(this.own.keepMs, this.#host.record.value?.keepMs ?? 0);
  }

  /** The other members need a moment to enter their retentions into a new record (B14). */
  mayPrune(nowMs: number): boolean {
    return !this.#host.record.isWritable || nowMs - this.#firstSeenMs >= this.#host.slowMs;
  }

  /** Updates the record periodically. `view` is null unless this member is the leader that uploads the log. */
  tick(nowMs: number, view: View | null): void {
    const { options, record } = this.#host;
    if (nowMs < this.#nextUpdateMs || !record.isWritable) return;
    // Only the leader creates the record.
    if (record.value === null && view === null) return;
    if (record.value !== null) this.#firstSeenMs = Math.min(this.#firstSeenMs, nowMs);
    this.#nextUpdateMs = Infinity;
    void record
      .replace((current) => this.#withUpdates(current, nowMs, view))
      .then(() => (this.#nextUpdateMs = nowMs + options.backupEveryMs), this.#host.onFailed);
  }

  /**
   * Records this member's encryption key, and ends the doubt about its location. A leader uploads nothing until this has
   * succeeded, so that no object has a key which the cluster does not know.
   */
  async enterKey(): Promise<boolean> {
    const { record, serving } = this.#host;
    const recordAtStart = record.value;
    return (
      recordAtStart === null ||
      record.update(recordAtStart, (current) =>
        withKey(
          this.doubt === null ? current : { ...current, doubt: undefined },
          this.own.keyIds[0],
          serving.group.appliedIndex,
        ),
      )
    );
  }

  /** Records why this leader cannot continue the backup. The first divergence stays, and else the first doubt (B3). */
  async enterDoubt(facts: Omit<Doubt, "location" | "recordedIndex">): Promise<void> {
    if (!this.#host.record.isWritable) return;
    await this.#host.record.replace((current) => {
      const isNews = facts.diverged
        ? !this.doubt?.diverged
        : current !== null && !this.doubt && !doubtIn(current)?.diverged;
      const doubt = { ...facts, location: this.own.location, recordedIndex: current?.index ?? 0 };
      return isNews ? { ...(current ?? this.#newRecord()), doubt } : current;
    });
  }

  #newRecord(): BackupRecord {
    const { record, serving } = this.#host;
    return newRecord(record.clusterId, this.own, Math.round(serving.group.time.nowMs()), record.stored);
  }

  /** Records that the entries between the backup's end and a new snapshot were never stored, unless some were. */
  async enterGap(endIndex: number, gapBeforeIndex: number): Promise<void> {
    const { record } = this;
    if (record === null || endIndex < record.index) return;
    if (damageIn(record).some((name) => indexOf(name) > endIndex)) return;
    await this.#host.record.update(record, (current) => ({ ...current, gapBeforeIndex }));
  }

  /**
   * Moves the start of the recorded period to `oldestSnapshot`, and returns whether older objects may be deleted. The
   * caller chose that snapshot for the retention `keepMs`, so the answer is no if the retention has grown since.
   */
  async release(oldestSnapshot: Stored, keepMs: number): Promise<boolean> {
    const recordAtStart = this.record;
    if (this.keepMs > keepMs) return false;
    if (recordAtStart === null) return true;
    await this.#host.record.update(recordAtStart, (record) =>
      record.fromMs === 0 ? record : beginningAt(record, oldestSnapshot),
    );
    return (this.record?.fromIndex ?? 0) >= oldestSnapshot.index;
  }

  /** Returns the record with this member's updates applied. */
  #withUpdates(current: BackupRecord | null, nowMs: number, view: View | null): BackupRecord | null {
    const { rareMs, serving, slowMs } = this.#host;
    const { group } = serving;
    const members = group.members.list();
    const dataMembers = members.filter(({ witness }) => !witness).map(({ name }) => name);
    if (!dataMembers.includes(this.own.name)) return current;
    if (view === null || !group.leads) return current && withRetention(current, this.own, dataMembers);
    const baseRecord = current ?? this.#newRecord();
    const record = {
      ...withRetention(withKey(baseRecord, this.own.keyIds[0], group.appliedIndex), this.own, dataMembers),
      standbys: members.filter(({ role, willVote }) => role !== "voter" && !willVote).map(({ name }) => name),
      peers: members.map(({ peer }) => peer),
    };
    // The end of what this leader has uploaded counts as progress only if it is in the recorded location.
    const end = record.location === this.own.location ? view.end : null;
    if (end === null || end.index <= record.index) return record;
    const { index, revision } = end;
    // Progress is entered every `slowMs` (a minute by default) while keys change, and otherwise every `rareMs` (an
    // hour). This update is itself a log entry that gets uploaded, so even an idle cluster writes to its backup.
    const periodMs = revision > record.revision ? slowMs : rareMs;
    if (nowMs - this.#lastProgressMs < periodMs) return record;
    this.#lastProgressMs = nowMs;
    return { ...record, index, revision };
  }
}
