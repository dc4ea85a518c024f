import type { Stored } from "../format/names.js";
import type { BackupHost } from "../ship/host.js";
import type { View } from "../ship/view.js";
import { beginningAt, newRecord, withKey, withRetention } from "./record.js";
import type { BackupRecord, OwnSettings } from "./record.js";

/**
 * Keeps the cluster's replicated record of its backup (record.ts) up to date. Every member with data enters its
 * retention. The leader also creates the record, and enters its key, the members and the backup's progress (B12).
 */
export class Recorder {
  readonly own: OwnSettings;
  readonly #host: BackupHost;
  #nextMs = 0;
  /** When this member last entered the backup's progress. */
  #progressMs = -Infinity;
  /** When this member first saw a record. */
  #seenMs = Infinity;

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

  get keepMs(): number {
    return Math.max(this.own.keepMs, this.#host.record.value?.keepMs ?? 0);
  }

  /** The other members need a moment to enter their retentions into a new record (B14). */
  mayPrune(nowMs: number): boolean {
    return !this.#host.record.isWritable || nowMs - this.#seenMs >= this.#host.slowMs;
  }

  /** Updates the record periodically. `view` is null unless this member is the leader that uploads the log. */
  tick(nowMs: number, view: View | null): void {
    const { options, record } = this.#host;
    if (nowMs < this.#nextMs || !record.isWritable || (record.value ?? view) === null) return;
    if (record.value !== null) this.#seenMs = Math.min(this.#seenMs, nowMs);
    this.#nextMs = Infinity;
    void record
      .replace((current) => this.#entered(current, nowMs, view))
      .then(() => (this.#nextMs = nowMs + options.backupEveryMs), this.#host.onFailed);
  }

  /**
   * Records this member's encryption key. A leader uploads nothing until this has succeeded, so that no object has a
   * key which the cluster does not know.
   */
  async enterKey(): Promise<boolean> {
    const { record, serving } = this.#host;
    const seen = record.value;
    return (
      seen === null ||
      record.update(seen, (current) => withKey(current, this.own.keyIds[0], serving.group.appliedIndex))
    );
  }

  /** Moves the start of the recorded period to the snapshot `kept`. Returns whether older objects may be deleted. */
  async release(kept: Stored, keepMs: number): Promise<boolean> {
    const seen = this.record;
    if (this.keepMs > keepMs) return false;
    if (seen === null) return true;
    await this.#host.record.update(seen, (record) =>
      record.fromMs === 0 ? record : beginningAt(record, kept),
    );
    return (this.record?.fromIndex ?? 0) >= kept.index;
  }

  /** Returns the record with this member's updates applied. */
  #entered(current: BackupRecord | null, nowMs: number, view: View | null): BackupRecord | null {
    const { rareMs, record: replicated, serving, slowMs } = this.#host;
    const { group } = serving;
    const members = group.members.list();
    const names = members.filter(({ witness }) => !witness).map(({ name }) => name);
    if (!names.includes(this.own.name)) return current;
    if (view === null || !group.leads) return current && withRetention(current, this.own, names);
    const begun =
      current ?? newRecord(replicated.clusterId, this.own, Math.round(group.time.nowMs()), replicated.stored);
    const record = {
      ...withRetention(withKey(begun, this.own.keyIds[0], group.appliedIndex), this.own, names),
      standbys: members.filter(({ role, willVote }) => role !== "voter" && !willVote).map(({ name }) => name),
      peers: members.map(({ peer }) => peer),
    };
    const { index = 0, revision = 0 } = (record.location === this.own.location && view.end) || {};
    // This update is itself a log entry that gets uploaded, so even an idle cluster writes to its backup every
    // `rareMs`.
    const periodMs = revision > record.revision ? slowMs : rareMs;
    if (index <= record.index || nowMs - this.#progressMs < periodMs) return record;
    this.#progressMs = nowMs;
    return { ...record, index, revision };
  }
}
