// Lists one level of keys. The cost grows with the entries found, because the rest of each folder is skipped.
import { prefixRange, singleKey } from "@raftkv/base";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { keyFromReply } from "../model/key-value.js";
import { OptionNames } from "../options/option-names.js";
import { GET_NAMES, toCount } from "../options/options.js";
import type { GetOptions } from "../options/options.js";
import type { RangeReader } from "./range-query.js";

const SLASH = 0x2f;
/** A page has this many keys for each entry that the last one gave, so it stays small among large folders. */
const PAGE_KEYS = { perEntry: 16, max: 4_096 };

export interface ListOptions extends GetOptions {
  /** The maximum number of entries. */
  readonly limit?: number | undefined;
  /** Goes on behind this entry of an earlier listing. */
  readonly after?: Bytes | undefined;
}

export interface Listing<K extends Bytes = Bytes> {
  readonly revision: number;
  /** A folder's `key` is the prefix of the keys in it, and ends with a slash. */
  readonly entries: readonly { readonly key: K; readonly isFolder: boolean }[];
  /** Whether `limit` has left entries out. */
  readonly more: boolean;
}

const LIST_OPTIONS = new OptionNames<ListOptions>({ ...GET_NAMES, limit: true, after: true });

export async function listLevel(ranges: RangeReader, given: Bytes, options: ListOptions): Promise<Listing> {
  LIST_OPTIONS.check("list", options);
  const { after, limit: givenLimit, ...read } = options;
  const limit = toCount("limit", givenLimit, 0) || Infinity;
  const prefix = Buffer.from(toBytes("prefix", given));
  const { end } = prefixRange(prefix);
  const folderOf = (key: Uint8Array) => key.subarray(0, key.indexOf(SLASH, prefix.length) + 1);
  /** Returns the first key behind a key, or behind its folder. A slash has a successor, so there is one. */
  const behind = (key: Uint8Array) =>
    (folderOf(key).length > 0 ? prefixRange(folderOf(key)) : singleKey(key)).end as Uint8Array;

  const entries: { key: Bytes; isFolder: boolean }[] = [];
  let start = after === undefined ? prefix : behind(toBytes("key", after));
  let revision = options.revision ?? 0;
  for (let found = 1, isFirst = true; ; isFirst = false) {
    const pageSize = Math.min(found * PAGE_KEYS.perEntry, PAGE_KEYS.max);
    const query = { ...read, revision, pageSize, keysOnly: true, skipStreams: true };
    let more = false;
    found = 0;
    for await (const page of ranges.pages("list", { prefix, start }, query, !isFirst)) {
      ({ more, revision } = page);
      for (const { key } of page.entries as readonly { key: Uint8Array }[]) {
        if (found > 0 && Buffer.compare(key, start) < 0) continue;
        if (entries.length === limit) return { revision, entries, more: true };
        const isFolder = folderOf(key).length > 0;
        entries.push({
          key: keyFromReply(isFolder ? folderOf(key) : key, typeof given === "string"),
          isFolder,
        });
        start = behind(key);
        found += 1;
      }
      // A page is empty if it had only the records of streams.
      if (found > 0) break;
    }
    if (!more || (end !== null && Buffer.compare(start, end) >= 0)) return { revision, entries, more: false };
  }
}
