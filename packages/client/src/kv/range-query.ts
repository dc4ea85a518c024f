import { RaftKvError } from "@raftkv/protocol";
import { singleKey } from "@raftkv/base";
import type { KeyRange } from "@raftkv/protocol";
import { delay, performance } from "@raftkv/base/timers";
import { backoffMs } from "../base/backoff.js";
import type { Bytes } from "../base/bytes.js";
import { AT_LEADER, RangeCall } from "../calls/range-call.js";
import type { FoundPage } from "../calls/range-call.js";
import { checkKeysAndOptions, ownRange, refuseSingleKey, toKeyRange } from "../model/key-range.js";
import type { Range } from "../model/key-range.js";
import type { KeyValue } from "../model/key-value.js";
import { SELECTION_NAMES, toSelection } from "../model/operations.js";
import type { Selection } from "../model/operations.js";
import { OptionNames } from "../options/option-names.js";
import {
  GET_NAMES,
  LISTING_NAMES,
  WRITE_NAMES,
  isLinearizable,
  toCount,
  toMilliseconds,
  toSignal,
} from "../options/options.js";
import type { GetOptions, Settings } from "../options/options.js";
import type { Requests } from "../requests/requests.js";
import { isChunkKey } from "../model/records.js";

const LAG_BACKOFF_MS = { first: 10, last: 200 };

/** The options of `client.count`. */
export interface CountOptions extends GetOptions {
  /**
   * Leaves out the keys in which streams store their records: all that end in a zero byte and 16 digits. `count` then
   * has to list the keys.
   */
  readonly skipStreams?: boolean | undefined;
}

/** The options of `client.range`, `rangePages` and `getRange`. `timeoutMs` applies to each page. */
export interface RangeOptions extends CountOptions, Selection {
  /** The maximum number of keys per request. By default only the node's own limits apply. */
  readonly pageSize?: number | undefined;
}

const RANGE_OPTIONS = new OptionNames<RangeOptions>(
  { ...GET_NAMES, ...SELECTION_NAMES, pageSize: true, skipStreams: true },
  { ignores: WRITE_NAMES, mayBeCallback: true },
);
/**
 * `count` tolerates `limit`, because a program may pass the same options to `getRange` for a page and to `count` for
 * the total. Revision filters are not tolerated, because ignoring them would give a wrong count.
 */
const COUNT_OPTIONS = new OptionNames<CountOptions>(
  { ...GET_NAMES, skipStreams: true },
  {
    ignores: [...LISTING_NAMES, ...WRITE_NAMES, "limit"],
    mayBeCallback: true,
  },
);

/** The entries of a range, or of one page of it. */
export interface RangeResult<K extends Bytes = Bytes> {
  /** The revision at which the range was read. */
  readonly revision: number;
  /** The keys with their values, in the requested order. */
  readonly entries: readonly KeyValue<K>[];
  /** Whether the range has further keys that were not returned. */
  readonly more: boolean;
}

/** Reads ranges page by page, all at the revision of the first page. */
export class RangeReader {
  readonly #requests: Requests;
  readonly #settings: Settings;

  constructor(requests: Requests, settings: Settings) {
    this.#requests = requests;
    this.#settings = settings;
  }

