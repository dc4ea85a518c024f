// Forming and replacing with --auto.
import type { Mark } from "./mark.js";

export const AUTO_MARKS: readonly Mark[] = [
  {
    name: "a leader removes a voter that is to be replaced",
    file: "node/src/group/members/plan.ts",
    before: "const vacantEntry =",
    when: "isVoter",
  },
  {
    name: "a new server is replaced before it has its vote",
    file: "node/src/group/members/plan.ts",
    before: "const removed = [...directory.removed, id].slice(-REMOVED_MAX);\n  return changeTo(",
    when: "!isVoter",
  },
  {
    name: "an empty server is told why it is not replaced",
    file: "node/src/peer/formation/successors.ts",
    before: "const empty =",
    when: "why !== null",
  },
  {
    name: "a founder adopts the cluster that another one has formed",
    file: "node/src/peer/formation/formation.ts",
    before: "if (peer.auto !== undefined && hasSameFounders",
  },
  {
    name: "a damaged log is moved aside",
    file: "node/src/damaged-log.ts",
    before: "const aside = finishMoveAside",
  },
  {
    name: "a damaged log stays, because too few other members run",
    file: "node/src/damaged-log.ts",
    before: "damage.message +=",
  },
];
