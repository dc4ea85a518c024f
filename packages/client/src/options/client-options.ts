import type { AppenderOptions } from "../appender.js";
import type { AttachOptions, LeaseOptions } from "../lease.js";
import { INCREMENT_NAMES, PUT_NAMES } from "../operations.js";
import type { IncrementFields, PutFields, TouchFields } from "../operations.js";
import { OptionNames } from "./option-names.js";
import type { NamesOf } from "./option-names.js";
import { GET_NAMES, LISTING_NAMES, WRITE_NAMES, REQUEST_NAMES } from "./options.js";
import type { DeleteOptions, GetOptions, RequestOptions } from "./options.js";
import type { WatchOptions } from "../watch/watch.js";

// The options that `Client` validates itself. Recipes, ranges and members have their own lists.

export interface PutOptions extends RequestOptions, PutFields {}

export const PUT_OPTIONS = new OptionNames<PutOptions>({ ...REQUEST_NAMES, ...PUT_NAMES });

export interface IncrementOptions extends RequestOptions, IncrementFields {}

export interface IncrementExistingOptions extends IncrementOptions {
  /** Leaves a missing key missing. */
  readonly onlyIfExists: boolean;
}

export const INCREMENT_OPTIONS = new OptionNames<Partial<IncrementExistingOptions>>({
  ...REQUEST_NAMES,
  ...INCREMENT_NAMES,
  onlyIfExists: true,
});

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

export const WATCH_OPTIONS = new OptionNames<WatchOptions>(
  {
    fromRevision: true,
    previous: true,
    noPut: true,
    noDelete: true,
    skipStreams: true,
    signal: true,
    maxQueuedBytes: true,
    onDisconnected: true,
    onConnected: true,
  },
  { ignores: [...LISTING_NAMES, ...WRITE_NAMES], mayBeCallback: true },
);

export const APPENDER_OPTIONS = new OptionNames<AppenderOptions>({
  pipelineSize: true,
  defaultCallback: true,
  batchTimeoutMs: true,
});

const ATTACH_NAMES: NamesOf<AttachOptions> = { ...REQUEST_NAMES, marginPercent: true, onLost: true };

export const LEASE_OPTIONS = new OptionNames<LeaseOptions>({ ...ATTACH_NAMES, ttlSeconds: true });

export const ATTACH_OPTIONS = new OptionNames<AttachOptions>(ATTACH_NAMES, {
  ignores: ["ttlSeconds"],
  mayBeCallback: true,
});
