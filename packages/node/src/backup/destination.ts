import { readBackupKeys } from "../settings/backup/backup-keys.js";
import type { BackupKeys } from "../settings/backup/backup-keys.js";
import type { Environment } from "../settings/settings.js";
import { BackupError, isDamage } from "./errors.js";
import { Folder } from "./format/folder.js";
import { newId } from "./format/names.js";
import type { Location } from "./location/location.js";
import { openLocation } from "./location/open-location.js";
import { RetryingLocation } from "./location/retrying.js";
import { catalogOf } from "./replay/catalog.js";
import type { ClusterBackup } from "./replay/catalog.js";

/** A backup location (a bucket or a directory), together with the keys that encrypt its objects. */
export class Destination {
  readonly location: Location;
  readonly #withoutRetries: Location;
  readonly #keys: BackupKeys;

  /** @throws {ConfigurationError} if the key file is unusable. */
  constructor(url: string, keyFile: string, environment: Environment) {
    this.#keys = readBackupKeys(keyFile);
    this.#withoutRetries = openLocation(url, environment);
    this.location = new RetryingLocation(this.#withoutRetries);
  }

  folder(clusterId: string): Folder {
    return new Folder(this.location, this.#keys, clusterId);
  }

  /**
   * Returns two handles on this member's cluster folder. `retrying` repeats failed reads and listings. `folder` does
   * not, because the code that ships the log retries by itself and reports each failure.
   * @param keptKeyId returns the id of the key that the cluster has recorded for its backup. A folder needs it to tell
   * a damaged object from a key that this member lacks (B12).
   */
  ownFolders(clusterId: string, keptKeyId: () => string | undefined): Record<"folder" | "retrying", Folder> {
    const folderAt = (location: Location): Folder => new Folder(location, this.#keys, clusterId, keptKeyId);
    return { folder: folderAt(this.#withoutRetries), retrying: folderAt(this.location) };
  }

  /**
   * Checks that the location can be listed, written, read and deleted from, and that the keys decrypt the newest
   * snapshot of this cluster, or of the last one written if `ownClusterId` is null. Returns the clusters found there.
   */
  async try(ownClusterId: string | null): Promise<ClusterBackup[]> {
    const { location } = this;
    const clusters = await catalogOf(location, "recent");
    const name = `check-${newId()}`;
    const bytes = Buffer.from("raftkv");
    await location.put(name, bytes);
    const readBack = await location.get(name);
    await location.remove([name]);
    if (readBack?.equals(bytes) !== true)
      throw new BackupError("BACKUP_DAMAGED", `${location.url} did not return what was stored there`);
    const cluster = clusters.findLast(({ clusterId }) => clusterId === (ownClusterId ?? clusterId));
    const snapshot = cluster?.snapshots.at(-1);
    if (cluster === undefined || snapshot === undefined) return clusters;
    // A leader replaces a damaged snapshot, so that is no reason not to start.
    await this.folder(cluster.clusterId)
      .manifest(snapshot)
      .catch((error: unknown) => {
        if (!isDamage(error)) throw error;
      });
    return clusters;
  }
}
