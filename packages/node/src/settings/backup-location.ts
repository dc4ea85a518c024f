import { directoryPath } from "./given-path.js";
import type { Surroundings } from "./given-path.js";
import type { Given } from "./settings.js";

/**
 * Returns a backup's location in its plain form: an absolute path, or an `s3://` URL without secrets.
 * @throws {ConfigurationError} if it is neither.
 */
export function locationOf(given: Given, around: Surroundings): string {
  return directoryPath(given, around);
}
