// Reads the keys under a prefix, and tells the settings from the keys that programs keep there.
import { QUEUE_KEY } from "@raftkv/base";
import type { Client, KeyValue, RangeOptions } from "@raftkv/client";
import { TYPES_KEY, expiringKeysAt } from "@raftkv/client/internal";
import { spanOf } from "../export/chunks.js";

export const isOfQueue = (key: string): boolean => QUEUE_KEY.test(key);

/** A key as a Latin-1 string can index a Map, and sorts in byte order. */
export const idOf = (key: Uint8Array): string => Buffer.from(key).toString("latin1");
export const keyOf = (id: string): Buffer => Buffer.from(id, "latin1");

export const holdsTypes = ({ key }: { readonly key: Uint8Array }): boolean => idOf(key).endsWith(TYPES_KEY);

export interface StoredKey {
  readonly kv: KeyValue<Uint8Array>;
  readonly kind: "setting" | "ttl" | "lease" | "queue" | "types";
}

/** The keys under a prefix at one revision, by `idOf` and in order, without the records of streams. */
export interface Stored {
  readonly revision: number;
  readonly keys: ReadonlyMap<string, StoredKey>;
}

export async function readStored(
  client: Client,
  prefix: Buffer,
  options: Pick<RangeOptions, "revision" | "consistency" | "signal"> = {},
): Promise<Stored> {
  const { entries, revision } = await client.getRange({ prefix }, { ...options, skipStreams: true });
  // Only a leader lists the keys that expire, and a serializable read must work without one.
  const expiring = new Set<string>();
  const listExpiring = async (): Promise<void> => {
    for await (const { key } of expiringKeysAt(client, spanOf({ prefix }), { revision }))
      expiring.add(idOf(key));
  };
  if (options.consistency !== "serializable") await listExpiring();
  const keys = new Map<string, StoredKey>();
  for (const kv of entries) {
    const id = idOf(kv.key);
    const kind = isOfQueue(id) ? "queue" : kv.lease !== 0 ? "lease" : expiring.has(id) ? "ttl" : "setting";
    keys.set(id, { kv, kind: holdsTypes(kv) ? "types" : kind });
  }
  return { revision, keys };
}
