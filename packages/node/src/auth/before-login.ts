import { needsUser } from "@raftkv/fsm";
import type { Command, UsersView } from "@raftkv/fsm";

/**
 * Whether a leader keeps a write out of the log because it is nobody's. The log would refuse it too, but strangers are not to fill it.
 * A number that the leader does not know yet passes.
 */
export function isUnauthenticated(user: number, users: UsersView | null): boolean {
  return users?.enabled === true && user <= users.lastNumber && users.rightsOf(user) === null;
}

/** A member opens its own session before it knows for whom. */
export function isForwardedUnauthenticated(command: Command, user: number, users: UsersView | null): boolean {
  return isUnauthenticated(user, users) && needsUser(command);
}
