import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const steps = mutantsIn("group/opening.ts", "group/opening");

/** Errors in what a new cluster does before it serves. */
export const OPENING: readonly Mutant[] = [
  mutantsIn("service/node-condition.ts", "group/opening")("A12", "a founder serves before it has its users", [
    '    if (this.isOpening) return "forming";\n',
    "",
  ]),
  steps("A12", "a leader undoes `auth disable`", [
    "users.revision > closesAt) return null;",
    "closesAt === 0) return null;",
  ]),
  mutantsIn("peer/formation/check-peer.ts", "group/opening")("A12", "founders need not agree", [
    "formation.identity().initialAuth === peer.initialAuth",
    "formation.identity().initialAuth !== null",
  ]),
  mutantsIn("base/revision-clock.ts", "group/opening")("B9", "each restore jumps by the same amount", [
    "known < clock ? clock :",
    "known < clock ? known + JUMP_MIN :",
  ]),
];
