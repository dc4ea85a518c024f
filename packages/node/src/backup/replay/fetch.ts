import { VERSION } from "../../base/version.js";
import { Bandwidth } from "../../group/snapshot/bandwidth.js";
import { handOut } from "../../group/snapshot/save.js";
import type { TakePiece } from "../../group/snapshot/save.js";
import type { Folder } from "../format/folder.js";
import type { Mark } from "../format/names.js";
import { parseRecord } from "../promise/record.js";
import type { BackupRecord } from "../promise/record.js";
import type { ClusterBackup, Point } from "./catalog.js";
import { replayTo } from "./to-point.js";
import type { Reached, Work } from "./to-point.js";

export interface Fetched extends Mark, Pick<Reached, "isTimeExact"> {
  readonly clusterId: string;
  readonly keys: number;
  readonly record: BackupRecord | null;
}

/** Rebuilds the state at `point` from a backup, and streams it to `take` in the format of `raftkv snapshot save`. */
export async function fetchSnapshot(
  {
    backup,
    folder,
    point,
  }: { readonly folder: Folder; readonly backup: ClusterBackup; readonly point: Point },
  work: Work,
  take: TakePiece,
): Promise<Fetched> {
  const { isTimeExact, replay, timeMs } = await replayTo(folder, backup, point, work);
  try {
    const { clusterId } = folder;
    const { keys, revision } = replay.store;
    const savedAt = new Date(timeMs).toISOString();
    const about = { clusterId, node: "backup", version: VERSION, savedAt, isReplayed: true } as const;
    await handOut(
      { about, reader: await replay.store.openSnapshot(), bandwidth: new Bandwidth(Infinity) },
      take,
    );
    return {
      clusterId,
      index: replay.index,
      revision,
      timeMs,
      isTimeExact,
      keys,
      record: parseRecord(replay.machine.backupNote),
    };
  } finally {
    await replay.close();
  }
}
