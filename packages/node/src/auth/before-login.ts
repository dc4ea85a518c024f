import { needsUser } from "@raftkv/fsm";
import type { Command, UsersView } from "@raftkv/fsm";

/**
 * Returns true if the leader should reject a write as unauthenticated. The state machine would reject the write too,
 * but only after the write had taken up space in the log. A user number above `lastNumber` is not rejected, because the
 * leader may not have applied that user's creation yet.
 */
export function isUnauthenticated(user: number, users: UsersView | null): boolean {
  return users?.enabled === true && user <= users.lastNumber && users.rightsOf(user) === null;
}

/** Like `isUnauthenticated`, but allows commands that need no user, such as a member's own `sessionOpen`. */
export function isForwardedUnauthenticated(command: Command, user: number, users: UsersView | null): boolean {
  return isUnauthenticated(user, users) && needsUser(command);
}
