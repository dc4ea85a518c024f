import type { Command, Op } from "@raftkv/fsm";

/**
 * Whether a write leaves more behind than it takes away: what a full disk is no place for (W12). Deletions and compactions are how an
 * operator makes room, and a lease or a session whose keep-alives were refused would end, with all of its keys, while its
 * client is alive (F5). The command line opens a session for each of them.
 */
export function growsStore(command: Command, hasStream: (name: Uint8Array) => boolean): boolean {
  switch (command.kind) {
    case "put":
    case "increment":
    case "append":
    case "leaseGrant":
    case "catalogChange":
    case "settingsChange":
      return true;
    case "txn":
      return [...command.then, ...command.else].some(puts);
    case "streamChange":
      // The settings of a stream that is there take no further room, and a lower limit makes some.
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
    case "hashCheck":
    case "hashPart":
      return false;
  }
}

function puts(op: Op): boolean {
  if (op.kind === "txn") return [...op.then, ...op.else].some(puts);
  return op.kind !== "get" && op.kind !== "delete";
}
