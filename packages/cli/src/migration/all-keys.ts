import type { KeyRange } from "@raftkv/base";
import { KV, STATUS, StatusError } from "@raftkv/etcd";
import type { KeyValue } from "@raftkv/etcd";
import { naming, quoted } from "../export/naming.js";
import type { EtcdRange, Link } from "./link.js";

const ZERO = Uint8Array.of(0);

const FIRST_PAGE_KEYS = 32;
/** A page of this many keys fits into one response, even if every value has etcd's default maximum size. */
const PAGE_KEYS_MAX = 1_000;
const PAGE_BYTES = 8 * 1024 * 1024;

export function rangeOf({ end, start }: KeyRange): EtcdRange {
  return { key: start.length === 0 ? ZERO : start, range_end: end ?? ZERO };
}

export const isWithin = ({ key: start, range_end: end }: EtcdRange, key: Buffer): boolean =>
  key.compare(start) >= 0 && (end === ZERO || key.compare(end) < 0);

export async function countKeys(link: Link, revision = 0): Promise<number> {
  return (await link.call(KV.Range, { ...link.range, revision, count_only: true })).count;
}

/**
 * Checks that the range is the same at `revision` as at `since`, when it had `keys` keys. If no key was put in between
 * and the count is equal, then none was deleted either.
 */
export async function isUnchanged(
  link: Link,
  since: number,
  revision: number,
  keys: number,
): Promise<boolean> {
  if (revision === since) return true;
  const bounds = { revision, min_mod_revision: since + 1, limit: 1, keys_only: true };
  const { count, kvs } = await link.call(KV.Range, { ...link.range, ...bounds });
  return kvs.length === 0 && count === keys;
}

/** Yields every key in the link's range, in order. With revision 0, each page is read at the latest revision. */
export async function* allKeys(link: Link, revision: number): AsyncGenerator<KeyValue, undefined> {
  let last: KeyValue | undefined;
  let limit = FIRST_PAGE_KEYS;
  for (;;) {
    const key = last === undefined ? link.range.key : Buffer.concat([last.key, ZERO]);
    const page = await link
      .call(KV.Range, { ...link.range, key, limit, revision })
      .catch(async (error: unknown) => {
        if (!(error instanceof StatusError) || error.code !== STATUS.resourceExhausted) throw error;
        if (limit > 1) return null;
        const { kvs } = await link.call(KV.Range, { ...link.range, key, limit, revision, keys_only: true });
        throw naming(`the key ${quoted(kvs[0]?.key ?? key)} of ${link.name}`, error);
      });
    if (page === null) {
      // The server or a proxy rejected the response as too large.
      limit = Math.ceil(limit / 8);
      continue;
    }
    const { kvs, more } = page;
    yield* kvs;
    last = kvs.at(-1);
    if (!more || last === undefined) return undefined;
    const bytes = kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 0);
    // The next page aims at PAGE_BYTES, judging by this page's average entry, but its key limit at most doubles.
    limit = Math.min(Math.ceil((kvs.length * PAGE_BYTES) / bytes), 2 * limit, PAGE_KEYS_MAX);
  }
}
