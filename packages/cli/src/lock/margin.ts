import { usageError } from "@raftkv/base/command";
import { wholeNumber } from "../input/numbers.js";
import { optionWithDefault } from "../input/shared-options.js";

/** This duplicates the client's limit, so that checking the command line does not load the client. */
const MARGIN_PERCENT_MAX = 50;

export function marginOption(what: string) {
  return optionWithDefault(
    `treat ${what} as lost when this percentage of --ttl remains, 1 to ${MARGIN_PERCENT_MAX}`,
    "10",
  );
}

export function marginOf(escaped: string, percentMax = MARGIN_PERCENT_MAX): number {
  const percent = wholeNumber("--margin", escaped, 1);
  if (percent <= percentMax) return percent;
  throw usageError(`--margin is "${percent}", but must be a whole number from 1 to ${percentMax}`);
}
