import type { Group } from "../group/group.js";
import type { Serving } from "../group/serving.js";
import type { Logger } from "../log-lines/logger.js";
import { KEY_FILE_ALLOWED } from "../settings/backup/backup-keys.js";
import type { NodeOptions } from "../settings/node-options.js";
import { ConfigurationError } from "../settings/settings.js";
import { Destination } from "./destination.js";
import { indexOf } from "./format/names.js";
import { EmptyFounder } from "./founding/empty-founder.js";
import type { Forming } from "./founding/empty-founder.js";
import { discardUnfinished } from "./founding/restore-in-place.js";
import { promiseOf } from "./promise/findings.js";
import type { BackupPromise } from "./promise/findings.js";
import { accepted, damageIn } from "./promise/record.js";
import type { BackupRecord } from "./promise/record.js";
import { ReplicatedRecord } from "./promise/replicated-record.js";
import type { Propose } from "./promise/replicated-record.js";
import { Backup } from "./ship/backup.js";
import { periodsFor } from "./ship/host.js";
import type { BackupHost } from "./ship/host.js";

export interface NodeBackupHost {
  readonly options: NodeOptions;
  readonly logger: Logger;
  readonly formation: Forming & { readonly isJoining: boolean };
  readonly propose: Propose;
  readonly mayShipFrom: BackupHost["mayShipFrom"];
  readonly onFailed: (error: unknown) => void;
}

/**
 * The entry point to a node's continuous backup (`--backup-to`). While the node has no cluster, an `EmptyFounder`
 * checks the location for a backup to restore. Once the Raft group is open, a `Backup` does a member's share of the
 * work.
 *
 * The *promise* is the cluster's replicated record of what its backup can restore, and with which location, key and
 * retention (promise/record.ts).
 */
export class NodeBackup {
  /** Null without `--backup-to`, on a witness, and until the group is open. */
  member: Backup | null = null;
  readonly #host: NodeBackupHost;
  readonly #destination: Destination | null = null;
  readonly #founder: EmptyFounder | null = null;
  #record: ReplicatedRecord | null = null;

  constructor(host: NodeBackupHost) {
    const { formation, options } = host;
    const { autoRestore, backupKeyFile, backupTo, dataDir, initialCluster, name } = options;
    this.#host = host;
    discardUnfinished(dataDir, formation.record);
    if (backupTo === undefined) return;
    if (backupKeyFile === undefined)
      throw new ConfigurationError("--backup-key-file", null, KEY_FILE_ALLOWED);
    const destination = (this.#destination = new Destination(backupTo, backupKeyFile, process.env));
    const isEmpty = formation.record.clusterId === null && formation.record.restored === null;
    const mayRestore = autoRestore === true && initialCluster.some((member) => member.name === name);
    if (isEmpty && (mayRestore || !formation.isJoining))
      this.#founder = new EmptyFounder({ ...host, destination });
  }

  /** Lets a founder look at the location first, so that the founders of a new cluster need not refuse each other. */
  async start(): Promise<void> {
    await this.#founder?.start();
  }

  /** Called when the Raft group has opened. */
  opened(serving: Serving): void {
    const { clusterId } = this.#host.formation.record;
    if (serving.data === null || clusterId === null) return;
    const record = (this.#record = new ReplicatedRecord(clusterId, serving, this.#host.propose));
    if (this.#destination === null) return;
    const founded = this.#founder?.ended ?? Promise.resolve();
    const folders = this.#destination.ownFolders(clusterId, () => record.value?.keyId);
    const periods = periodsFor(this.#host.options);
    this.member = new Backup({ ...this.#host, ...folders, ...periods, serving, founded, record });
  }

  /** Null if the cluster remembers no backup. A member without `--backup-to` knows the promise too (B12). */
  get promise(): BackupPromise | null {
    const record = this.#record?.value ?? null;
    return (
      record &&
      promiseOf(record, this.member?.recorder.own ?? null, this.member?.inspector.isOverdue(record) ?? false)
    );
  }

  /**
   * Lets the operator accept the backup as it is. The promise is renewed from this member's settings, or removed if the
   * member has no `--backup-to`. Returns whether the change was committed.
   */
  async accept({ appliedIndex, time }: Group): Promise<boolean> {
    const ownSettings = this.member?.recorder.own ?? null;
    const nowMs = Math.round(time.nowMs());
    if (ownSettings !== null && !this.#record?.value) return false;
    // If there is nothing to accept, the record is left unchanged, so that its last verification still counts.
    const hasNothingToAccept = (record: BackupRecord): boolean =>
      this.promise?.findings.length === 0 &&
      damageIn(record).every((name) => indexOf(name) < record.verifiedIndex);
    const isDone = await this.#record?.replace((record) => {
      if (record === null || ownSettings === null) return null;
      return hasNothingToAccept(record) ? record : accepted(record, ownSettings, nowMs, appliedIndex);
    });
    if (isDone) this.#host.logger.warn({ audit: "backupAccept" }, "the backup has been accepted as it is");
    return isDone === true;
  }

  async stop(how: { readonly isClean: boolean }): Promise<void> {
    await this.member?.stop(how);
    const closing = this.#founder?.close();
    this.#destination?.location.close();
    await closing;
  }
}
