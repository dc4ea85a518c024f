import type { Mutant } from "@raftkv/kit";

const NO_SPACE = ["packages/node/test/data-dir/no-space.ci.sim.test.ts"];

export const SPACE_MUTANTS: readonly Mutant[] = [
  {
    rule: "W12",
    says: "deletions use up the last reserve",
    file: "node/src/service/writes/space-needed.ts",
    original: "return SPACE.deletes;",
    replacement: "return SPACE.upkeep;",
    tests: NO_SPACE,
  },
  {
    rule: "W12",
    says: "expiry uses up the last reserve",
    file: "node/src/group/leadership/leader-duties.ts",
    original: " || this.#options.space() < SPACE.deletes",
    replacement: "",
    tests: NO_SPACE,
  },
  {
    rule: "W12",
    says: "a range delete is charged by its command alone",
    file: "node/src/service/writes/delete-gate.ts",
    original: "return fits ?",
    replacement: "return true ?",
    tests: NO_SPACE,
  },
  {
    rule: "W12",
    says: "leases run out while no renewal fits",
    file: "node/src/group/leadership/leader-duties.ts",
    original: "this.#options.space() === SPACE.none",
    replacement: "false",
    tests: NO_SPACE,
  },
  {
    rule: "W14",
    says: "the leader counts only its own room",
    file: "node/src/service/writes/cluster-space.ts",
    original: "if (byFreeSpace(fullest, this.#limitingReport) > 0) this.#limitingReport = fullest;",
    replacement: "",
    tests: NO_SPACE,
  },
  {
    rule: "W15",
    says: "a member that is too full for the log gets no snapshot",
    file: "node/src/group/space-recovery.ts",
    original: "report?.level === SPACE.none &&",
    replacement: "false &&",
    tests: NO_SPACE,
  },
  {
    rule: "W15",
    says: "a member keeps the store whose space its snapshot needs",
    file: "node/src/group/space-recovery.ts",
    original: "if (isOutdated &&",
    replacement: "if (false &&",
    tests: NO_SPACE,
  },
  {
    rule: "W15",
    says: "a member gives up the only spare store",
    file: "node/src/group/space-recovery.ts",
    original: " && hasEnoughCopies",
    replacement: "",
    tests: NO_SPACE,
  },
];
