import type { TxnOp } from "@raftkv/protocol/model";
import type { Command } from "./command.js";
import {
  CALENDAR_FORMAT,
  LEASE_BASE_FORMAT,
  LOG_FORMAT_BASE,
  PERMISSIONS_FORMAT,
  REVERT_FORMAT,
  STAMPS_FORMAT,
  STREAMS_FORMAT,
} from "./log-format.js";

interface CommandKind {
  /** The log format that introduced the kind. Some of its fields may need a later format (see `formatOf`). */
  readonly format: number;
  /** Whether it is authorized. False for the leader's own commands, and for `sessionOpen`, which accesses no data. */
  readonly needsUser: boolean;
  /** Whether a client changes keys with it, or comes to own something, so that the entry must name that client. */
  readonly hasAuthor: boolean;
}

export const COMMAND_KINDS: Readonly<Record<Command["kind"], CommandKind>> = {
  put: { format: 1, needsUser: true, hasAuthor: true },
  leaseGrant: { format: 1, needsUser: true, hasAuthor: true },
  catalogChange: { format: 1, needsUser: true, hasAuthor: false },
  settingsChange: { format: 1, needsUser: false, hasAuthor: false },
  txn: { format: 1, needsUser: true, hasAuthor: true },
  delete: { format: 1, needsUser: true, hasAuthor: true },
  leaseRevoke: { format: 1, needsUser: true, hasAuthor: true },
  leaseKeepAlive: { format: 1, needsUser: true, hasAuthor: false },
  sessionOpen: { format: 1, needsUser: false, hasAuthor: true },
  sessionKeepAlive: { format: 1, needsUser: true, hasAuthor: false },
  sessionClose: { format: 1, needsUser: true, hasAuthor: false },
  compact: { format: 1, needsUser: true, hasAuthor: false },
  clock: { format: 1, needsUser: false, hasAuthor: false },
  hashCheck: { format: 2, needsUser: false, hasAuthor: false },
  hashPart: { format: 5, needsUser: false, hasAuthor: false },
  increment: { format: 6, needsUser: true, hasAuthor: true },
  append: { format: 6, needsUser: true, hasAuthor: true },
  streamChange: { format: 6, needsUser: true, hasAuthor: true },
  streamUpkeep: { format: 6, needsUser: false, hasAuthor: false },
  expire: { format: 6, needsUser: false, hasAuthor: false },
  revisionRaise: { format: 6, needsUser: true, hasAuthor: false },
  authChange: { format: 6, needsUser: true, hasAuthor: false },
  alarm: { format: 6, needsUser: true, hasAuthor: false },
  calendar: { format: 7, needsUser: false, hasAuthor: false },
  expiryResume: { format: 7, needsUser: false, hasAuthor: false },
  historyLimit: { format: 7, needsUser: true, hasAuthor: false },
  undo: { format: 8, needsUser: true, hasAuthor: true },
  backupNote: { format: 9, needsUser: true, hasAuthor: false },
  quotaChange: { format: 10, needsUser: true, hasAuthor: false },
};

/** Returns the lowest format that can express the command. */
export function formatOf(command: Command): number {
  switch (command.kind) {
    case "put":
    case "txn":
      return isNewOp(command) ? STREAMS_FORMAT : LOG_FORMAT_BASE;
    case "delete":
      return command.isLarge === true ? STREAMS_FORMAT : LOG_FORMAT_BASE;
    case "leaseGrant":
      return command.chosen === undefined ? LOG_FORMAT_BASE : STREAMS_FORMAT;
    case "authChange":
      return "permission" in command.change && command.change.permission.access === "append"
        ? PERMISSIONS_FORMAT
        : STREAMS_FORMAT;
    case "undo":
      return command.changes.some(({ last }) => last !== undefined) ? REVERT_FORMAT : STAMPS_FORMAT;
    case "settingsChange":
      // An entry that raises `logFormat` is tagged with the new format, so a member that is too old stops at it.
      return Math.max(
        command.settings.logFormat ?? LOG_FORMAT_BASE,
        command.settings.streamsMax === undefined ? LOG_FORMAT_BASE : STREAMS_FORMAT,
        command.settings.historyKeepMs === undefined ? LOG_FORMAT_BASE : CALENDAR_FORMAT,
        command.settings.leaseBase === undefined ? LOG_FORMAT_BASE : LEASE_BASE_FORMAT,
      );
    default:
      return COMMAND_KINDS[command.kind].format;
  }
}

/** Returns whether the operation uses a feature that was added in `STREAMS_FORMAT`. */
function isNewOp(op: TxnOp): boolean {
  switch (op.kind) {
    case "put":
    case "get":
      return op.extra !== undefined;
    case "txn":
      return op.then.some(isNewOp) || op.else.some(isNewOp);
    case "delete":
      return false;
    case "increment":
    case "append":
      return true;
  }
}
