/** The exit statuses of a node process. docs/reference/errors.md lists them too. */
export const EXIT = {
  usage: 2,
  notYet: 69,
  invariant: 70,
  storage: 74,
  inUse: 75,
  damaged: 76,
  removed: 77,
} as const;

/** The data directory cannot be used as requested. The message says what is wrong and what to do. */
export class DataDirectoryError extends Error {
  override readonly name = "DataDirectoryError";
  readonly code:
    | "NO_DATA"
    | "NOT_MOUNTED"
    | "FOREIGN_DATA"
    | "DAMAGED"
    | "REMOVED"
    | "RECOVERED"
    | "UNFINISHED";

  constructor(code: DataDirectoryError["code"], message: string) {
    super(message);
    this.code = code;
  }
}

/**
 * This replica's hash differs from the majority's at the same index. The cause and extent of the difference are
 * unknown, so the node must be replaced by a new member with an empty directory.
 */
export class ReplicaDiffersError extends Error {
  override readonly name = "ReplicaDiffersError";
  readonly code = "REPLICA_DIFFERS";
  readonly index: number;
  readonly expected: string;
  readonly found: string;
  /** The members that agreed on the expected hash. */
  readonly agreed: readonly string[];
  /** A phrase for the message that names the differing keys, or "" if they are unknown. */
  readonly where: string;

  constructor(facts: Pick<ReplicaDiffersError, "index" | "expected" | "found" | "agreed" | "where">) {
    const { agreed, expected, found, index, where } = facts;
    super(
      `this replica differs from the majority (${agreed.join(", ")}) at index ${index}${where}: ` +
        `expected the hash ${expected}, found ${found}; it must be replaced`,
    );
    this.index = index;
    this.expected = expected;
    this.found = found;
    this.agreed = agreed;
    this.where = where;
  }
}

/** Listen errors that retrying cannot fix. After any other error, the address or port may become available. */
const PERMANENT_LISTEN_FAULTS = new Set(["EACCES", "EPERM", "EINVAL", "EAFNOSUPPORT"]);

export class ListenError extends Error {
  override readonly name = "ListenError";
  readonly code = "LISTEN_FAILED";
  readonly address: string;
  /** True if the error may be temporary, for example because the network is not up yet after a boot. */
  readonly mayPass: boolean;

  constructor(address: string, cause: NodeJS.ErrnoException) {
    const why = cause.code === "EADDRINUSE" ? "the port is in use" : cause.message;
    super(`cannot listen on ${address}: ${why}`, { cause });
    this.address = address;
    this.mayPass = !PERMANENT_LISTEN_FAULTS.has(cause.code ?? "");
  }
}

const EXIT_CODES: Readonly<Record<string, number>> = {
  BAD_CONFIGURATION: EXIT.usage,
  BAD_FSM_SYNC_MODE: EXIT.usage,
  UNSUPPORTED_PLATFORM: EXIT.usage,
  WAL_OPTION: EXIT.usage,
  LISTEN_FAILED: EXIT.usage,
  NO_DATA: EXIT.usage,
  FOREIGN_DATA: EXIT.usage,
  UNFINISHED: EXIT.usage,
  WAL_FORMAT: EXIT.usage,
  NEWER_FORMAT: EXIT.usage,
  UNKNOWN_FORMAT: EXIT.usage,
  NOT_MOUNTED: EXIT.notYet,
  BACKUP_UNAVAILABLE: EXIT.notYet,
  WAL_LOCKED: EXIT.inUse,
  REMOVED: EXIT.removed,
  RECOVERED: EXIT.removed,
  DAMAGED: EXIT.damaged,
  REPLICA_DIFFERS: EXIT.damaged,
  WAL_CORRUPT: EXIT.damaged,
  LOG_CORRUPT: EXIT.damaged,
  ENTRIES_LOST: EXIT.damaged,
  OLDER_COPY: EXIT.damaged,
  WAL_EPOCH: EXIT.damaged,
  STORE_CORRUPT: EXIT.damaged,
  WAL_POISONED: EXIT.storage,
  STORE_FAILED: EXIT.storage,
  STORE_OPEN_FAILED: EXIT.storage,
};

/** Whether the write-ahead log is corrupt, missing, or shorter than the rest of the data directory requires. */
export function isLogDamage(error: unknown): boolean {
  const { code } = (error ?? {}) as { readonly code?: unknown };
  return code === "WAL_CORRUPT" || code === "LOG_CORRUPT" || code === "WAL_EPOCH" || code === "DAMAGED";
}

/** Whether the disk has refused to read the log or the store. That may pass, so a restart is worth trying (S23). */
export function isFailedRead(error: unknown): boolean {
  const { cause, code, syscall } = (error ?? {}) as NodeJS.ErrnoException;
  if (code === "STORE_CORRUPT") return (cause as NodeJS.ErrnoException | undefined)?.code === "EIO";
  return code === "EIO" && syscall === "read";
}

/** Whether this error, or its cause, says that the file system does not support `fsync` there. */
export function isRefusedSync(error: unknown): boolean {
  const { cause, code, syscall } = (error ?? {}) as NodeJS.ErrnoException;
  return (code === "EINVAL" && syscall === "fsync") || (cause !== undefined && isRefusedSync(cause));
}

/** Socket errors. They have a `syscall` field, as file system errors do, but are not storage failures. */
const NETWORK_CODES = new Set([
  "ECONNRESET",
  "ECONNREFUSED",
  "ECONNABORTED",
  "EPIPE",
  "ETIMEDOUT",
  "EHOSTUNREACH",
]);

/** Returns the exit status for a fatal error. An unrecognized error is treated as a bug (C6, F4). */
export function exitCodeOf(error: unknown): number {
  const { code, mayPass, syscall } = (error ?? {}) as Readonly<Record<string, unknown>>;
  if (mayPass === true) return EXIT.notYet;
  if (isFailedRead(error)) return EXIT.storage;
  const known = typeof code === "string" ? EXIT_CODES[code] : undefined;
  if (known !== undefined) return known;
  // Any other failed system call is a file operation on the log, the store or node.json.
  const ofFileSystem = typeof syscall === "string" && !NETWORK_CODES.has(String(code));
  return ofFileSystem ? EXIT.storage : EXIT.invariant;
}
