import { nodeFileSystem } from "raft-ts";
import { storeOf } from "../backup/founding/restore-in-place.js";
import { Replay } from "../backup/replay/replay.js";
import { DataDirectoryError } from "../base/errors.js";
import { isWitness, openRecordOf } from "../data-dir/identity.js";
import { partOf } from "../data-dir/move-aside.js";
import { requireOwner } from "../offline/owner.js";
import { SurvivorLog } from "./survivor-log.js";

/** Runs `read` with the state at the end of a stopped node's log, such as one that a recovery has set aside. */
export async function withNodeState<T>(dataDir: string, read: (replay: Replay) => Promise<T>): Promise<T> {
  requireOwner(dataDir);
  const record = openRecordOf(dataDir);
  if (isWitness(record))
    throw new DataDirectoryError("NO_DATA", `${dataDir} holds a witness, which has no keys`);
  const lock = await nodeFileSystem.lock(partOf(dataDir, "wal"));
  let replay: Replay | null = null;
  try {
    const log = await SurvivorLog.read(record.name, dataDir);
    const opened = (replay = await Replay.ofNode(storeOf(dataDir), log.base));
    await log.entries(opened.index, log.end.index, (frames) => opened.apply(null, frames));
    if (opened.index === log.end.index) return await read(opened);
    throw new DataDirectoryError("DAMAGED", `the log in ${dataDir} does not continue its store`);
  } finally {
    await replay?.close();
    await lock.release();
  }
}
