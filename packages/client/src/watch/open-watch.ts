import type { Namespace } from "@raftkv/protocol";
import type { Bytes, KindOf } from "../base/bytes.js";
import { checkKeysAndOptions, ownRange, toKeyRange } from "../model/key-range.js";
import type { Range } from "../model/key-range.js";
import { OptionNames } from "../options/option-names.js";
import { LISTING_NAMES, WRITE_NAMES, toCallback, toCount, toSignal, toSize } from "../options/options.js";
import type { WatchSet } from "./watch-set.js";
import { Watch } from "./watch.js";
import type { WatchOptions } from "./watch.js";

const WATCH_OPTIONS = new OptionNames<WatchOptions>(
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

const IS_INNER = Symbol("is inner");
/** This option marks a watch as a part of another long-lived call. See `WatchOwner.isInner`. */
export const INNER = { [IS_INNER]: true };

export const DEFAULT_QUEUED_BYTES = 16 * 1024 * 1024;

export function openWatch<K extends Bytes>(
  watches: WatchSet,
  namespace: Namespace | null,
  keys: K | Range<K>,
  options: WatchOptions,
): Watch<KindOf<K>> {
  checkKeysAndOptions("watch", keys, WATCH_OPTIONS, options);
  const { range, asText } = toKeyRange(keys);
  const query = {
    range: namespace === null ? ownRange(range) : namespace.range(range),
    wantPrevious: options.previous === true,
    noPut: options.noPut === true,
    noDelete: options.noDelete === true,
    skipsStreams: options.skipStreams === true,
  };
  return new Watch(watches, query, {
    naming: { asText, prefixBytes: namespace === null ? 0 : namespace.prefix.length },
    fromRevision: toCount("fromRevision", options.fromRevision, 0),
    queuedBytesMax: toSize("maxQueuedBytes", options.maxQueuedBytes, DEFAULT_QUEUED_BYTES),
    signal: toSignal(options.signal),
    isInner: IS_INNER in Object(options),
    outages: {
      isOwn: IS_INNER in Object(options),
      onDisconnected: toCallback("onDisconnected", options.onDisconnected),
      onConnected: toCallback("onConnected", options.onConnected),
    },
  });
}
