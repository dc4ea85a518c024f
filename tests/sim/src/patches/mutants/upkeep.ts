// Bugs in snapshots, healing, checkpoints, the log and changes of members.
import type { Mutant } from "@raftkv/kit";

export const UPKEEP_MUTANTS: readonly Mutant[] = [
  {
    rule: "S21",
    says: "a flush leaves the gaps whole, which then hide its new keys",
    file: "store/src/tables/sorted-tables.ts",
    original: "cutter?.remainderOf(this.#gaps) ?? this.#gaps",
    replacement: "this.#gaps",
  },
  {
    rule: "S10",
    says: "a start discards the snapshot whose installation a crash has interrupted",
    file: "store/src/snapshot/snapshot-install.ts",
    original: "incoming?.index === base.index && incoming.term === base.term",
    replacement: "incoming?.index === base.index + 1 && incoming.term === base.term",
  },
  {
    rule: "R26",
    says: "a healed store is installed before the log has reached its index",
    file: "node/src/group/healing/healing.ts",
    original: "else if (this.#options.raft.mayRestoreStore(base.index)) this.#install",
    replacement: "else this.#install",
  },
  {
    rule: "S3",
    says: "the return to the checkpoint takes tables that are newer for unchanged",
    file: "store/src/checkpoint/return-to-checkpoint.ts",
    original: "latestRevision !== null && latestRevision <= checkpoint.revision",
    replacement: "latestRevision !== null",
  },
  {
    rule: "S4",
    says: "the log is compacted up to the applied index instead of the checkpoint",
    file: "node/src/group/group-parts.ts",
    original: "compaction.after(checkpoint)",
    replacement: "compaction.after(applier.appliedIndex)",
  },
  {
    rule: "W5",
    says: "the oldest segment that is still needed is deleted too",
    file: "raft/src/wal/compaction.ts",
    original: "if (segment !== null && segment < pin.segment) pin = { segment, group",
    replacement: "if (segment !== null && segment < pin.segment) pin = { segment: segment + 1, group",
  },
  {
    rule: "W3",
    says: "a damaged batch in the middle of the last segment passes for a torn tail",
    file: "raft/src/wal/recovery.ts",
    original: "survey.batchAt !== null)",
    replacement: "survey.batchAt === 0)",
  },
  {
    rule: "R21",
    says: "a restart forgets the changes of members that are in the log",
    file: "node/src/group/replica/recovery.ts",
    original: "entries: { ...shapes, configurations },",
    replacement: "entries: { ...shapes, configurations: [] },",
  },
  {
    rule: "R24",
    says: "a witness that leads never hands over to a member that has caught up",
    file: "raft/src/core/witness.ts",
    original: "voterProgress.matchIndex === state.log.lastIndex",
    replacement: "voterProgress.matchIndex > state.log.lastIndex",
  },
  {
    rule: "F10",
    says: "a restarted leader refuses a newer command before it has applied its log",
    file: "node/src/service/writes/format-gate.ts",
    original: "isCaughtUpLeader && ",
    replacement: "",
    tests: ["packages/node/test/group/log-format.ci.sim.test.ts"],
  },
];
