import type { Command } from "./command.js";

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
