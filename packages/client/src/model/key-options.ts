// The options of the single-key methods. Each `OptionNames` checks a call's options for unknown names at run time.
// It accepts the names in `ignores` silently, because programs share one options object between related calls. With
// `mayBeCallback` it also accepts the index that `map` passes in the place of the options.
import { INCREMENT_NAMES, PUT_NAMES } from "./operations.js";
import type { IncrementFields, PutFields, TouchFields } from "./operations.js";
import { OptionNames } from "../options/option-names.js";
import { GET_NAMES, LISTING_NAMES, WRITE_NAMES, REQUEST_NAMES } from "../options/options.js";
import type { DeleteOptions, GetOptions, RequestOptions } from "../options/options.js";

/** The options of `client.put`. */
export interface PutOptions extends RequestOptions, PutFields {}

export const PUT_OPTIONS = new OptionNames<PutOptions>({ ...REQUEST_NAMES, ...PUT_NAMES });

/** The options of `client.increment`. */
export interface IncrementOptions extends RequestOptions, IncrementFields {}

/** The options of an increment that may leave a missing key missing. */
export interface IncrementExistingOptions extends IncrementOptions {
  /** If true, a missing key is not created, and the result is null. */
  readonly onlyIfExists: boolean;
}

export const INCREMENT_OPTIONS = new OptionNames<Partial<IncrementExistingOptions>>({
  ...REQUEST_NAMES,
  ...INCREMENT_NAMES,
  onlyIfExists: true,
});

/** The options of `client.touch`. */
export interface TouchOptions extends RequestOptions, TouchFields {}

export const TOUCH_OPTIONS = new OptionNames<TouchOptions>({ ...REQUEST_NAMES, ttlSeconds: true });

export const GET_OPTIONS = new OptionNames<GetOptions>(GET_NAMES, {
  ignores: [...LISTING_NAMES, ...WRITE_NAMES, "limit"],
  mayBeCallback: true,
});

export const DELETE_OPTIONS = new OptionNames<DeleteOptions>(
  { ...REQUEST_NAMES, previous: true },
  { ignores: [...LISTING_NAMES, ...WRITE_NAMES], mayBeCallback: true },
);
