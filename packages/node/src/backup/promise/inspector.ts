import { delay, performance } from "@raftkv/base/timers";
import { Bandwidth } from "../../group/snapshot/bandwidth.js";
import { BackupError } from "../errors.js";
import { indexOf } from "../format/names.js";
import { markText } from "../format/periods.js";
import { SerialTask } from "../ship/serial-task.js";
import type { BackupFailure } from "../ship/serial-task.js";
import type { BackupHost } from "../ship/host.js";
import type { View } from "../ship/view.js";
import { audit, findRivals, readBack } from "./inspect.js";
import type { Audit } from "./inspect.js";
import { beginningAt, damageIn } from "./record.js";
import type { BackupRecord } from "./record.js";

/** Audits are at least this many times `slowMs` apart, and at least one `slowMs` per `AUDIT_OBJECTS` objects (B16). */
const AUDIT_PERIODS = 10;
const AUDIT_OBJECTS = 300;
/** A request costs about as much as decrypting this many bytes. */
const REQUEST_BYTES = 256 * 1024;

/** Thrown to end a verification when the member stops or becomes the leader. */
class Interrupted extends Error {}

/** Returns a fingerprint of the damage and loss in the record, for detecting changes. */
export const stateOf = (record: BackupRecord | null): string =>
  `${record?.loss ?? ""}${damageIn(record).join()}${record?.unnamedIndex || ""}`;

/**
 * Returns a fingerprint whose change makes an audit due early. It covers the recorded damage. While the record has no
 * start yet or reports a loss, it also covers the start and the newest snapshot.
 */
function auditTriggers(record: BackupRecord, view: View): string {
  const awaitsSnapshot = record.fromMs === 0 || record.loss !== null;
  if (!awaitsSnapshot) return stateOf(record);
  return stateOf(record) + [record.sinceMs, record.fromIndex, view.snapshot?.name].join();
}

/**
 * Schedules the checks of the backup, one at a time, and stores their results in the cluster's replicated record of the
 * backup (record.ts; B13, B15).
 * - An *audit* lists the objects and checks their sizes. The leader runs it.
 * - The search for *rivals* finds other clusters that write to the same location. The leader runs it too.
 * - A *verification* reads the objects back, and then runs the other two checks. A follower normally runs it.
 *
 * The host's `slowMs` is a minute by default, and `rareMs` an hour. A record whose `fromMs` is 0 has no start yet: an
 * audit must first choose the snapshot at which the restorable period begins.
 *
 * Other members may change the record while a check runs. Each check therefore keeps its `recordAtStart`, and audits
 * and searches drop their result if the fields that it rests on have changed since.
 */
export class Inspector {
  readonly task: SerialTask;
  isStopping = false;
  readonly #host: BackupHost;
  /**
   * The monotonic times before which each task is not repeated. 0 makes a task due at once. An audit whose triggers
   * have changed waits only for `reaudit`. `audit` is Infinity during an audit, unless `suspect` is called meanwhile.
   */
  readonly #next = { audit: 0, reaudit: 0, rivals: 0, verify: 0 };
  /** The `auditTriggers` when the last audit began. */
  #auditedTriggers = "";
  /** The number of searches for rivals since the record was made anew or the members changed. */
  #rivalSearches = 0;
  #membersIndex = 0;
  /** The record's `sinceMs` at the last tick. It changes when the record is made anew. */
  #recordSinceMs = 0;
  /** The outcome of this member's last verification, and the record that it began with. */
  #lastVerification: { readonly failure: BackupFailure | null; readonly seen: BackupRecord } | null = null;

  constructor(host: BackupHost) {
    this.#host = host;
    this.task = new SerialTask("checking the backup", host.logger, host.slowMs);
  }

  /** A failed verification counts until any member has made a successful one. */
  failure({ sinceMs, verifiedMs }: BackupRecord): BackupFailure | null {
    const last = this.#lastVerification;
    const isStillRelevant =
      last !== null && last.seen.sinceMs === sinceMs && last.seen.verifiedMs === verifiedMs;
    if (isStillRelevant && last.failure !== null) return last.failure;
    return this.#host.serving.group.leads ? this.task.failure : null;
  }

  /** Makes an audit due at once. */
  suspect(): void {
    this.#next.audit = 0;
  }

