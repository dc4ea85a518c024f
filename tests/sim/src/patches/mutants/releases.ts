// Bugs in the turns of `config run`, and in `config status`.
import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const inTurn = mutantsIn("cli/src/config/fleet/turn.ts");
const inRestarter = mutantsIn("cli/src/config/fleet/restarter.ts");
const inRollout = mutantsIn("cli/src/config/fleet/rollout.ts");

export const RELEASE_MUTANTS: readonly Mutant[] = [
  inTurn("C26", "a mark that cannot be cleared stays", ["if (!ended.aborted) this.#warn(error);", "break;"]),
  inTurn("C26", "a copy that has the lock removes any mark", [
    "for (let looks = 0;",
    "await client.delete(this.#mark); for (let looks = 0;",
  ]),
  inRestarter("C26", "the turn passes on without the check", [
    "CHECK_MS.one))) === false",
    "CHECK_MS.one))) === null",
  ]),
  inRollout("C27", "status does not miss a copy that is cut off", ["live.length < (least ?? 0)", "false"]),
  inRollout("C27", "a crash counts although its copy is replaced", ["!isReplaced(one)", "true"]),
];
