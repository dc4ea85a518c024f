import { tunable } from "@raftkv/base";
import { keyIdOf } from "../../settings/backup/backup-keys.js";
import type { BackupKeys } from "../../settings/backup/backup-keys.js";
import { BackupError } from "../errors.js";
import { namesIn } from "../location/location.js";
import type { Location } from "../location/location.js";
import { clustersIn, listStored } from "./listing.js";
import { partName } from "./names.js";
import type { Kind, Stored } from "./names.js";
import { seal, unseal } from "./seal.js";

/** The target size of a log object or snapshot part. A new object is started once this size is reached. */
export const OBJECT_BYTES = tunable(4 * 1024 * 1024, [256, 2_048], "a backup's object");

/** The object that describes a snapshot. It is written after the parts, and marks the snapshot as complete (B1). */
export interface Manifest {
  readonly parts: number;
  /** The raftkv version that took the snapshot. */
  readonly version: string;
}

/**
 * Reads and writes one cluster's encrypted objects in a backup location: log entries in `log/`, snapshot manifests in
 * `snapshots/` and snapshot data in `parts/`. All names are relative to its folder, so it cannot touch those of another
 * cluster (B7).
 */
export class Folder {
  readonly clusterId: string;
  readonly location: Location;
  /** The fingerprints of the keys. The first key encrypts, and any of them may decrypt. */
  readonly keyIds: readonly [string, ...string[]];
  readonly #keys: BackupKeys;
  readonly #keptKeyId: () => string | undefined;

  /**
   * @param keptKeyId returns the id of the key that the cluster has recorded for its backup. If this folder encrypts
   * with that key, an object that none of its keys decrypts is reported as damaged, not as a missing key (B12).
   */
  constructor(
    location: Location,
    keys: BackupKeys,
    clusterId: string,
    keptKeyId: () => string | undefined = () => undefined,
  ) {
    this.clusterId = clusterId;
    this.location = location;
    this.#keys = keys;
    this.keyIds = [keyIdOf(keys[0]), ...keys.slice(1).map(keyIdOf)];
    this.#keptKeyId = keptKeyId;
  }

  list(kind: Kind, fromIndex = 0): Promise<Stored[]> {
    return listStored(this, kind, fromIndex);
  }

  /** Lists the other clusters that have an object in the location. */
  async neighbours(): Promise<string[]> {
    const others: string[] = [];
    for (const name of await clustersIn(this.location)) {
      if (name === this.clusterId) continue;
      const has = async (kind: Kind): Promise<boolean> =>
        (await listStored({ location: this.location, clusterId: name }, kind)).length > 0;
      if ((await has("snapshots")) || (await has("log"))) others.push(name);
    }
    return others;
  }

  async parts(): Promise<string[]> {
    return (await namesIn(this.location, `${this.clusterId}/parts`)).map((name) => `parts/${name}`);
  }

  async read(name: string): Promise<Buffer> {
    const path = this.#path(name);
    const sealed = await this.location.get(path);
    if (sealed === null) throw new BackupError("BACKUP_DAMAGED", `${path} is missing`);
    try {
      return unseal(this.#keys, path, sealed);
    } catch (error) {
      if ((error as BackupError).code !== "BACKUP_KEY" || this.#keptKeyId() !== this.keyIds[0]) throw error;
      throw new BackupError("BACKUP_DAMAGED", `${path} was encrypted with another key than the cluster's`);
    }
  }

  /** Returns the id of the key that opens an object, or null if none does. */
  async keyOf(name: string): Promise<string | null> {
    const sealed = (await this.location.get(this.#path(name))) ?? Buffer.alloc(0);
    for (const key of this.#keys)
      try {
        unseal([key], this.#path(name), sealed);
        return keyIdOf(key);
      } catch (error) {
        if (!(error instanceof BackupError)) throw error;
      }
    return null;
  }

  async manifest(snapshot: Stored): Promise<Manifest> {
    return JSON.parse((await this.read(snapshot.name)).toString()) as Manifest;
  }

  /** Yields the bytes of a snapshot file, one part at a time. */
  async *snapshotFile(snapshot: Stored): AsyncGenerator<Buffer, void, void> {
    const { parts } = await this.manifest(snapshot);
    for (let number = 1; number <= parts; number += 1) yield await this.read(partName(snapshot, number));
  }

  write(name: string, pieces: readonly Uint8Array[]): Promise<void> {
    const path = this.#path(name);
    return this.location.put(path, seal(this.#keys, path, pieces));
  }

  async remove(names: readonly string[]): Promise<void> {
    if (names.length > 0) await this.location.remove(names.map((name) => this.#path(name)));
  }

  #path(name: string): string {
    return `${this.clusterId}/${name}`;
  }
}
