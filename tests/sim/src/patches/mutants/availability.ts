// Bugs that lose no data, but keep a member out, stop the writes or let work pile up while the cluster is busy.
import type { Mutant } from "@raftkv/kit";

const tests = ["packages/node/test/group/availability.ci.sim.test.ts"];
const STEADY_LOAD = ["packages/node/test/group/upkeep/steady-load.ci.sim.test.ts"];
const COMPACTION = "node/src/group/replica/log-compaction.ts";
const SNAPSHOTS = "node/src/group/snapshot/group-snapshots.ts";

export const AVAILABILITY_MUTANTS: readonly Mutant[] = [
  {
    rule: "F9",
    says: "expiring leases starve the leader's other duties",
    file: "node/src/group/leader-duties.ts",
    original: "this.#rotation[this.#nextDuty]",
    replacement: "this.#rotation[asked]",
    tests: STEADY_LOAD,
  },
  {
    rule: "F9",
    says: "overdue keys starve in small steps",
    file: "node/src/group/upkeep/key-expiry.ts",
    original: "const factor = stepFactor(this.lateMs);",
    replacement: "const factor = 1;",
    tests: STEADY_LOAD,
  },
  {
    rule: "C29",
    says: "late streams starve in steps of one entry",
    file: "node/src/group/group.ts",
    original: "[first, ...duties.alongside(first)]",
    replacement: "[first]",
    tests: STEADY_LOAD,
  },
  {
    rule: "R35",
    says: "only the leader keeps the log for a member that is behind",
    file: COMPACTION,
    original: "if (others.some(isStranded)) return [];",
    replacement: 'if (raft.status().role !== "leader") return [];',
    tests,
  },
  {
    rule: "R35",
    says: "nobody keeps the log for an absent member",
    file: COMPACTION,
    original: "? absentBound : 0",
    replacement: "? Infinity : 0",
    tests,
  },
  {
    rule: "R39",
    says: "a snapshot is paced although the log piles up behind it",
    file: SNAPSHOTS,
    original: "index < tailStart(",
    replacement: "Infinity < tailStart(",
    tests,
  },
  {
    rule: "R39",
    says: "a snapshot is paced although nothing commits",
    file: SNAPSHOTS,
    original: ">= COMMIT_WAIT_MS_MAX",
    replacement: ">= Infinity",
    tests,
  },
  {
    rule: "R39",
    says: "an overdue snapshot exceeds the operator's rate",
    file: "node/src/group/snapshot/sender.ts",
    original: "!isRateFixed && (isCopy",
    replacement: "(isCopy",
    tests,
  },
];
