import { join } from "node:path";
import { simulator } from "@raftkv/base";
import { delay, performance } from "@raftkv/base/timers";
import { readClusterFile } from "../../data-dir/records/cluster-file.js";
import { isWitness } from "../../data-dir/identity.js";
import type { NodeRecord, RestoredFrom } from "../../data-dir/records/node-record.js";
import { stagedOf } from "../../data-dir/restored.js";
import type { Logger } from "../../log-lines/logger.js";
import { restoreCommand } from "../../settings/backup/backup-location.js";
import { formatHostPort } from "../../settings/host-port.js";
import type { NodeOptions } from "../../settings/node-options.js";
import type { Destination } from "../destination.js";
import { BackupError } from "../errors.js";
import { markText } from "../format/periods.js";
import { isCopyFor, parseRecord } from "../promise/record.js";
import { catalogOf, choose, highestRevision } from "../replay/catalog.js";
import type { ClusterBackup } from "../replay/catalog.js";
import type { Replay } from "../replay/replay.js";
import { replayTo } from "../replay/to-point.js";
import { beginRestore, discardUnfinished, moveIn, stage } from "./restore-in-place.js";

/**
 * A backup counts as abandoned after this many times `backupEveryMs` without a write, capped at `QUIET_MS_MAX`. Even a
 * cluster that only renews leases writes to its backup within that time (B11).
 */
const QUIET_PERIODS = 15;
const QUIET_MS_MAX = 75_000;
/** A restore may read the whole backup before it fails, so the pauses between attempts double up to this. */
const PAUSE_MS_MAX = 3_600_000;
const POLL_MS = 250;
/**
 * A running cluster contacts an empty node within this time, so no warning is logged earlier. It also limits how long
 * `start` and `close` wait.
 */
const GRACE_MS = 3_000;

/** The part of the cluster's formation that an empty founder needs. */
export interface Forming {
  readonly record: NodeRecord;
  /**
   * Blocks the founding of a cluster while `reason` is set. `seesCluster` is true if a peer already has a cluster, and
   * `unheard` lists the members that have not recently said that they have none.
   */
  readonly hold: {
    reason: string | null;
    readonly seesCluster: boolean;
    unheard(record: NodeRecord): string[];
  };
  /** Allows the node to found a cluster, either empty (null) or from restored data. */
  release(restored: RestoredFrom | null): void;
}

export interface FounderHost {
  readonly options: NodeOptions;
  readonly logger: Logger;
  readonly destination: Destination;
  readonly formation: Forming;
  readonly onFailed: (error: unknown) => void;
}

/** Thrown to end a restore that is no longer wanted, for example because the old cluster has reappeared. */
class RestoreCancelled extends Error {}

/**
 * Runs on a node that has `--backup-to` but no data. It keeps the node from founding a new cluster until the backup
 * location is found to be empty or, with `--auto-restore`, the backup has been restored (B10, B11). The node may still
 * join an existing cluster at any time, which ends this work.
 *
 * A restore has four steps: wait until the backup has been quiet, wait until the other members report that they have no
 * data either, replay the backup into a staging directory, and move the result in. After a failure, it starts anew.
 */
export class EmptyFounder {
  /** Resolves once this founder makes no more requests. It never rejects. */
  ended = Promise.resolve();
  readonly #host: FounderHost;
  readonly #startMs = performance.now();
  #lastLoggedReason: string | null = null;
  #isClosed = false;
  #failedRestores = 0;
  /** Resolves when the latest restore has ended and closed its stores. Null before the first. It never rejects. */
  #restoring: Promise<unknown> | null = null;

  constructor(host: FounderHost) {
    this.#host = host;
    host.formation.hold.reason = `it is looking for a backup in ${host.destination.location.url}`;
  }

  /** Resolves after the first look at the location, or after a short time without an answer. */
  start(): Promise<void> {
    const firstLook = this.#lookForBackups();
    this.ended = this.#run(firstLook).catch(this.#host.onFailed);
    return Promise.race([firstLook.then(() => undefined), delay(GRACE_MS, { ref: false })]);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.race([this.#restoring, delay(GRACE_MS, { ref: false })]);
  }

  get #isOver(): boolean {
    const { hold, record } = this.#host.formation;
    return this.#isClosed || hold.reason === null || record.clusterId !== null;
  }

  get #isRestoreUnwanted(): boolean {
    return this.#isOver || this.#host.formation.hold.seesCluster;
  }

