import type { Command, Op } from "@raftkv/fsm";
import { ROOM } from "../../base/room.js";
import type { Room } from "../../base/room.js";

/**
 * Returns the level of free disk space that a write needs (W12). As a disk fills, `writes` are refused first, then
 * `deletes`, and `upkeep` last.
 *
 * A deletion is stored as history, so it takes space too, and only a compaction frees any. The last reserve, `upkeep`,
 * is therefore kept for compactions and the sessions that send them. Keep-alives may use it as well, so that a live
 * client does not lose its lease (F5).
 */
export function roomNeededBy(command: Command, hasStream: (name: Uint8Array) => boolean): Room {
  switch (command.kind) {
    case "put":
    case "increment":
    case "append":
    case "undo":
    case "leaseGrant":
    case "catalogChange":
    case "settingsChange":
      return ROOM.writes;
    case "txn":
      return [...command.then, ...command.else].some(addsData) ? ROOM.writes : ROOM.deletes;
    case "streamChange":
      // `create` on an existing stream only changes its settings. That needs no space, and lower limits free some.
      if (command.change.kind === "create") return hasStream(command.name) ? ROOM.deletes : ROOM.writes;
      return command.change.kind === "fence" ? ROOM.writes : ROOM.deletes;
    case "streamUpkeep":
    case "expire":
    case "delete":
    case "leaseRevoke":
      return ROOM.deletes;
    case "revisionRaise":
    // A permission must be revocable on a full disk too.
    case "authChange":
    case "alarm":
    case "leaseKeepAlive":
    case "sessionOpen":
    case "sessionKeepAlive":
    case "sessionClose":
    case "compact":
    case "clock":
    case "calendar":
    case "expiryResume":
    case "historyLimit":
    case "backupNote":
    case "quotaChange":
    case "hashCheck":
    case "hashPart":
      return ROOM.upkeep;
  }
}

function addsData(op: Op): boolean {
  if (op.kind === "txn") return [...op.then, ...op.else].some(addsData);
  return op.kind !== "get" && op.kind !== "delete";
}
