import { needsUser } from "@raftkv/fsm";
import type { Command, UsersView } from "@raftkv/fsm";

/**
 * Returns true if the leader should reject a write as unauthenticated. The state machine would reject it too, but
 * unauthenticated clients must not be able to fill the log. A user number that the leader has not applied yet passes.
 */
export function isUnauthenticated(user: number, users: UsersView | null): boolean {
  return users?.enabled === true && user <= users.lastNumber && users.rightsOf(user) === null;
}

/** Exempts commands that need no user, because a member opens its forwarding session before it has one. */
export function isForwardedUnauthenticated(command: Command, user: number, users: UsersView | null): boolean {
  return isUnauthenticated(user, users) && needsUser(command);
}
