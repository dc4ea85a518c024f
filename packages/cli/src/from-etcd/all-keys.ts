import { KV, STATUS, StatusError } from "@raftkv/etcd";
import type { KeyValue } from "@raftkv/etcd";
import { spanOf } from "../export/chunks.js";
import { naming, quoted } from "../export/naming.js";
import type { Link } from "./link.js";

const ZERO = Uint8Array.of(0);

const FIRST_PAGE_KEYS = 32;
/** A page of this many keys fits into one response, even if every value has etcd's default maximum size. */
const PAGE_KEYS_MAX = 1_000;
const PAGE_BYTES = 8 * 1024 * 1024;

/** The keys to import, as a range in etcd's API. */
export interface EtcdRange {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
}

/** @param prefix the prefix to import, or null for all keys. */
export function rangeOf(prefix: Buffer | null): EtcdRange {
  return { key: prefix ?? ZERO, range_end: (prefix === null ? null : spanOf({ prefix }).end) ?? ZERO };
}

export async function countKeys(link: Link, revision = 0): Promise<number> {
  return (await link.call(KV.Range, { ...link.range, revision, count_only: true })).count;
}

/** Checks whether any key that exists at `revision` was modified after revision `since`. */
export async function hasPutSince(link: Link, since: number, revision: number): Promise<boolean> {
  const bounds = { revision, min_mod_revision: since + 1, limit: 1, keys_only: true };
  return (await link.call(KV.Range, { ...link.range, ...bounds })).kvs.length > 0;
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
    limit = Math.min(Math.ceil((kvs.length * PAGE_BYTES) / bytes), 2 * limit, PAGE_KEYS_MAX);
  }
}
