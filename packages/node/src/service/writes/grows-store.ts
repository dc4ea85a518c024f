import type { Command, Op } from "@raftkv/fsm";

/**
 * Returns true if a write needs more disk space, and so must be refused on a full disk (W12). Deletes and compactions
 * are allowed because they free space. Sessions are allowed because the CLI needs one to send those commands.
 * Keep-alives are allowed so that a live client does not lose its lease and the lease's keys (F5).
 */
export function growsStore(command: Command, hasStream: (name: Uint8Array) => boolean): boolean {
  switch (command.kind) {
    case "put":
    case "increment":
    case "append":
    case "undo":
    case "leaseGrant":
    case "catalogChange":
    case "settingsChange":
      return true;
    case "txn":
      return [...command.then, ...command.else].some(puts);
    case "streamChange":
      // `create` on an existing stream only changes its settings. That needs no space, and lower limits free some.
      if (command.change.kind === "create") return !hasStream(command.name);
      return command.change.kind === "fence";
    case "streamUpkeep":
    case "expire":
    case "revisionRaise":
    // A permission must be revocable on a full disk too.
    case "authChange":
    case "alarm":
    case "delete":
    case "leaseRevoke":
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
    case "hashCheck":
    case "hashPart":
      return false;
  }
}

function puts(op: Op): boolean {
  if (op.kind === "txn") return [...op.then, ...op.else].some(puts);
  return op.kind !== "get" && op.kind !== "delete";
}
