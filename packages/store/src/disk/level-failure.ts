import { StoreCorruptError, StoreFailedError, isError } from "../bytes/errors.js";

const OF_THE_SYSTEM = /^IO error: /;
/** Matches the I/O errors that LevelDB reports for a truncated or missing file. */
const MISSING_BYTES = /: (Invalid argument|No such file or directory)$/;

/**
 * Classifies a LevelDB error as corruption or as an I/O failure, and returns other errors unchanged. LevelDB finds most
 * corruption only while reading a table, and does not always give such errors a code.
 */
export function levelFailure(location: string, error: unknown): unknown {
  const told = error instanceof StoreFailedError ? error.cause : error;
  if (!isError(told)) return error;
  // Corruption that the store detected itself is unwrapped, because unlike an I/O failure it survives a restart.
  if (told instanceof StoreCorruptError) return told;
  const isOfTheSystem = OF_THE_SYSTEM.test(told.message);
  const isDamage =
    ("code" in told && told.code === "LEVEL_CORRUPTION") ||
    (isOfTheSystem && MISSING_BYTES.test(told.message));
  if (isDamage) return new StoreCorruptError(location, "an undamaged LevelDB", told.message, { cause: told });
  return isOfTheSystem && told === error ? new StoreFailedError(told) : error;
}
