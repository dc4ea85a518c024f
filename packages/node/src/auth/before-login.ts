import { needsUser } from "@raftkv/fsm";
import type { Command, UsersView } from "@raftkv/fsm";

/**
 * Returns true if the leader should reject a write because its user is anonymous or unknown. Rejecting the write early
 * keeps it out of the log. A user number above `lastNumber` is let through, because it may belong to a new user whose
 * creation the leader has not applied yet.
 */
export function isUnauthenticated(user: number, users: UsersView | null): boolean {
  return users?.enabled === true && user <= users.lastNumber && users.rightsOf(user) === null;
}

/** Like `isUnauthenticated`, but allows commands that need no user, such as a member's own `sessionOpen`. */
export function isForwardedUnauthenticated(command: Command, user: number, users: UsersView | null): boolean {
  return isUnauthenticated(user, users) && needsUser(command);
}
