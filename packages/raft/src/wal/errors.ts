import type { GroupId, LogIndex } from "../core/types.js";

/** The base class of the log's operational errors. Callers match on `code`, never on the message. */
export abstract class WalError extends Error {
  abstract readonly code: string;
}

export class WalOptionError extends WalError {
  override readonly name = "WalOptionError";
  readonly code = "WAL_OPTION";
}

/** Another writer has locked the directory (W6). `pid` is null if that writer has not recorded its pid yet. */
export class WalLockedError extends WalError {
  override readonly name = "WalLockedError";
  readonly code = "WAL_LOCKED";
  readonly dir: string;
  readonly pid: number | null;
  constructor(dir: string, pid: number | null) {
    super(`the log in ${dir} is in use by ${pid === null ? "another process" : `process ${pid}`}`);
    this.dir = dir;
    this.pid = pid;
  }
}

/** The location and nature of corruption. `offset` is in bytes from the start of the file. */
export interface DamagePlace {
  readonly file: string;
  readonly offset: number;
  readonly expected: string;
  readonly found: string;
}

/** The data on disk differs from what was written (W2, W3). The node must stop, and must not vote with this log. */
export class WalCorruptError extends WalError {
  override readonly name: string = "WalCorruptError";
  readonly code: string = "WAL_CORRUPT";
  readonly file: string;
  readonly offset: number;
  readonly expected: string;
  readonly found: string;
  constructor(location: DamagePlace) {
    super(
      `${location.file} is damaged at byte ${location.offset}: expected ${location.expected}, found ${location.found}`,
    );
    this.file = location.file;
    this.offset = location.offset;
    this.expected = location.expected;
    this.found = location.found;
  }
}

/** Corruption found while reading entries. `index` is the first entry that could not be read. */
export class LogCorruptError extends WalCorruptError {
  override readonly name = "LogCorruptError";
  override readonly code = "LOG_CORRUPT";
  readonly group: GroupId;
  readonly index: LogIndex;
  constructor(location: DamagePlace, group: GroupId, index: LogIndex) {
    super(location);
    this.group = group;
    this.index = index;
  }
}

/** A segment has an older epoch than its predecessor (W6). Either a file was copied in or two writers ran at once. */
export class WalEpochError extends WalError {
  override readonly name = "WalEpochError";
  readonly code = "WAL_EPOCH";
  readonly file: string;
  readonly epoch: number;
  readonly newestEpoch: number;
  constructor(file: string, epoch: number, newestEpoch: number) {
    super(`${file} has writer epoch ${epoch}, but follows a segment of epoch ${newestEpoch}`);
    this.file = file;
    this.epoch = epoch;
    this.newestEpoch = newestEpoch;
  }
}

/** A newer version wrote the segment. */
export class WalFormatError extends WalError {
  override readonly name = "WalFormatError";
  readonly code = "WAL_FORMAT";
  readonly file: string;
  readonly format: number;
  constructor(file: string, format: number, supported: number) {
    super(`${file} has log format ${format}, this version reads ${supported}`);
    this.file = file;
    this.format = format;
  }
}

/** A write or sync failed. The state on disk is unknown, so nothing is retried (W1). */
export class WalPoisonedError extends WalError {
  override readonly name = "WalPoisonedError";
  readonly code = "WAL_POISONED";
  constructor(cause: Error) {
    super(`the log failed and accepts no more writes: ${cause.message}`, { cause });
  }
}

export class WalClosedError extends WalError {
  override readonly name = "WalClosedError";
  readonly code = "WAL_CLOSED";
  constructor() {
    super("the log is closed");
  }
}

export class MemtableDisabledError extends WalError {
  override readonly name = "MemtableDisabledError";
  readonly code = "MEMTABLE_DISABLED";
  constructor(operation: string) {
    super(`${operation} needs the memtable, and this log was opened with enableMemtable: false`);
  }
}

/** The entry is at or below the base, so only a snapshot has it (thesis §5.1). */
export class LogCompactedError extends WalError {
  override readonly name = "LogCompactedError";
  readonly code = "LOG_COMPACTED";
  readonly group: GroupId;
  readonly index: LogIndex;
  readonly baseIndex: LogIndex;
  constructor(group: GroupId, index: LogIndex, baseIndex: LogIndex) {
    super(`entry ${index} of group ${group} is compacted; the log starts after ${baseIndex}`);
    this.group = group;
    this.index = index;
    this.baseIndex = baseIndex;
  }
}

/** The range is empty or extends past the last entry. */
export class LogRangeError extends WalError {
  override readonly name = "LogRangeError";
  readonly code = "LOG_RANGE";
  readonly group: GroupId;
  constructor(group: GroupId, from: number, to: number, lastIndex: number) {
    super(
      `entries [${from}, ${to}) of group ${group} are not a valid range of its log, which ends at ${lastIndex}`,
    );
    this.group = group;
  }
}
