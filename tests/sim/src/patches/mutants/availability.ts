// Bugs that lose no data, but keep a member out, stop the writes or let work pile up while the cluster is busy.
import type { Mutant } from "@raftkv/kit";

const tests = ["packages/node/test/group/availability.ci.sim.test.ts"];
const STEADY_LOAD = ["packages/node/test/group/upkeep/steady-load.ci.sim.test.ts"];
const FETCHING_FIRST = ["packages/node/test/group/fetching-first.ci.sim.test.ts"];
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
  {
    rule: "R42",
    says: "a member that is behind applies while it fetches",
    file: "node/src/group/group.ts",
    original: "applier.giveWay(to - from, bytes)",
    replacement: "void applier",
    tests: FETCHING_FIRST,
  },
  {
    rule: "R42",
    says: "small entries do not hold the store back",
    file: "node/src/group/replica/applier.ts",
    original: "entries * limits.entryMs + ",
    replacement: "",
    tests: FETCHING_FIRST,
  },
  {
    rule: "R42",
    says: "the store waits on a short disk",
    file: "node/src/group/group.ts",
    original: " &&\n      this.#host.space.hasSpare",
    replacement: "",
    tests: FETCHING_FIRST,
  },
  {
    rule: "R42",
    says: "the store waits for as long as the log is behind",
    file: "node/src/group/replica/applier.ts",
    original: "fetching.sinceMs + limits.msMax",
    replacement: "Infinity",
    tests: FETCHING_FIRST,
  },
  {
    rule: "R42",
    says: "the store waits through the pauses of a slow link",
    file: "node/src/group/replica/applier.ts",
    original: "Math.min(untilMs, nowMs + limits.aheadMsMax,",
    replacement: "Math.min(untilMs + 1_000,",
    tests: FETCHING_FIRST,
  },
  {
    rule: "R42",
    says: "the voter that has applied less goes on leading",
    file: "node/src/resignation.ts",
    original: "this.#group.hasBacklog &&",
    replacement: "false &&",
    tests: FETCHING_FIRST,
  },
  {
    rule: "R42",
    says: "a member with a backlog is chosen to lead",
    file: "node/src/group/fitness.ts",
    original: "      !group.hasBacklog &&\n",
    replacement: "",
    tests: FETCHING_FIRST,
  },
  {
    rule: "R42",
    says: "a member that keeps up holds its store back",
    file: "node/src/group/group.ts",
    original: "missingBytes > this.#host.catchUpLimits.backlogBytesMin",
    replacement: "missingBytes > 0",
    tests: FETCHING_FIRST,
  },
];