  async #run(firstLook: Promise<ClusterBackup[] | null>): Promise<void> {
    const { formation, options } = this.#host;
    for (let backups = await firstLook; !this.#isOver; backups = await this.#lookForBackups()) {
      if (backups !== null)
        await this.#restoreIfAbandoned(backups).catch((error: unknown) => this.#failed(error));
      await this.#wait(Math.min(options.backupEveryMs * 2 ** this.#failedRestores, PAUSE_MS_MAX));
      while (!this.#isOver && formation.hold.seesCluster) await this.#wait(POLL_MS);
      if (this.#isOver) return;
    }
  }

  /** Returns the backups that this node should restore, or null if it has been released or must wait. */
  async #lookForBackups(): Promise<ClusterBackup[] | null> {
    const { destination, formation, options } = this.#host;
    const { url } = destination.location;
    try {
      const clusters = await catalogOf(destination.location, "recent");
      if (this.#isOver) return null;
      simulator?.mark("an empty node finds a backup, and joins its cluster", clusters.length > 0);
      if (clusters.length === 0) formation.release(null);
      else if (options.autoRestore === true) return clusters;
      else
        throw new BackupError(
          "BACKUP_EXISTS",
          `${url} holds a backup. To come back from it, stop the nodes and run \`${restoreCommand(url)}\` ` +
            "for each, or in Kubernetes the restore Jobs. To begin an empty cluster, give another --backup-to",
        );
    } catch (error) {
      this.#failed(error);
    }
    return null;
  }

  /** Restores the backup, unless anything suggests that its cluster still lives (B11). */
  async #restoreIfAbandoned(clusters: readonly ClusterBackup[]): Promise<void> {
    const { destination, formation, options } = this.#host;
    const { location } = destination;
    const backup = this.#chooseBackup(clusters);
    if (backup === null) return;

    const quietMs = Math.min(QUIET_PERIODS * options.backupEveryMs, QUIET_MS_MAX);
    this.#reportWaiting(
      `it restores ${location.url} once nothing has been written there for ${quietMs / 1000} s`,
      "info",
    );
    await this.#wait(quietMs);

