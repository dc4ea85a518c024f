import type { KeyValue } from "@raftkv/etcd";
import { allKeys } from "./all-keys.js";
import type { Leases } from "./leases.js";
import type { Link } from "./link.js";
import type { Writer } from "./writer.js";

export interface Sides {
  readonly source: Link;
  readonly target: Link;
  readonly leases: Leases;
  readonly writer: Writer;
}

/**
 * Makes the cluster's keys those that etcd had at `revision`. Keys without a lease that are equal already are left alone, so a copy
 * that is begun again has less to write.
 * @param onKey is told how many keys of etcd have been read.
 */
export async function copyAt(revision: number, sides: Sides, onKey: (keys: number) => void): Promise<void> {
  const { source, target, writer } = sides;
  const leased: KeyValue[] = [];
  // Writes stay behind this reader, so it sees none of them.
  const present = allKeys(target, 0);
  let { value: old } = await present.next();
  let keys = 0;
  for await (const kv of allKeys(source, revision)) {
    for (; old !== undefined && old.key.compare(kv.key) < 0; old = (await present.next()).value)
      await writer.delete(old.key);
    const same = old?.key.equals(kv.key) === true ? old : null;
    if (same !== null) old = (await present.next()).value;
    if (kv.lease !== 0) {
      // It is created anew, in its turn. Its bytes are views of a whole page.
      if (same !== null) await writer.delete(kv.key);
      leased.push({ ...kv, key: Buffer.from(kv.key), value: Buffer.from(kv.value) });
    } else if (same?.lease !== 0 || !same.value.equals(kv.value)) await writer.put(kv);
    keys += 1;
    onKey(keys);
  }
  for (; old !== undefined; old = (await present.next()).value) await writer.delete(old.key);
  await putInOrder(leased, sides);
  await writer.flush();
}

/** Locks and elections are queues of leased keys, ordered by the revisions that created them. Two keys of one revision would both hold the lock. */
async function putInOrder(leased: KeyValue[], { leases, writer }: Sides): Promise<void> {
  let created = 0;
  for (const kv of leased.sort((a, b) => a.create_revision - b.create_revision)) {
    if (kv.create_revision !== created) await writer.endTransaction();
    created = kv.create_revision;
    await leases.copy(kv.lease);
    await writer.put(kv);
  }
}
