import { needsUser } from "@raftkv/fsm";
import type { Command, UsersView } from "@raftkv/fsm";

/**
 * Returns true if the leader should reject a write as unauthenticated. The state machine would reject the write too,
 * but only after it had taken up space in the log. A user that is too new for the leader to know is let through.
 */
export function isUnauthenticated(user: number, users: UsersView | null): boolean {
  return users?.enabled === true && user <= users.lastNumber && users.rightsOf(user) === null;
}

/** Exempts commands that need no user. For example, a member opens its forwarding session without a user. */
export function isForwardedUnauthenticated(command: Command, user: number, users: UsersView | null): boolean {
  return isUnauthenticated(user, users) && needsUser(command);
}
