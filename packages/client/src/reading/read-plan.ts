import { invalid } from "../base/invalid.js";
import { OptionNames } from "../options/option-names.js";
import type { NamesOf } from "../options/option-names.js";
import { isLinearizable, toCallback, toCount, toMilliseconds, toSignal, toSize } from "../options/options.js";
import { DEFAULT_QUEUED_BYTES } from "../watch/open-watch.js";
import type { OutageListener } from "../watch/watch-outage.js";
import type { WatchOptions } from "../watch/watch.js";
import { INFO_NAMES, toSwitch } from "../model/stream-options.js";
import type { StreamInfoOptions } from "../model/stream-options.js";

/** A position in a stream, given as a sequence number or a timestamp. */
export type StreamPlace = { readonly seq: number } | { readonly timestampMs: number };
/** Where a read starts. `{ last: n }` selects the last n records, and "first" the oldest retained record. */
export type StreamStart = StreamPlace | { readonly last: number } | "first";

/**
 * The options of `stream.read`. `maxQueuedBytes`, `onDisconnected` and `onConnected` apply once a reader with `follow`
 * has reached the end of the stream.
 */
export interface StreamReadOptions
  extends StreamInfoOptions, Pick<WatchOptions, "maxQueuedBytes" | "onDisconnected" | "onConnected"> {
  /** Where to start, inclusive. Defaults to the first record, or to the last one when descending. */
  readonly from?: StreamStart | undefined;
  /** Where to stop, exclusive. */
  readonly end?: StreamPlace | undefined;
  /** The maximum number of records. */
  readonly limit?: number | undefined;
  /** The maximum total size of the bodies. The first record is returned even if it is larger. */
  readonly maxBytes?: number | undefined;
  /** Defaults to "ascending". "descending" cannot be combined with `follow`. */
  readonly order?: "ascending" | "descending" | undefined;
  /**
   * Keeps waiting for new records, and for the stream to be created, even through outages. It always needs a leader,
   * whatever the `consistency`.
   */
  readonly follow?: boolean | undefined;
  /** Skips records that were trimmed before they could be read, instead of failing with STREAM_TRIMMED. */
  readonly skipTrimmed?: boolean | undefined;
}

/** A normalized start. With `by: "first"`, it is the oldest retained record at or after sequence number `at`. */
export interface Start {
  readonly by: "first" | "seq" | "timestampMs" | "last";
  readonly at: number;
}

/** The validated options of a read. Omitted bounds are infinite. */
export interface ReadPlan {
  readonly from: Start | null;
  readonly endSeq: number;
  readonly endMs: number;
  readonly limit: number;
  readonly maxBytes: number;
  readonly isBackwards: boolean;
  readonly follow: boolean;
  readonly skipTrimmed: boolean;
  readonly linearizable: boolean;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | null;
  readonly queuedBytesMax: number;
  readonly outages: OutageListener;
  /** The id that the stream must have, or null to accept whichever stream is found first. */
  readonly id: number | null;
}

export const FOLLOW_NAMES = {
  ...INFO_NAMES,
  from: true,
  end: true,
  follow: true,
  skipTrimmed: true,
  maxQueuedBytes: true,
  onDisconnected: true,
  onConnected: true,
} as const;
const READ_NAMES: NamesOf<StreamReadOptions> = { ...FOLLOW_NAMES, limit: true, maxBytes: true, order: true };
const READ_OPTIONS = new OptionNames<StreamReadOptions>(READ_NAMES);

export function toReadPlan(options: StreamReadOptions, timeoutMs: number): ReadPlan {
  READ_OPTIONS.check("read", options);
  const { order = "ascending" } = options;
  if (order !== "ascending" && order !== "descending")
    throw invalid(`order is ${JSON.stringify(order)}: "ascending" and "descending" are allowed`);
  const isBackwards = order === "descending";
  const follow = toSwitch("follow", options.follow, false);
  if (follow && isBackwards) throw invalid("follow cannot be combined with descending order");
  const end = options.end === undefined ? null : toPlace("end", options.end, ["seq", "timestampMs"]);
  const noEnd = isBackwards ? -Infinity : Infinity;
  return {
    from: toStart(options.from),
    endSeq: end?.by === "seq" ? end.at : noEnd,
    endMs: end?.by === "timestampMs" ? end.at : noEnd,
    limit: toCount("limit", options.limit, 0) || Infinity,
    maxBytes: toSize("maxBytes", options.maxBytes, Infinity),
    isBackwards,
    follow,
    skipTrimmed: toSwitch("skipTrimmed", options.skipTrimmed, false),
    // A read with `follow` is always linearizable, because a lagging node could make a new stream look deleted, and
    // because its watch needs a leader anyway.
    linearizable: isLinearizable(options.consistency) || follow,
    timeoutMs: toMilliseconds("timeoutMs", options.timeoutMs, timeoutMs),
    signal: toSignal(options.signal),
    queuedBytesMax: toSize("maxQueuedBytes", options.maxQueuedBytes, DEFAULT_QUEUED_BYTES),
    outages: {
      onDisconnected: toCallback("onDisconnected", options.onDisconnected),
      onConnected: toCallback("onConnected", options.onConnected),
    },
    id: null,
  };
}

function toStart(from: StreamStart | undefined): Start | null {
  if (from === undefined) return null;
  return from === "first" ? { by: "first", at: 0 } : toPlace("from", from, ["seq", "timestampMs", "last"]);
}

/** Parses an object such as `{ seq: 5 }`, which must define exactly one field, and one that is `allowed`. */
function toPlace(name: string, given: object, allowed: readonly Start["by"][]): Start {
  const fields = Object.entries(Object(given) as Record<string, number | undefined>);
  const [[field, value] = ["", 0], ...others] = fields.filter(([, fieldValue]) => fieldValue !== undefined);
  const by = allowed.find((kind) => kind === field);
  if (by !== undefined && others.length === 0) return { by, at: toCount(`${name}.${by}`, value, 0) };
  const forms = [...allowed.map((kind) => `{ ${kind} }`), ...(name === "from" ? ['"first"'] : [])];
  throw invalid(`${name} is one of ${forms.join(", ")}`);
}
