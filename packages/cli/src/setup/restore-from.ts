import { setTimeout as pause } from "node:timers/promises";
import { shellWord } from "@raftkv/node/visible-text";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";
import { requireLatest, withBackup } from "../input/files/backup-source.js";
import type { BackupArguments, OpenBackup } from "../input/files/backup-source.js";
import { shownTimestamp } from "../input/timestamp.js";

/** A working backup lags by less than this. If the backup cannot be read, a copy takes the moment this long ago. */
const LAG_MS_MAX = 120_000;
/** Writes that were under way at some moment reach the location within this time, by default. */
const SETTLE_MS = 6_000;
/** A day's log has thousands of small objects, so this many are read at once. */
const READS_AT_ONCE = 12;
/** The operator's machine may lack the mount or the credentials that the nodes have. */
const OUT_OF_REACH = ["BACKUP_MISSING", "BACKUP_DENIED", "BACKUP_UNAVAILABLE"];

/**
 * Implements `setup --restore-from`: checks that the key opens the backup, and returns the arguments with which every
 * member is restored. A wrong key or an ambiguous cluster is an error. Any other backup error is only a warning.
 * @param isCopy is true if the new cluster does not back up to `url`. The original may then go on writing there, so
 * `--at` fixes one moment for all members.
 */
export async function restoreArguments(
  context: Context,
  argv: BackupArguments & { readonly location: string },
  url: string,
  isCopy: boolean,
): Promise<string> {
  let { cluster } = argv;
  const momentMs = await withBackup(context, argv, { doing: "reading", point: null }, async (opened) => {
    requireLatest(opened);
    const { backup, clusters, isGuess, work } = opened;
    if (isGuess && clusters.length > 1) {
      // New machines cannot tell their cluster from a copy of it (B15).
      const all = clusters.map(
        ({ clusterId, toMs }) => `${clusterId} until ${shownTimestamp(new Date(toMs))}`,
      );
      const text = `${url} holds the clusters ${all.join(", and ")}`;
      if (!isCopy) throw usageError(`${text}. Choose one with --cluster`, "BACKUP_AMBIGUOUS");
      work.onWarning(`${text}. The last is copied, unless you give --cluster`);
      cluster = backup.clusterId;
    }
    await tryKeys(opened);
    // The newest snapshot may be dated after the log's end, `toMs`. Restoring that end would then start from an older
    // snapshot, which may have another key than the one just tested.
    return Math.max(backup.toMs, backup.snapshots.at(-1)?.timeMs ?? 0);
  }).catch((error: NodeJS.ErrnoException) => {
    if (!error.code?.startsWith("BACKUP_") || ["BACKUP_KEY", "BACKUP_AMBIGUOUS"].includes(error.code))
      throw error;
    const what = OUT_OF_REACH.includes(error.code)
      ? "the backup was not tried from this machine"
      : "the restore may need more options";
    context.err.write(`warning: ${what}: ${error.message}\n`);
    return Date.now() - LAG_MS_MAX;
  });
  // The writes up to that moment must have reached the location, or the members could restore different data.
  if (isCopy) await pause(Math.max(0, Math.min(SETTLE_MS, momentMs + SETTLE_MS - Date.now())));
  const chosen = cluster === undefined ? "" : ` --cluster ${shellWord(cluster)}`;
  return `${shellWord(url)}${isCopy ? ` --at ${new Date(momentMs).toISOString()}` : ""}${chosen}`;
}

/** Decrypts the newest snapshot's manifest and the log after it. Each leader may have written with another key. */
async function tryKeys({ backup, folder, work }: OpenBackup): Promise<void> {
  const snapshot = backup.snapshots.at(-1);
  if (snapshot === undefined) return;
  await folder.manifest(snapshot);
  // A stale key most likely fails on the newest object.
  const logs = backup.logs.filter(({ index }) => index >= snapshot.index).toReversed();
  const total = logs.reduce((sum, { bytes }) => sum + bytes, 0);
  let done = 0;
  while (logs.length > 0)
    await Promise.all(
      logs.splice(0, READS_AT_ONCE).map(async ({ bytes, name }) => {
        // Other objects may make up for a damaged one, which only the restore finds out.
        await folder.read(name).catch((error: NodeJS.ErrnoException) => {
          if (error.code !== "BACKUP_DAMAGED") throw error;
        });
        work.onProgress((done += bytes), total);
      }),
    );
}
