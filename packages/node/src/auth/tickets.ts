// A ticket is a user's number and a time, signed with that user's key. The key is replicated, so every member takes it (A5).
import { createHmac, timingSafeEqual } from "node:crypto";
import type { User, UsersView } from "@raftkv/fsm";

const FIELD_BYTES = 6;
const HEAD_BYTES = 2 * FIELD_BYTES;
const TICKET_BYTES = HEAD_BYTES + 32;
export const TICKET_LENGTH = Math.ceil((TICKET_BYTES * 4) / 3);
/** Signs in the place of a user that is not there, so that this takes as long. */
const NO_KEY = new Uint8Array(32);

/** `expiresAtMs` is of the wall clock, the only one that members share. */
export function issueTicket(user: User, clusterId: string, expiresAtMs: number): string {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUIntBE(user.number, 0, FIELD_BYTES);
  head.writeUIntBE(expiresAtMs, FIELD_BYTES, FIELD_BYTES);
  return Buffer.concat([head, signature(user.secret.key, clusterId, head)]).toString("base64url");
}

/** The number that a ticket claims; 0 if it is no ticket. */
export function claimedNumber(ticket: string): number {
  const bytes = Buffer.from(ticket, "base64url");
  return bytes.length === TICKET_BYTES ? bytes.readUIntBE(0, FIELD_BYTES) : 0;
}

/** Null unless the ticket is valid now. */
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

/** A cluster that was restored from a snapshot has the same keys and another id, so its tickets do not open the original. */
function signature(key: Uint8Array, clusterId: string, head: Uint8Array): Buffer {
  return createHmac("sha256", key).update(head).update(clusterId).digest();
}
