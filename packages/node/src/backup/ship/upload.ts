import { simulator, tunable } from "@raftkv/base";
import { clearTimeout, delay, setTimeout } from "@raftkv/base/timers";
import type { SnapshotReader } from "@raftkv/store";
import { VERSION } from "../../base/version.js";
import { Bandwidth } from "../../group/snapshot/bandwidth.js";
import { handOut } from "../../group/snapshot/save.js";
import type { NodeOptions } from "../../settings/node-options.js";
import { BackupError } from "../errors.js";
import { OBJECT_BYTES } from "../format/folder.js";
import type { Folder, Manifest } from "../format/folder.js";
import { named, newId, partName } from "../format/names.js";

/** A snapshot has up to thousands of parts, so one failed request must not undo it. */
const ATTEMPTS = 4;
/** An open snapshot keeps the store from freeing space, so it is given up if one part takes this long. */
const PART_MS_MAX = tunable(10 * 60_000, [1_000]);

export interface Upload {
  readonly folder: Folder;
  readonly reader: SnapshotReader;
  readonly timeMs: number;
  /** Whether the snapshot is late after that many bytes, and may exceed the default bandwidth (C29). */
  readonly isLate: (bytes: number) => boolean;
  /** Resolves once the backup has the log up to the snapshot, and rejects if it may never get it. */
  readonly whenLogged: () => Promise<void>;
}

/**
 * Uploads a snapshot to the backup in parts, and then the manifest that marks it as complete (B1). It closes `reader`.
 */
export async function upload(
  { folder, isLate, reader, timeMs, whenLogged }: Upload,
  { backupEveryMs, name: node, snapshotBytesPerSecond }: NodeOptions,
): Promise<void> {
  const { index, revision } = reader.position;
  const facts = { index, first: index, revision, timeMs, id: newId() };
  /** The names of the parts that were begun. */
  const parts: string[] = [];
  /** The pieces of the snapshot that will form the next part. */
  let pieces: Uint8Array[] = [];
  let bytes = 0;
  let storedBytes = 0;

  const write = async (name: string, body: readonly Uint8Array[]): Promise<void> => {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await folder.write(name, body);
      } catch (error) {
        if (attempt === ATTEMPTS || (error as BackupError).code !== "BACKUP_UNAVAILABLE") throw error;
        simulator?.mark("a snapshot's part is sent again");
        await delay(backupEveryMs, { ref: false });
      }
    }
  };

  const storePart = async (): Promise<void> => {
    const name = partName(facts, parts.length + 1);
    parts.push(name);
    let isGivenUp = false;
    const giveUp = (): void => {
      simulator?.mark("a snapshot's part takes too long");
      isGivenUp = true;
      reader.close().catch(() => undefined);
    };
    const timer = setTimeout(giveUp, PART_MS_MAX).unref();
    await write(name, pieces).finally(() => clearTimeout(timer));
    if (isGivenUp) throw new BackupError("BACKUP_UNAVAILABLE", `storing ${name} took too long`);
    pieces = [];
    storedBytes = bytes;
  };

  const about = {
    clusterId: folder.clusterId,
    node,
    version: VERSION,
    savedAt: new Date(timeMs).toISOString(),
  };
  try {
    // `handOut` reads the snapshot piece by piece, within the bandwidth limit, and closes the reader.
    const limit = new Bandwidth(snapshotBytesPerSecond);
    const take = (size: number, nowMs: number): number => (isLate(bytes) ? 0 : limit.take(size, nowMs));
    await handOut({ about, reader, bandwidth: { take } }, async (piece) => {
      if (bytes - storedBytes >= OBJECT_BYTES) await storePart();
      pieces.push(piece);
      bytes += piece.length;
    });
    await storePart();
    await whenLogged();
  } catch (error) {
    simulator?.mark("a failed snapshot's parts are removed");
    // The parts would keep a full location full. If they cannot be removed now, pruning removes them later.
    await folder.remove(parts).catch(() => undefined);
    throw error;
  }
  const manifest: Manifest = { parts: parts.length, version: VERSION };
  await write(named("snapshots", { ...facts, bytes }).name, [Buffer.from(JSON.stringify(manifest))]);
}
