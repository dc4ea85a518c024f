import { mutant } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

/** Users, permissions and the owners of sessions. */
export const USERS_MUTANTS: readonly Mutant[] = [
  mutant("A2", "a put on the fast path is not judged", "auth/authorize-entry.ts", [
    "flags === 0 && reader.isKeyIn(rights.writable)",
    "flags === 0",
  ]),
  mutant("A2", "a kept answer is given again without the permission", "state-machine.ts", [
    "withheld(sessionAnswer, denial, batch.revision)",
    "withheld(sessionAnswer, denial, batch.revision) && sessionAnswer",
  ]),
  mutant("A2", "a lost permission is remembered", "auth/users.ts", ["    this.#rightsCache.clear();\n", ""]),
  mutant("A2", "a denial is not recorded", "state-machine.ts", [
    "    sessions.record(session, reader.number, denial, batch.revision, settings);\n",
    "",
  ]),
  mutant("A2", "a range is judged by its start", "auth/key-set.ts", [
    "?.end ?? null, end)",
    "?.end ?? null, end && start)",
  ]),
  mutant("A3", "a compare needs no permission", "auth/rights.ts", [
    "    for (const { range } of txn.compares) refusal ??= this.toRead(range);\n",
    "",
  ]),
  mutant("A3", "the second branch is not judged", "auth/rights.ts", [
    "    for (const op of txn.else) refusal ??= this.toDo(op);\n",
    "",
  ]),
  mutant("A3", "a put shows the previous value without read", "auth/rights.ts", [
    "(op.wantPrevious ? this.toReadKey(op.key) : null)",
    "null",
  ]),
  mutant("A4", "who has passed a lease once passes for good", "auth/authorize-entry.ts", [
    "    state.leaseGuard.attaching(op.lease, op.key);\n",
    "",
  ]),
  mutant("A4", "one writable key opens a lease", "auth/lease-guard.ts", ["!keys.every(", "!keys.some("]),
  mutant("A5", "another user may use a session", "auth/authorize-entry.ts", [
    "session.owner === requester",
    "requester >= 0",
  ]),
  mutant("A5", "a session without an owner gives its answers to any user", "auth/authorize-entry.ts", [
    "requester === MEMBER_USER ||",
    "requester >= MEMBER_USER ||",
  ]),
  mutant("A5", "a new password keeps the old logins", "auth/users.ts", [
    "number: ++this.lastNumber, secret",
    "secret",
  ]),
  mutant("A5", "a restart forgets who owns a session", "state/sessions.ts", [
    "session.owner = reader.varint();",
    "session.owner = 0 * reader.varint();",
  ]),
];
