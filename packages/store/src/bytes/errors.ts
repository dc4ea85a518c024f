import { types } from "node:util";

/** The base class of the store's runtime errors. Callers match on `code`, never on the message. */
export class StoreError extends Error {
  override readonly name: string = "StoreError";
  readonly code: string;

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** The keys and revisions that are known to be affected by corruption. */
export interface DamageScope {
  readonly keys?: readonly Uint8Array[];
  /** An inclusive range. */
  readonly revisions?: { readonly from: number; readonly to: number } | null;
}

/** The data on disk differs from the data that was written. The store rejects all further requests (S14). */
export class StoreCorruptError extends StoreError {
  override readonly name = "StoreCorruptError";
  readonly file: string;
  readonly expected: string;
  readonly found: string;
  readonly keys: readonly Uint8Array[];
  readonly revisions: { readonly from: number; readonly to: number } | null;

  constructor(file: string, expected: string, found: string, options?: ErrorOptions & DamageScope) {
    super("STORE_CORRUPT", `${file}: expected ${expected}, found ${found}`, options);
    this.file = file;
    this.expected = expected;
    this.found = found;
    this.keys = options?.keys ?? [];
    this.revisions = options?.revisions ?? null;
  }
}

/** Returns the error for a change that another record refers to but that cannot be read. */
export function missingChange(
  location: string,
  key: Uint8Array,
  revision: number,
  found: string,
): StoreCorruptError {
  const scope = { keys: [Buffer.from(key)], revisions: { from: revision, to: revision } };
  const expected = `the change of the key ${shownKey(key)} at revision ${revision}`;
  return new StoreCorruptError(location, expected, found, scope);
}

export function missingMark(location: string, key: Uint8Array, lease: number): StoreCorruptError {
  const expected = `the mark of lease ${lease} on the key ${shownKey(key)}`;
  return new StoreCorruptError(location, expected, "none", { keys: [Buffer.from(key)] });
}

/** Returns the error for a version that a rollback failed to undo, because its change record was lost (S13). */
export function undoneVersion(location: string, key: Uint8Array, revision: number): StoreCorruptError {
  return missingChange(location, key, revision, "only a latest version that the rollback missed");
}

const SHOWN_KEY_BYTES = 128;

/** Formats the start of a key for a message: quoted if it is text, otherwise in hex. */
export function shownKey(key: Uint8Array): string {
  const bytes = Buffer.from(key.subarray(0, SHOWN_KEY_BYTES));
  const text = bytes.toString();
  const shown = /[\p{C}\ufffd]/u.test(text) ? `0x${bytes.toString("hex")}` : JSON.stringify(text);
  return key.length > SHOWN_KEY_BYTES ? `${shown}…` : shown;
}

/** The store could not be opened for a reason other than corruption, such as a lock or a missing permission. */
export class StoreOpenError extends StoreError {
  override readonly name = "StoreOpenError";
  readonly file: string;

  constructor(file: string, cause: unknown) {
    super("STORE_OPEN_FAILED", `${file} cannot be opened: ${explained(cause)}`, { cause });
    this.file = file;
  }
}

/** An earlier write or checkpoint failed. LevelDB's contents are unknown, so all requests are rejected (S9). */
export class StoreFailedError extends StoreError {
  override readonly name = "StoreFailedError";

  constructor(cause: unknown) {
    super("STORE_FAILED", `the store failed and must be opened again: ${explained(cause)}`, { cause });
  }
}

export class StoreClosedError extends StoreError {
  override readonly name = "StoreClosedError";

  constructor() {
    super("CLOSED", "the store is closed");
  }
}

/** A direct write was rejected because it would bypass the Raft log and make the replicas diverge (S6). */
export class GroupAttachedError extends StoreError {
  override readonly name = "GroupAttachedError";

  constructor() {
    super("GROUP_ATTACHED", "direct writes are not allowed while a group is attached to the store");
  }
}

/** The requested revision is newer than this replica's current revision (S8). */
export class FutureRevisionError extends StoreError {
  override readonly name = "FutureRevisionError";
  readonly revision: number;
  readonly currentRevision: number;

  constructor(revision: number, currentRevision: number) {
    super("FUTURE_REVISION", `revision ${revision} is not there yet, the current one is ${currentRevision}`);
    this.revision = revision;
    this.currentRevision = currentRevision;
  }
}

/** The requested revision is below the compaction floor. The floor itself is still readable (S8). */
export class CompactedError extends StoreError {
  override readonly name = "CompactedError";
  readonly revision: number;
  readonly floor: number;

  constructor(revision: number, floor: number) {
    super("COMPACTED", `revision ${revision} is compacted, the compaction floor is ${floor}`);
    this.revision = revision;
    this.floor = floor;
  }
}

export class InvalidFsmSyncModeError extends StoreError {
  override readonly name = "InvalidFsmSyncModeError";
  readonly value: string;

  constructor(setting: string, value: string) {
    super("BAD_FSM_SYNC_MODE", `${setting} is ${JSON.stringify(value)}, allowed are "sync" and "nosync"`);
    this.value = value;
  }
}

/** Indicates a bug in raftkv. It is caught only at the top level, where the process exits. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

export function invariant(holds: boolean, what: string): asserts holds {
  if (!holds) throw new InvariantViolation(what);
}

/** Unlike `instanceof`, this also recognizes errors from Node.js and LevelDB inside Jest's VM context. */
export function isError(error: unknown): error is Error {
  return error instanceof Error || types.isNativeError(error);
}

export function asError(error: unknown): Error {
  return isError(error) ? error : new Error(String(error));
}

export function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}

/** Returns the error's message. LevelDB reports a refused `mmap` only by the system's words for ENODEV. */
function explained(error: unknown): string {
  const text = messageOf(error);
  if (!text.endsWith(": No such device")) return text;
  return `${text}; the data directory needs a file system that supports shared mmap, such as a local disk`;
}
