// Locks, elections and registrations all keep a key on a lease.
import { simulator } from "@raftkv/base";
import { RaftKvError } from "@raftkv/protocol";
import type { Lease, LeaseOptions } from "../model/lease.js";
import type { RequestOptions } from "../options/options.js";
import type { RecipeClient } from "./recipe-client.js";

export const TTL_SECONDS = 10;
/** How long a caller that gives up waits for its lease to be revoked. */
export const LEAVE_MS = 500;

/**
 * Returns a live lease: `previous` if the cluster still has it, and otherwise a new one. A lease that the client has
 * given up often outlasts an outage, because a new Raft leader renews every lease (F5). Its keys then stay as they are.
 */
export async function liveLease(
  client: RecipeClient,
  previous: Lease | null,
  options: LeaseOptions,
): Promise<Lease> {
  if (previous !== null) {
    if (previous.remainingMs > 0) return previous;
    // Stop the old Lease object, or a late keep-alive reply would make it go on renewing forever.
    previous.stop();
    try {
      simulator?.mark("a waiter for a lock takes up its old lease");
      return await client.attachLease(previous.id, options);
    } catch (error) {
      if (!isLeaseGone(error)) throw error;
    }
  }
  return client.lease(options);
}

/** Revokes the lease, which deletes its keys. It succeeds if the lease is already gone. */
export async function endLease(lease: Lease, options: RequestOptions): Promise<void> {
  try {
    await lease.revoke(options);
  } catch (error) {
    if (!isLeaseGone(error)) throw error;
  }
}

export function isLeaseGone(error: unknown): boolean {
  return error instanceof RaftKvError && error.code === "LEASE_NOT_FOUND";
}
