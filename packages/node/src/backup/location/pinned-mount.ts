import { readFile, realpath } from "node:fs/promises";
import { placeOf } from "../../data-dir/disks/mounts.js";
import { BackupError } from "../errors.js";

/**
 * Returns a check that fails once the machine has another share at `path` than this service sees. `ReadWritePaths=`
 * keeps the old one mounted for the service, which would go on writing where nobody looks (B10).
 * @param proc is the folder with the mount tables of this process and of systemd.
 */
export function pinnedMountCheck(path: string, proc = "/proc"): () => Promise<void> {
  /** A service may be given another view on purpose, so only a difference after an agreement counts. */
  let hasAgreed = false;
  return async () => {
    const real = await realpath(path).catch(() => path);
    const seenBy = async (pid: string): Promise<string | null> =>
      placeOf(real, await readFile(`${proc}/${pid}/mountinfo`, "utf8").catch(() => ""));
    const machine = await seenBy("1");
    const own = await seenBy("self");
    if (machine === null || own === null) return;
    hasAgreed ||= machine === own;
    if (hasAgreed && machine !== own)
      throw new BackupError(
        "BACKUP_UNAVAILABLE",
        `${path} was unmounted or mounted anew, but ReadWritePaths= holds this service to the old share: restart the node once the share is mounted`,
      );
  };
}
