import { KV } from "@raftkv/etcd";
import type { KeyValue } from "@raftkv/etcd";
import type { Link } from "./link.js";

const ZERO = Uint8Array.of(0);
/** The range that etcd's API takes for all keys. */
export const ALL_KEYS = { key: ZERO, range_end: ZERO } as const;

const FIRST_PAGE_KEYS = 32;
/** So many values of etcd's default limit still fit into one answer. */
const PAGE_KEYS_MAX = 1_000;
const PAGE_BYTES = 8 * 1024 * 1024;

export async function countKeys(link: Link, revision = 0): Promise<number> {
  return (await link.call(KV.Range, { ...ALL_KEYS, revision, count_only: true })).count;
}

/** Yields every key in order. With the revision 0 each page is read at the latest. */
export async function* allKeys(link: Link, revision: number): AsyncGenerator<KeyValue, undefined> {
  let key: Uint8Array = ZERO;
  let limit = FIRST_PAGE_KEYS;
  for (;;) {
    const { kvs, more } = await link.call(KV.Range, { ...ALL_KEYS, key, limit, revision });
    yield* kvs;
    const last = kvs.at(-1);
    if (!more || last === undefined) return undefined;
    key = Buffer.concat([last.key, ZERO]);
    const bytes = kvs.reduce((sum, kv) => sum + kv.key.length + kv.value.length, 0);
    limit = Math.min(Math.ceil((kvs.length * PAGE_BYTES) / bytes), 4 * limit, PAGE_KEYS_MAX);
  }
}
