export type BackupErrorCode =
  | "BACKUP_UNAVAILABLE"
  | "BACKUP_DENIED"
  | "BACKUP_FULL"
  | "BACKUP_MISSING"
  | "BACKUP_KEY"
  | "BACKUP_DAMAGED"
  | "BACKUP_GAP"
  | "BACKUP_DIVERGED"
  | "BACKUP_AMBIGUOUS"
  | "BACKUP_EXISTS"
  | "NEWER_FORMAT";

/** A backup cannot be written or read. The message names the location or the object, and never a secret. */
export class BackupError extends Error {
  override readonly name = "BackupError";
  readonly code: BackupErrorCode;

  constructor(code: BackupErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

export function isDamage(error: unknown): error is BackupError {
  return error instanceof BackupError && error.code === "BACKUP_DAMAGED";
}
