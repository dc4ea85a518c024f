import { mutant } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const PENDING = "node/src/group/reads/pending-reads.ts";
const UNAPPLIED = "node/src/group/reads/unapplied-entries.ts";
const SURVEY = "node/src/group/reads/applied-survey.ts";
const READ_INDEX = "raft/src/core/read-index.ts";

export const READ_MUTANTS: readonly Mutant[] = [
  mutant("R28", "a get is judged by the core's commit index", "node/src/group/group-parts.ts", [
    "commitIndex: () => applier.commitIndex,",
    "commitIndex: () => raft.commitIndex,",
  ]),
  mutant("R28", "a get passes the else branch of a transaction", UNAPPLIED, [
    "[...command.then, ...command.else]",
    "command.then",
  ]),
  mutant("R28", "a get passes the revocation of its key's lease", UNAPPLIED, [
    "return this.#mayExpireLeases || this.#revokedLeases.size > 0;",
    "return this.#mayExpireLeases;",
  ]),
  mutant("R28", "a get passes the expiry of its key's lease", UNAPPLIED, [
    " || (lease !== 0 && this.#mayExpireLeases)",
    "",
  ]),
  mutant("R28", "a get passes the deletion of a range that starts at its key", UNAPPLIED, [
    "Buffer.compare(start, key) <= 0",
    "Buffer.compare(start, key) < 0",
  ]),
  mutant("R28", "a get of a chunk passes an append", UNAPPLIED, [
    "parseChunkKey(key) !== null",
    "parseChunkKey(key) === null",
  ]),
  mutant("R28", "a read at a revision passes a compaction", UNAPPLIED, [" && !changes.compacts", ""]),
  mutant("R28", "a read at the next revision passes the entry that creates it", UNAPPLIED, [
    "revision <= store.revision",
    "revision <= store.revision + 1",
  ]),
  mutant("R28", "a get passes the entries that were too many to decode", UNAPPLIED, [
    "return index <= changes.lastIndex;",
    "return frames !== null;",
  ]),
  mutant("R29", "the survey counts only the last member's answer", SURVEY, [
    "for (const member of this.#others(status)) {",
    "for (const member of this.#others(status).slice(-1)) {",
  ]),
  mutant("R29", "the survey takes its round from the last member's answer", SURVEY, [
    "round = Math.min(round, response.round);",
    "round = response.round;",
  ]),
  mutant("R29", "a survey covers a read that arrived after it had started", PENDING, [
    "round <= outcome.round &&",
    "round <= outcome.round + 1 &&",
  ]),
  mutant("R29", "the survey allows a member to be one entry ahead", SURVEY, [
    "response.index > applied.index)",
    "response.index > applied.index + 1)",
  ]),
  mutant("R18", "a read is confirmed by the answers to the round before", READ_INDEX, [
    "if (confirmedRound < round.number) return;",
    "if (confirmedRound < round.number - 1) return;",
  ]),
  {
    ...mutant("R18", "the answer to one round confirms those that overlap it", READ_INDEX, [
      "number: leaderReads.lastRound,",
      "number: leaderReads.rounds[0]?.number ?? leaderReads.lastRound,",
    ]),
    tests: ["packages/client/test/overlapping-reads.ci.sim.test.ts"],
  },
  mutant("R18", "a leader confirms a read without hearing from a majority", READ_INDEX, [
    "progress.get(voter)?.readRoundAcked ?? 0",
    "leaderReads.lastRound",
  ]),
  mutant("R18", "a follower takes a read index for the reads that it asked for later", READ_INDEX, [
    "read.round > message.readRound",
    "read.round > message.readRound + 1",
  ]),
  mutant("R18", "a new leader confirms reads before it has committed an entry", READ_INDEX, [
    "if (!hasCommittedInTerm(state)) return;",
    "",
  ]),
  mutant("R19", "the leader's lease runs from now instead of from its heartbeat", "raft/src/core/lease.ts", [
    "Math.min(quorumSentMicros, state.nowMicros)",
    "Math.max(quorumSentMicros, state.nowMicros)",
  ]),
  {
    ...mutant(
      "R19",
      "a leader answers a read although its lease ended in a stall",
      "node/src/group/group-parts.ts",
      ["raft.leaseHolds(grant, monotonicMicros())", "raft.leaseHolds(grant, 1)"],
    ),
    tests: ["packages/node/test/service/service.ci.sim.test.ts"],
  },
];
