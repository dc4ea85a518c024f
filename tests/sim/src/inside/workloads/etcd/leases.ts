// Leases are the writes that a member answers only after it has applied them, and time to live is a forwarded read.
import { RaftKvError } from "@raftkv/client";
import { KV, Lease } from "@raftkv/etcd";
import type { Id } from "@raftkv/etcd";
import type { Link } from "./members.js";

/** No lease expires within a run. */
const TTL = 1_000_000;
/** An id of this size is stored as a handle, which a member can show only once it has applied the grant. */
const LARGE_ID = 2n ** 60n;

/**
 * Takes a new lease through its life. Every step uses an id or a key for the first time, so a grant or a revoke that is
 * executed twice shows as an error. `pick` returns the link for the next step.
 * @throws {RaftKvError} if a step fails for a reason that faults explain.
 */
export async function liveLease(number: number, isLarge: boolean, pick: () => Link): Promise<void> {
  const key = Buffer.from(`etcd-lease/${number}`);
  const expect = (isTrue: boolean, what: string): void => {
    if (!isTrue) throw new Error(`the lease of ${String(key)} ${what}`);
  };
  const expectKey = async (
    link: Link,
    member: string,
    written: number,
    lease: Id | undefined,
  ): Promise<void> => {
    link.members.note(member, written, true);
    const sent = link.members.now(link.member);
    const { kvs } = await link.call(KV.Range, { key, serializable: true });
    if (sent.member === member && link.members.owed(sent) >= written)
      expect(
        kvs[0]?.lease === lease,
        `is ${kvs[0]?.lease} at ${member} after its write of revision ${written} (C10)`,
      );
  };
  try {
    const { ID } = await pick().call(Lease.LeaseGrant, { TTL, ID: isLarge ? LARGE_ID + BigInt(number) : 0 });
    let link = pick();
    let { member } = link;
    const put = await link.call(KV.Put, { key, lease: ID });
    await expectKey(link, member, put.header?.revision ?? 0, ID);
    const { grantedTTL, keys } = await pick().call(Lease.LeaseTimeToLive, { ID, keys: true });
    expect(
      grantedTTL === TTL && String(keys) === String(key),
      `has ${grantedTTL} s and the keys ${String(keys)}`,
    );
    link = pick();
    ({ member } = link);
    if (isLarge) {
      // The member may not have applied the grant yet, and must still name the lease by its id.
      const { prev_kv } = await link.call(KV.Put, { key, lease: ID, prev_kv: true });
      expect(prev_kv?.lease === ID, `is shown as ${prev_kv?.lease} by ${member}`);
      ({ member } = link);
    }
    const revoke = await link.call(Lease.LeaseRevoke, { ID });
    await expectKey(link, member, revoke.header?.revision ?? 0, undefined);
    expect((await pick().call(Lease.LeaseTimeToLive, { ID })).TTL === -1, "outlives its revoke");
  } catch (error) {
    if (error instanceof RaftKvError)
      expect(!/lease (?:not found|already exists)/.test(error.message), `gets the error "${error.message}"`);
    throw error;
  }
}
