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
 * Makes the target's keys equal to etcd's keys at `revision`. A key without a lease is skipped if the target already
 * has the same value. `onKey` receives the number of keys read so far.
 */
export async function copyAt(revision: number, sides: Sides, onKey: (keys: number) => void): Promise<void> {
  const { source, target, writer } = sides;
  const leased: KeyValue[] = [];
  // The target is scanned while it is being written. That is safe because every write goes to a key that the scan has
  // already passed.
  const present = allKeys(target, 0);
  let { value: old } = await present.next();
  let keys = 0;
  for await (const kv of allKeys(source, revision)) {
    for (; old !== undefined && old.key.compare(kv.key) < 0; old = (await present.next()).value)
      await writer.delete(old.key);
    const same = old?.key.equals(kv.key) === true ? old : null;
    if (same !== null) old = (await present.next()).value;
    if (kv.lease !== 0) {
      // Leased keys are written at the end, by `putInOrder`. Their bytes are copied so that they do not keep etcd's
      // whole response in memory.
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

/**
 * Writes leased keys in the order in which etcd created them. Keys with different creation revisions go in separate
 * transactions, because locks and elections order their waiters by creation revision.
 */
async function putInOrder(leased: KeyValue[], { leases, writer }: Sides): Promise<void> {
  let created = 0;
  for (const kv of leased.sort((a, b) => a.create_revision - b.create_revision)) {
    if (kv.create_revision !== created) await writer.endTransaction();
    created = kv.create_revision;
    await leases.copy(kv.lease);
    await writer.put(kv);
  }
}
