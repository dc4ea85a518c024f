// Lists one level of keys. The cost grows with the entries found, because the rest of a large folder is skipped.
import { prefixRange, singleKey } from "@raftkv/base";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { invalid } from "../base/invalid.js";
import type { FoundPage } from "../calls/range-call.js";
import { isChunkKey } from "../model/records.js";
import { keyFromReply } from "../model/key-value.js";
import { OptionNames } from "../options/option-names.js";
import { GET_NAMES, toCount } from "../options/options.js";
import type { GetOptions } from "../options/options.js";
import { outermostChunk } from "./range-query.js";
import type { RangeReader } from "./range-query.js";

const SLASH = 0x2f;
/** A page has this many keys for each entry that the last one gave, so it stays small among large folders. */
const PAGE_KEYS = { perEntry: 16, max: 4_096 };
/** Folders of fewer than `keys` keys are read through, in pages that are small enough not to hold up other requests. */
const SMALL_FOLDER = { keys: 128, pageKeysMax: 1_024 };
/** A page that stays within one folder does not show whether a larger one would pay, so some pages try that. */
const TRIAL = { firstPage: 3, everyPages: 17 };

/** The options of `client.list`. */
export interface ListOptions extends GetOptions {
  /** The maximum number of entries. */
  readonly limit?: number | undefined;
  /**
   * Continues behind this `key` of an earlier listing. Pass that listing's `revision` too. Null begins at the first.
   */
  readonly after?: Bytes | null | undefined;
}

/** The keys and folders directly below a prefix, from `client.list`. */
export interface Listing<K extends Bytes = Bytes> {
  /** The revision at which the keys were read. */
  readonly revision: number;
  /** A folder's `key` is the prefix of the keys in it, and ends with a slash. */
  readonly entries: readonly { readonly key: K; readonly isFolder: boolean }[];
  /** Whether `limit` has left entries out. */
  readonly more: boolean;
}

const LIST_OPTIONS = new OptionNames<ListOptions>({ ...GET_NAMES, limit: true, after: true });

export async function listLevel(ranges: RangeReader, given: Bytes, options: ListOptions): Promise<Listing> {
  LIST_OPTIONS.check("list", options);
  const { after = null, limit: givenLimit, ...read } = options;
  const limit = toCount("limit", givenLimit, 0) || Infinity;
  const prefix = Buffer.from(toBytes("prefix", given));
  const { end } = prefixRange(prefix);
  const folderOf = (key: Uint8Array) => key.subarray(0, key.indexOf(SLASH, prefix.length) + 1);
  /** Returns the first key behind a key's folder, behind its stream, or behind itself. Each of these has a successor. */
  function behind(key: Uint8Array): Uint8Array {
    const folder = folderOf(key);
    if (folder.length > 0) return prefixRange(folder).end as Uint8Array;
    return singleKey(isChunkKey(key) ? outermostChunk(key, "ascending") : key).end as Uint8Array;
  }
  // Such a key was not UTF-8, and has lost its bytes, so the listing would repeat or skip entries.
  if (typeof after === "string" && after.includes("\uFFFD"))
    throw invalid("after has U+FFFD: pass the prefix as bytes, so that keys keep theirs");

  const entries: { key: Bytes; isFolder: boolean }[] = [];
  let start = after === null ? prefix : behind(toBytes("key", after));
  let revision = options.revision ?? 0;
  for (let pages = 0, pageSize = PAGE_KEYS.perEntry; ; pages += 1) {
    if (pages % TRIAL.everyPages === TRIAL.firstPage) pageSize = Math.max(pageSize, SMALL_FOLDER.keys);
    const query = { ...read, revision, pageSize, keysOnly: true };
    const page = (await ranges.pages("list", { prefix, start }, query, pages > 0).next()).value as FoundPage;
    ({ revision } = page);
    let [found, neededKeys] = [0, 0];
    for (const [at, { key }] of (page.entries as readonly { key: Uint8Array }[]).entries()) {
      if (Buffer.compare(key, start) < 0) continue;
      start = behind(key);
      found += 1;
      neededKeys = at + 1;
      const isFolder = folderOf(key).length > 0;
      if (!isFolder && isChunkKey(key)) continue;
      if (entries.length === limit) return { revision, entries, more: true };
      entries.push({
        key: keyFromReply(isFolder ? folderOf(key) : key, typeof given === "string"),
        isFolder,
      });
    }
    if (!page.more || (end !== null && Buffer.compare(start, end) >= 0))
      return { revision, entries, more: false };
    pageSize = nextPageSize(Math.max(found, 1), neededKeys);
  }
}

/**
 * Returns the size of the page after one that gave `found` entries with its first `neededKeys` keys. Reading through a
 * small folder is quicker than a round trip that skips it, so pages grow among small folders and shrink among large ones.
 */
function nextPageSize(found: number, neededKeys: number): number {
  const throughFolders = Math.min(2 * neededKeys, found * SMALL_FOLDER.keys, SMALL_FOLDER.pageKeysMax);
  return Math.max(throughFolders, Math.min(found * PAGE_KEYS.perEntry, PAGE_KEYS.max));
}
