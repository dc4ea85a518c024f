// A ticket lets a client log in again without its password. It is a user number and an expiry time, signed with the
// user's secret key. The key is replicated, so every member accepts the ticket (A5).
import { createHmac, timingSafeEqual } from "node:crypto";
import type { User, UsersView } from "@raftkv/fsm";

const FIELD_BYTES = 6;
const HEAD_BYTES = 2 * FIELD_BYTES;
const TICKET_BYTES = HEAD_BYTES + 32;
export const TICKET_LENGTH = Math.ceil((TICKET_BYTES * 4) / 3);
/** The key used when the user does not exist, so that verification takes the same time. */
const NO_KEY = new Uint8Array(32);

/** `expiresAtMs` is wall-clock time, because members share no other clock. */
export function issueTicket(user: User, clusterId: string, expiresAtMs: number): string {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUIntBE(user.number, 0, FIELD_BYTES);
  head.writeUIntBE(expiresAtMs, FIELD_BYTES, FIELD_BYTES);
  return Buffer.concat([head, signature(user.secret.key, clusterId, head)]).toString("base64url");
}

/** Returns the ticket's user number without verifying it, or 0 if the ticket is malformed. */
export function claimedNumber(ticket: string): number {
  const bytes = Buffer.from(ticket, "base64url");
  return bytes.length === TICKET_BYTES ? bytes.readUIntBE(0, FIELD_BYTES) : 0;
}

export function userOfTicket(
  ticket: string,
  users: UsersView,
  clusterId: string,
  nowMs: number,
): User | null {
  const bytes = Buffer.from(ticket, "base64url");
  if (bytes.length !== TICKET_BYTES) return null;
  const user = users.numbered(bytes.readUIntBE(0, FIELD_BYTES));
  const expected = signature(user?.secret.key ?? NO_KEY, clusterId, bytes.subarray(0, HEAD_BYTES));
  if (!timingSafeEqual(expected, bytes.subarray(HEAD_BYTES))) return null;
  return nowMs < bytes.readUIntBE(FIELD_BYTES, FIELD_BYTES) ? user : null;
}

/** The signature covers the cluster ID, so a cluster restored from a backup rejects the original's tickets. */
function signature(key: Uint8Array, clusterId: string, head: Uint8Array): Buffer {
  return createHmac("sha256", key).update(head).update(clusterId).digest();
}
