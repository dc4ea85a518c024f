import type { Command, Op } from "@raftkv/fsm";
import { SPACE } from "../../base/space-level.js";
import type { SpaceLevel } from "../../base/space-level.js";

/**
 * Returns the level of free disk space that a write needs (W12). As a disk fills, `writes` are refused first, then
 * `deletes`, and `upkeep` last.
 *
 * A deletion is stored as history, so it takes space too, and only a compaction frees any. The last reserve, `upkeep`,
 * is therefore kept for compactions and the sessions that send them. Keep-alives may use it as well, so that a live
 * client does not lose its lease (F5).
 */
export function spaceNeededBy(command: Command, hasStream: (name: Uint8Array) => boolean): SpaceLevel {
  switch (command.kind) {
    case "put":
    case "increment":
    case "append":
    case "undo":
    case "leaseGrant":
    case "catalogChange":
    case "settingsChange":
      return SPACE.writes;
    case "txn":
      return [...command.then, ...command.else].some(addsData) ? SPACE.writes : SPACE.deletes;
    case "streamChange":
      // `create` on an existing stream only changes its settings. That needs no space, and lower limits free some.
      if (command.change.kind === "create") return hasStream(command.name) ? SPACE.deletes : SPACE.writes;
      return command.change.kind === "fence" ? SPACE.writes : SPACE.deletes;
    case "streamUpkeep":
    case "expire":
    case "delete":
    case "leaseRevoke":
      return SPACE.deletes;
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
      return SPACE.upkeep;
  }
}

function addsData(op: Op): boolean {
  if (op.kind === "txn") return [...op.then, ...op.else].some(addsData);
  return op.kind !== "get" && op.kind !== "delete";
}