  /** @param isContinued whether an earlier read has given `options.revision`. */
  async *pages(
    method: string,
    keys: Range,
    options: RangeOptions,
    isContinued = false,
  ): AsyncGenerator<FoundPage, void, undefined> {
    refuseSingleKey(method, keys);
    checkKeysAndOptions(method, keys, RANGE_OPTIONS, options);
    const { range: given, asText } = toKeyRange(keys);
    // The bounds are copied, because the caller may reuse its arrays before the last page is read.
    const range = ownRange(given);
    const selection = toSelection(range, options);
    const linearizable = isLinearizable(options.consistency);
    const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#settings.timeoutMs);
    const pageSize = toCount("pageSize", options.pageSize, 0);
    const signal = toSignal(options.signal);
    let revision = toCount("revision", options.revision, 0);
    const skipsStreams = options.skipStreams === true;
    // This is 0 if the caller has set no limit.
    let keysLeft = selection.limit;
    let unreadRange: KeyRange | null = range;
    while (unreadRange !== null) {
      const limit = stricterLimit(keysLeft, pageSize);
      const call = new RangeCall(
        { ...selection, range: unreadRange, limit, linearizable, revision },
        asText,
        // The library's own callers set this symbol for a read that the leader must serve.
        AT_LEADER in Object(options),
      );
      const isFirstPage: boolean = unreadRange === range && !isContinued;
      const rawPage: FoundPage = await (isFirstPage
        ? this.#page(call, timeoutMs, signal)
        : this.#nextPage(call, timeoutMs, signal));
      const page: FoundPage = skipsStreams ? withoutChunks(rawPage) : rawPage;
      const { lastKey } = page;
      // A stream stores its records in consecutive keys, its chunks. If the page ends among them, skip the others.
      const endsInStream = skipsStreams && lastKey !== null && isChunkKey(lastKey);
      const resumeAfter: Uint8Array | null = endsInStream
        ? outermostChunk(lastKey, selection.order)
        : lastKey;
      unreadRange =
        page.more && resumeAfter !== null ? remainingRange(resumeAfter, unreadRange, selection.order) : null;
      yield unreadRange === null && endsInStream ? { ...page, more: false } : page;
      if (keysLeft > 0) {
        keysLeft -= page.entries.length;
        if (keysLeft <= 0) return;
      }
      revision = page.revision;
    }
  }

  async #page(call: RangeCall, timeoutMs: number, signal: AbortSignal | null): Promise<FoundPage> {
    return (await this.#requests.submit(call, timeoutMs, signal)) as FoundPage;
  }

  /** A later page may go to another node that has not reached the revision yet, so FUTURE_REVISION is retried. */
  async #nextPage(call: RangeCall, timeoutMs: number, signal: AbortSignal | null): Promise<FoundPage> {
    const endMs = performance.now() + timeoutMs;
    for (let tries = 0, leftMs = timeoutMs; ; tries += 1) {
      try {
        return await this.#page(call, leftMs, signal);
      } catch (error) {
        const delayMs = backoffMs(tries, LAG_BACKOFF_MS);
        const isBehind = error instanceof RaftKvError && error.code === "FUTURE_REVISION";
        leftMs = Math.floor(endMs - performance.now() - delayMs);
        if (!isBehind || leftMs < 1) throw error;
        const pause = delay(delayMs, signal === null ? {} : { signal });
        await pause.catch(() => signal?.throwIfAborted());
      }
    }
  }

  async count(keys: Range, options: CountOptions): Promise<number> {
    refuseSingleKey("count", keys);
    checkKeysAndOptions("count", keys, COUNT_OPTIONS, options);
    if (options.skipStreams === true) return this.#countWithoutStreams(keys, options);
    const { range, asText } = toKeyRange(keys);
    const page = {
      ...toSelection(range, {}, true),
      linearizable: isLinearizable(options.consistency),
      revision: toCount("revision", options.revision, 0),
    };
    const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#settings.timeoutMs);
    const call = new RangeCall(page, asText);
    const result = (await this.#requests.submit(call, timeoutMs, toSignal(options.signal))) as FoundPage;
    return result.count ?? 0;
  }

  /** A node counts every key, so the keys are listed and counted here. */
  async #countWithoutStreams(keys: Range, options: CountOptions): Promise<number> {
    const getOptions = Object.entries(options).filter(([name]) => Object.hasOwn(GET_NAMES, name));
    const listOptions = { ...Object.fromEntries(getOptions), keysOnly: true, skipStreams: true };
    let count = 0;
    for await (const { entries } of this.pages("count", keys, listOptions)) count += entries.length;
    return count;
  }
}

/** A limit of 0 means none. */
function stricterLimit(one: number, other: number): number {
  if (one === 0) return other;
  return other === 0 ? one : Math.min(one, other);
}

function withoutChunks(page: FoundPage): FoundPage {
  return { ...page, entries: page.entries.filter(({ key }) => !isChunkKey(key)) };
}

/** Returns the last key that this chunk's stream can have in the given order, so that the next page skips the stream. */
export function outermostChunk(key: Uint8Array, order: "ascending" | "descending"): Uint8Array {
  return Buffer.from(key).fill(order === "ascending" ? "9" : "0", key.indexOf(0) + 1);
}

/** Returns the part of `range` that follows `key` in the given order, or null if nothing is left. */
function remainingRange(
  key: Uint8Array,
  range: KeyRange,
  order: "ascending" | "descending",
): KeyRange | null {
  const start = order === "ascending" ? (singleKey(key).end ?? key) : range.start;
  const end = order === "ascending" ? range.end : key;
  return end !== null && Buffer.compare(start, end) >= 0 ? null : { start, end };
}
