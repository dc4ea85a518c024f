import { StoreCorruptError, StoreFailedError, isError } from "../../bytes/errors.js";

const IO_ERROR = /^IO error: /;
/** Matches the I/O errors that LevelDB reports for a truncated or missing file. */
const MISSING_BYTES = /: (Invalid argument|No such file or directory)$/;

/**
 * Classifies a LevelDB error as corruption or as an I/O failure, and returns other errors unchanged. The message is
 * checked too, because LevelDB does not always set an error code when it reads a corrupt table.
 */
export function levelFailure(location: string, error: unknown): unknown {
  const original = error instanceof StoreFailedError ? error.cause : error;
  if (!isError(original)) return error;
  // Unwrap corruption, so that the caller does not mistake it for an I/O failure that a restart could cure.
  if (original instanceof StoreCorruptError) return original;
  const isIoError = IO_ERROR.test(original.message);
  const isDamage =
    ("code" in original && original.code === "LEVEL_CORRUPTION") ||
    (isIoError && MISSING_BYTES.test(original.message));
  if (isDamage)
    return new StoreCorruptError(location, "an undamaged LevelDB", original.message, { cause: original });
  return isIoError && original === error ? new StoreFailedError(original) : error;
}

/** Classifies an error of our own read of a file that must exist. Only a missing or unreadable one is damage (S23). */
export function readFailure(file: string, cause: unknown): unknown {
  if (!(isError(cause) && "code" in cause && (cause.code === "ENOENT" || cause.code === "EIO"))) return cause;
  const { path = file } = cause as NodeJS.ErrnoException;
  return new StoreCorruptError(path, "a file that can be read", cause.message, { cause });
}

/** Whether this damage is an EIO. Unlike a wrong checksum, it may pass, as when a volume returns. */
export function isUnreadable(error: unknown): error is StoreCorruptError & { cause: Error } {
  return error instanceof StoreCorruptError && (error.cause as NodeJS.ErrnoException)?.code === "EIO";
}
