import { mutant, mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const inSeat = mutantsIn(
  "node/src/service/holders/seat.ts",
  "packages/etcd/test/services/holders.ci.sim.test.ts",
);

export const USER_MUTANTS: readonly Mutant[] = [
  mutant("A5", "a new password leaves the old logins valid", "fsm/src/auth/users.ts", [
    "this.#byNumber.delete(this.#byName.get(user.name)?.number ?? 0);",
    "this.#byNumber.delete(user.number);",
  ]),
  mutant("A2", "a checkpoint stores the users of the checkpoint before", "fsm/src/auth/users.ts", [
    "    this.#cachedPiece = null;\n",
    "",
  ]),
  mutant("A3", "only the first branch of a transaction is authorized", "fsm/src/auth/rights.ts", [
    "for (const op of txn.else)",
    "for (const op of txn.then)",
  ]),
  mutant(
    "A4",
    "a user who has passed a lease's check passes it for keys attached later",
    "fsm/src/auth/authorize-entry.ts",
    ["state.leaseGuard.attaching(op.lease, op.key);", ""],
  ),
  mutant("A3", "a range read is authorized by its first key", "node/src/auth/authorize.ts", [
    "rights.toRead(request.range)",
    "rights.toReadKey(request.range.start)",
  ]),
  mutant("A5", "a password is checked without catching up with the leader", "node/src/auth/authority.ts", [
    "if (this.#lastCatchUp.fromMs < arrivedMs)",
    "if (!this.#hasEverCaughtUp)",
  ]),
  mutant(
    "A2",
    "a member denies a watch for good although it has not caught up",
    "node/src/native/watches.ts",
    ["return authority.isConfirmed ? null : BEHIND;", "return null;"],
  ),
  mutant("A2", "a watch gets the batch that revokes its permission", "node/src/service/watch/watches.ts", [
    "      this.#endDenied();\n      if (first",
    "      if (first",
  ]),
  inSeat("F18", "deleting one user cuts a proxy's connection for all its users", [
    "if (this.#isShared) return;",
    "",
  ]),
  inSeat("F18", "a proxy's connection is cut although another user has taken it over", [
    "if ((this.tenant?.user ?? 0) === 0) this",
    "this",
  ]),
];
