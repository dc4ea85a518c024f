import { StoreCorruptError, StoreFailedError, isError } from "../bytes/errors.js";

const OF_THE_SYSTEM = /^IO error: /;
/** How LevelDB tells of a file of its own that is too short, or gone. */
const MISSING_BYTES = /: (Invalid argument|No such file or directory)$/;

/**
 * LevelDB meets most damage only when it reads a table, and names neither the place nor, without a code, what kind of failure it is.
 * Returns any other error as it is.
 */
export function levelFailure(location: string, error: unknown): unknown {
  const told = error instanceof StoreFailedError ? error.cause : error;
  if (!isError(told)) return error;
  // Damage that the store found itself, whatever it was about to do with it: that is no disk which fails, and to start again is of no use.
  if (told instanceof StoreCorruptError) return told;
  const isOfTheSystem = OF_THE_SYSTEM.test(told.message);
  const isDamage =
    ("code" in told && told.code === "LEVEL_CORRUPTION") ||
    (isOfTheSystem && MISSING_BYTES.test(told.message));
  if (isDamage) return new StoreCorruptError(location, "an undamaged LevelDB", told.message, { cause: told });
  return isOfTheSystem && told === error ? new StoreFailedError(told) : error;
}