    let unheard = formation.hold.unheard(formation.record);
    while (unheard.length > 0) {
      if (this.#isRestoreUnwanted) return;
      this.#reportWaiting(
        `it restores ${location.url} once ${unheard.join(", ")} can tell that they have no data either`,
      );
      await this.#wait(POLL_MS);
      unheard = formation.hold.unheard(formation.record);
    }
    if (this.#isRestoreUnwanted) return;
    await this.#requireUnchanged(clusters);

    const restoring = this.#restore(backup, clusters);
    this.#restoring = restoring.catch((error: NodeJS.ErrnoException) => {
      if (!(error instanceof RestoreCancelled) && error.code !== "BACKUP_UNAVAILABLE")
        this.#failedRestores += 1;
    });
    if (backup !== clusters.at(-1))
      this.#host.logger.warn(
        `cluster ${clusters.at(-1)?.clusterId} wrote to the backup later than the one that is restored`,
      );
    await restoring;
  }

  /** Returns the backup of this node's last cluster, or null if `--initial-cluster` lacks some of its members. */
  #chooseBackup(clusters: readonly ClusterBackup[]): ClusterBackup | null {
    const { destination, options } = this.#host;
    const { url } = destination.location;
    const clusterFile = readClusterFile(options);
    const unlistedNames = (clusterFile?.members ?? [])
      .map(({ name }) => name)
      .filter((name) => !options.initialCluster.some((member) => member.name === name));
    if (unlistedNames.length > 0) {
      const names = unlistedNames.join(", ");
      this.#reportWaiting(
        `its cluster also had ${names}: list all members in --initial-cluster to restore it`,
      );
      return null;
    }
    // An earlier cluster may have been given up for a reason, so only the operator may go back to it.
    const lastClusterId = clusterFile?.clusterId ?? clusters.at(-1)?.clusterId;
    if (!clusters.some(({ clusterId, periods }) => clusterId === lastClusterId && periods.length > 0))
      throw new BackupError(
        "BACKUP_GAP",
        `${url} has no complete snapshot of cluster ${lastClusterId}: see \`raftkv backup list\`, and restore by hand`,
      );
    return choose(url, clusters, { cluster: clusterFile?.clusterId ?? null, point: null });
  }

  async #requireUnchanged(clusters: readonly ClusterBackup[]): Promise<void> {
    const { location } = this.#host.destination;
    if (fingerprintOf(await catalogOf(location, "recent")) === fingerprintOf(clusters)) return;
    this.#reportWaiting(`a cluster still writes to ${location.url}, so it is not restored`);
    throw new RestoreCancelled();
  }

  async #restore(backup: ClusterBackup, clusters: readonly ClusterBackup[]): Promise<void> {
    const { destination, formation, logger, options } = this.#host;
    const { dataDir } = options;
    const { clusterId } = backup;
    const throwIfCancelled = (): void => {
      if (this.#isRestoreUnwanted) throw new RestoreCancelled();
    };
    const onProgress = (bytes: number, total: number): void => {
      throwIfCancelled();
      const percent = 10 * Math.floor((10 * bytes) / total);
      this.#reportWaiting(
        `it is restoring cluster ${clusterId} from its backup: ${percent}% replayed`,
        "info",
      );
    };
    const work = {
      directory: join(stagedOf(dataDir), "replay"),
      onProgress,
      onWarning: (text: string) => logger.warn(text),
    };
    try {
      onProgress(0, 1);
      beginRestore(dataDir);
      const { replay, timeMs } = await replayTo(destination.folder(clusterId), backup, null, work);
      const reached = markText({ revision: replay.store.revision, timeMs });
      let restored: RestoredFrom;
      try {
        this.#refuseCopy(clusterId, replay);
        const { revision } = replay.store;
        const staged = await stage(dataDir, replay.store, { clusterId, revision }, throwIfCancelled);
        restored = { ...staged, jumpsAbove: highestRevision(clusters, revision) };
      } finally {
        await replay.close();
      }
      // A replay can take an hour, in which the old cluster may have come back.
      await this.#requireUnchanged(clusters);
      throwIfCancelled();
      if (!isWitness(formation.record)) moveIn(dataDir);
      formation.release(restored);
      logger.warn({ clusterId }, `restored cluster ${clusterId} up to ${reached}`);
    } finally {
      // Another process may own the directory of a closed node. The next start cleans up instead.
      if (!this.#isClosed) discardUnfinished(dataDir, formation.record);
    }
  }

  #refuseCopy(clusterId: string, { machine }: Replay): void {
    const record = parseRecord(machine.backupNote);
    const isCopy = isCopyFor(record, formatHostPort(this.#host.options.advertisePeer));
    if (isCopy)
      throw new BackupError(
        "BACKUP_AMBIGUOUS",
        `cluster ${clusterId} is a copy of this node's cluster that ran on other machines: restore by hand, with --cluster`,
      );
  }

  #failed(error: unknown): void {
    if (error instanceof RestoreCancelled) return;
    const { code = "INTERNAL", message } = error as NodeJS.ErrnoException;
    this.#reportWaiting(`${message} (${code})`, "error");
  }

  /** Sets the reason why the node founds no cluster yet, and logs it if it is new. */
  #reportWaiting(reason: string, level: "info" | "warn" | "error" = "warn"): void {
    const { formation, logger } = this.#host;
    if (this.#isOver) return;
    formation.hold.reason = reason;
    const isEarly = level !== "info" && performance.now() - this.#startMs < GRACE_MS;
    if (reason === this.#lastLoggedReason || isEarly || formation.hold.seesCluster) return;
    this.#lastLoggedReason = reason;
    logger[level](`this node has no data, and founds no empty cluster: ${reason}`);
  }

  /** Waits in short steps, so that time during which the process is suspended does not count. */
  async #wait(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0 && !this.#isOver; leftMs -= POLL_MS)
      await delay(Math.min(leftMs, POLL_MS), { ref: false });
  }
}

/** Returns a text that changes when any cluster extends its backup. */
function fingerprintOf(clusters: readonly ClusterBackup[]): string {
  return clusters
    .map(({ clusterId, logs, snapshots }) => `${clusterId} ${logs.at(-1)?.name} ${snapshots.at(-1)?.name}`)
    .join();
}
