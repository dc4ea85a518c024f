import { usageError } from "../errors.js";
import { wholeNumber } from "../input/numbers.js";

/** The client has the same limit, but is not loaded for a command line that is wrong. */
const MARGIN_PERCENT_MAX = 50;

/** `--margin` of `lock` and `elect`. */
export function marginOption(what: string) {
  return {
    type: "string",
    requiresArg: true,
    default: "10",
    describe: `percent of --ttl that is still left when ${what} counts as lost, 1 to ${MARGIN_PERCENT_MAX}`,
  } as const;
}

/** @throws {CliError} USAGE. */
export function marginOf(shielded: string): number {
  const percent = wholeNumber("--margin", shielded, 1);
  if (percent <= MARGIN_PERCENT_MAX) return percent;
  throw usageError(`--margin is "${percent}", but must be a whole number from 1 to ${MARGIN_PERCENT_MAX}`);
}
