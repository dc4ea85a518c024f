// The entries that a new cluster must apply before it serves anybody. Each step follows from the applied state, so the
// next leader goes on where a dead one has stopped. Until none is left, a founder's condition is "forming".
import { randomBytes } from "node:crypto";
import { ROOT } from "@raftkv/fsm";
import type { Command, StateMachine, UsersChange } from "@raftkv/fsm";
import type { Store } from "@raftkv/store";
import { firstRevisionAfter } from "../base/revision-clock.js";
import type { NodeRecord } from "../data-dir/records/node-record.js";

/** Every version with --initial-auth has this log format, so it is set without waiting for a member that is down (F10). */
const INITIAL_AUTH_FORMAT = 14;
/** The revision of a store that has had no write. */
const EMPTY_REVISION = 1;
/** The users' revision begins at 1, and counts the adding of root and the grant of its role. */
const FOUNDED_USERS_REVISION = 3;

/** Returns the next command that the cluster needs before it may serve, or null. */
export function nextOpeningStep(
  { initialAuth, restored }: NodeRecord,
  { compactionFloor, revision }: Store,
  { settings, users }: StateMachine,
): Command | null {
  // A restore that has compacted the history wants the skipped revisions compacted too (B9).
  if (revision === restored?.jumpsFrom)
    return {
      kind: "revisionRaise",
      revision: firstRevisionAfter(Math.max(revision, restored.jumpsAbove ?? 0)),
      compact: compactionFloor === revision,
    };
  const closesAt = restored?.closesAt ?? (revision === EMPTY_REVISION ? FOUNDED_USERS_REVISION : 0);
  // `auth disable` takes the users' revision beyond these steps (A12).
  if (initialAuth !== true || users.enabled || users.revision > closesAt) return null;
  if (settings.logFormat < INITIAL_AUTH_FORMAT)
    return { kind: "settingsChange", settings: { logFormat: INITIAL_AUTH_FORMAT } };
  const steps: UsersChange[] = [
    { kind: "userAdd", name: ROOT, secret: { hash: new Uint8Array(), key: randomBytes(32) } },
    { kind: "userGrant", name: ROOT, role: ROOT },
    { kind: "enable" },
  ];
  const change = steps.at(users.revision - closesAt - 1);
  return change === undefined ? null : { kind: "authChange", change };
}