  /** Starts a task if one is due. `view` is null unless this member is the leader that uploads the log. */
  tick(nowMs: number, record: BackupRecord, view: View | null): void {
    if (!this.task.isFree(nowMs)) return;
    const { membersIndex } = this.#host.formation.record;
    // A member that rejoins after a recovery may have written to the location for its old cluster until now.
    if (record.sinceMs !== this.#recordSinceMs || membersIndex !== this.#membersIndex)
      this.#rivalSearches = this.#next.rivals = 0;
    this.#membersIndex = membersIndex;
    if (record.sinceMs !== this.#recordSinceMs) {
      this.#recordSinceMs = record.sinceMs;
      // A renewed record does not wait for the pause after the last verification.
      this.#next.verify = 0;
    }
    // The first search precedes the audit, so that a restore takes this cluster once its promised period has begun.
    const mayAudit = view !== null && (record.neighbours !== null || nowMs < this.#next.rivals);
    if (mayAudit && this.#isAuditDue(nowMs, record, view)) this.#startAudit(nowMs, record, view);
    else if (view !== null && nowMs >= this.#next.rivals) void this.task.run(() => this.#findRivals(record));
    else if (nowMs >= this.#next.verify) this.#verifyIfDue(nowMs, record);
  }

  isOverdue(record: BackupRecord): boolean {
    const { options, rareMs } = this.#host;
    return options.backupVerifyMs > 0 && this.#ageMs(record) > 2 * Math.max(options.backupVerifyMs, rareMs);
  }

  #isAuditDue(nowMs: number, record: BackupRecord, view: View): boolean {
    const hasChanged = auditTriggers(record, view) !== this.#auditedTriggers;
    const mayBeEarly = record.fromMs === 0 || nowMs >= this.#next.reaudit;
    return (hasChanged && mayBeEarly) || nowMs >= this.#next.audit;
  }

  #startAudit(nowMs: number, record: BackupRecord, view: View): void {
    this.#auditedTriggers = auditTriggers(record, view);
    this.#next.audit = 0;
    this.#next.reaudit = nowMs + this.#host.slowMs;
    void this.task.run(async () => void (await this.#audit(view.end?.index ?? 0, null)));
  }

  #verifyIfDue(nowMs: number, record: BackupRecord): void {
    const { options, rareMs } = this.#host;
    if (!this.#mustVerify(record)) {
      this.#next.verify = nowMs + options.backupEveryMs;
      return;
    }
    this.#next.verify = nowMs + Math.min(options.backupVerifyMs, rareMs);
    void this.task
      .run(() => this.#verify(record))
      .then(() => (this.#lastVerification = { failure: this.task.failure, seen: record }));
  }

  /** Returns the time since the last successful verification, or since the record was made if there was none. */
  #ageMs({ sinceMs, verifiedMs }: BackupRecord): number {
    return Math.abs(this.#host.serving.group.time.nowMs() - (verifiedMs || sinceMs));
  }

  /** The first follower verifies, and each further one steps in later. A leader does so only if it is alone. */
  #mustVerify(record: BackupRecord): boolean {
    const { backupVerifyMs, name } = this.#host.options;
    if (backupVerifyMs === 0 || record.fromMs === 0 || this.#host.serving.group.leader === null) return false;
    const members = this.#host.serving.group.members
      .list()
      .filter(({ role, witness }) => !witness && role !== "unstarted");
    const verifiers = members.length === 1 ? members : members.filter(({ leader }) => !leader);
    const rank = verifiers.findIndex((member) => member.name === name);
    // The first verification is due at once, and later ones after a period. The ranks spread over half a period more.
    const periods = (record.verifiedMs === 0 ? 0 : 1) + rank / (2 * verifiers.length);
    return rank >= 0 && this.#ageMs(record) >= periods * backupVerifyMs;
  }

  async #findRivals(recordAtStart: BackupRecord, folder = this.#host.folder): Promise<void> {
    const search = findRivals(
      folder,
      recordAtStart,
      recordAtStart.neighbours === null ? 0 : this.#rivalSearches,
    );
    const searchResult = await search.finally(
      () => (this.#next.rivals = performance.now() + this.#host.slowMs),
    );
    this.#rivalSearches += 1;
    // Another member may have found a rival meanwhile.
    await this.#host.record.update(recordAtStart, (record) =>
      record.rivals.join() === recordAtStart.rivals.join() ? { ...record, ...searchResult } : record,
    );
  }

  /**
   * Audits the backup and updates the record. Returns "sound" if the latest state can be restored, "lost" if it cannot,
   * and "dropped" if the result was not stored, for example because the record changed meanwhile.
   *
   * `reachedIndex` is the last index that this leader knows to be uploaded, or 0. `verifiedMs` is the start of a
   * successful verification that the record should note, or null to leave the recorded time as it is.
   */
  async #audit(reachedIndex: number, verifiedMs: number | null): Promise<"sound" | "lost" | "dropped"> {
    const { record: replicated, retrying, slowMs } = this.#host;
    const recordAtStart = replicated.value;
    if (recordAtStart?.location !== retrying.location.url) return "dropped";
    this.#next.audit = Infinity;
    // An audit that fails or is dropped is repeated after one period.
    let periods = 1;
    try {
      const found = await audit(retrying, recordAtStart, reachedIndex);
      const loss = lossOf(recordAtStart, found);
      let isCurrent = false as boolean;
      const isStored = await replicated.update(recordAtStart, (record) => {
        isCurrent =
          record.fromIndex === recordAtStart.fromIndex && stateOf(record) === stateOf(recordAtStart);
        return isCurrent ? withAudit(record, found, loss, verifiedMs) : record;
      });
      if (!isStored || !isCurrent) return "dropped";
      periods = Math.max(AUDIT_PERIODS, found.objects / AUDIT_OBJECTS);
      return found.from === null ? "lost" : "sound";
    } finally {
      this.#next.audit = Math.min(this.#next.audit, performance.now() + periods * slowMs);
    }
  }

  /** Returns a function that waits after each read to keep the bandwidth limit, and may throw `Interrupted`. */
  #newPace(): (bytes: number) => Promise<void> {
    const { group } = this.#host.serving;
    const ledAtStart = group.leads;
    const bandwidth = new Bandwidth(this.#host.options.snapshotBytesPerSecond);
    return async (bytes) => {
      const wishes = { isQuiet: group.activity.isQuiet() };
      await delay(bandwidth.take(bytes + REQUEST_BYTES, performance.now(), wishes), { ref: false });
      if (this.isStopping || (group.leads && !ledAtStart)) throw new Interrupted();
    };
  }

  async #verify(recordAtStart: BackupRecord): Promise<void> {
    const { logger, record: replicated, retrying, serving, slowMs } = this.#host;
    const beganMs = Math.round(serving.group.time.nowMs());
    const pace = this.#newPace();
    const readResult = await readBack(retrying, recordAtStart, pace).catch((error: unknown) => {
      if (!(error instanceof Interrupted)) throw error;
    });
    if (readResult === undefined) return;

    // The leader may have pruned meanwhile.
    const unreadable = readResult.unreadable.filter(
      (name) => indexOf(name) >= (replicated.value?.fromIndex ?? 0),
    );
    // `verifiedIndex` is the newest snapshot, so damage before it does not affect a restore of the latest state.
    const isSound = unreadable.every((name) => indexOf(name) < readResult.verifiedIndex);
    const withResult = (record: BackupRecord): BackupRecord => ({ ...record, ...readResult, unreadable });
    if (!(await replicated.update(recordAtStart, withResult))) return;

    // The leader's next search for rivals may be a minute away. The backup must not be reported as verified while a new
    // copy of the cluster writes to the same location (B15).
    await this.#findRivals(replicated.value ?? recordAtStart, retrying);
    const outcome = await this.#audit(0, isSound ? beganMs : null);
    if (outcome === "sound" && isSound) return logger.info("the backup has been read back, and is sound");
    // After a first failure, verify again soon, because the leader repairs damage. Repeated failures wait longer.
    if (this.failure(recordAtStart) === null)
      this.#next.verify = Math.min(this.#next.verify, performance.now() + AUDIT_PERIODS * slowMs);
    if (outcome !== "dropped")
      throw new BackupError(
        "BACKUP_DAMAGED",
        `${unreadable.at(-1) ?? "an object"} is missing or damaged, so the leader mends the backup`,
      );
  }
}

/** Says which promised moments cannot be restored, or returns null if all can. */
function lossOf(recordAtStart: BackupRecord, { from }: Audit): string | null {
  const isPromiseKept = recordAtStart.fromMs === 0 || from?.index === recordAtStart.fromIndex;
  if (isPromiseKept) return null;
  const lostMoments = from === null ? "the last moment" : `some or all moments before ${markText(from)}`;
  const { gapBeforeIndex, location } = recordAtStart;
  const cause =
    from !== null && from.index === gapBeforeIndex
      ? `some writes were never copied to ${location}: by the time that it could be written, they had left the running voters' logs`
      : `objects in ${location} are missing or damaged`;
  return `${lostMoments} cannot be restored, because ${cause}`;
}

/** Returns the record with an audit's results. A record without a start begins at the snapshot that the audit chose. */
function withAudit(
  record: BackupRecord,
  { from, incomplete, keys }: Audit,
  loss: string | null,
  verifiedMs: number | null,
): BackupRecord {
  // Objects that come back after a loss may have been altered, so all are read again.
  const verifiedIndex = loss === record.loss ? record.verifiedIndex : 0;
  if (from === null) return { ...record, incomplete, loss, verifiedIndex };
  const olderKeys = keys.filter(({ id }) => !record.keys.some((key) => key.id === id));
  const started =
    record.fromMs === 0 ? beginningAt({ ...record, keys: [...olderKeys, ...record.keys] }, from) : record;
  return { ...started, incomplete, loss, verifiedIndex, verifiedMs: verifiedMs ?? record.verifiedMs };
}
