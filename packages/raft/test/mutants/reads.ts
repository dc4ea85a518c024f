import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const readIndex = mutantsIn("core/read-index.ts");
const heartbeat = mutantsIn("core/heartbeat.ts");
const role = mutantsIn("core/role.ts");
const readIndexTested = mutantsIn("core/read-index.ts", "core/several-reads");
const lease = mutantsIn("core/lease.ts");
const leadershipTransfer = mutantsIn("core/leadership-transfer.ts");
const leaseTested = mutantsIn("core/lease.ts", "core/lease");
const election = mutantsIn("core/election.ts");
const receive = mutantsIn("core/receive.ts");

/**
 * Mutants of the rule that a follower's request confirms the leader (R18). CI applies them to the compiled core, so each
 * snippet must be the same in JavaScript.
 */
export const REQUEST_MUTANTS = {
  minority: readIndex("R18", "a follower's request confirms the leader without a majority", [
    "if (!isQuorum(state, [read.from]))",
    "if (!log.configuration.voters.includes(read.from))",
  ]),
  learner: readIndex("R18", "a learner's request counts like a voter's", [
    "if (!isQuorum(state, [read.from]))",
    "if (!isQuorum(state, [read.from]) && !(log.configuration.learners.includes(read.from) && log.configuration.voters.length <= 3))",
  ]),
  olderTerm: receive("R18", "a request of an older term confirms the leader", [
    "if (message.term < state.currentTerm)",
    'if (message.term < state.currentTerm && message.kind !== "readIndexRequest")',
  ]),
  nothingCommitted: readIndex("R18", "a request is granted before an entry of the term is committed", [
    " || !hasCommittedInTerm(state)",
    "",
  ]),
  otherReads: readIndex("R18", "a follower's request confirms the leader's own reads too", [
    "grantRemote(state, read, commitIndex);",
    "grantRemote(state, read, commitIndex);\nfor (const id of leaderReads.waiting.splice(0)) grantLocal(state, id, commitIndex, null);",
  ]),
};

/** Mutants of the rules for reads and leases (R18 and R19). */
export const READ_MUTANTS: readonly Mutant[] = [
  ...Object.values(REQUEST_MUTANTS),
  readIndex("R18", "a new leader reads before an entry of its term is committed (etcd #7331)", [
    "  if (!hasCommittedInTerm(state)) return;\n",
    "",
  ]),
  readIndex("R18", "reads are granted without asking anyone", [
    "  if (confirmedRound < round.number) return;",
    "  if (confirmedRound < 0) return;",
  ]),
  readIndexTested("R18", "the answer to one round confirms those that overlap it", [
    "    number: leaderReads.lastRound,",
    "    number: leaderReads.rounds[0]?.number ?? leaderReads.lastRound,",
  ]),
  readIndex("R18", "a round has the read index of one that it overlaps", [
    "readIndex: state.commitIndex,",
    "readIndex: leaderReads.rounds[0]?.readIndex ?? state.commitIndex,",
  ]),
  heartbeat("R18", "any heartbeat's answer confirms the newest round", [
    "if (message.readRound > progress.readRoundAcked) progress.readRoundAcked = message.readRound;",
    "progress.readRoundAcked = state.leaderReads.lastRound;",
  ]),
  readIndex("R18", "a read that came later is granted with the round before", [
    "  const { leaderReads } = state;\n  const { waiting, waitingForMajority, waitingRemote } = leaderReads;",
    "  const { leaderReads } = state;\n  const last = leaderReads.rounds.pop();\n  if (last !== undefined) {\n    leaderReads.rounds.push({ ...last, local: [...last.local, ...leaderReads.waiting] });\n    leaderReads.waiting = [];\n  }\n  const { waiting, waitingForMajority, waitingRemote } = leaderReads;",
  ]),
  readIndex(
    "R18",
    "an answer to a read of an earlier life of the follower serves one of this (etcd #20418)",
    ["  if (message.bootEpoch !== state.options.bootEpoch) return;\n", ""],
  ),
  role("R18", "a follower gives a number to two rounds", [
    "  followerReads.waiting = [];",
    "  followerReads.waiting = [];\n  followerReads.lastRound = 0;",
  ]),
  role("R18", "a round of an earlier leadership is confirmed in a later one", [
    "  leaderReads.rounds = [];\n  leaderReads.waiting = [];",
    "  leaderReads.waiting = [];",
  ]),
  readIndexTested(
    "R18",
    "plain reads are never answered when they wait together with one that no lease may grant",
    ["[...waiting, ...waitingForMajority]", "waitingForMajority"],
  ),
  lease("R19", "a lease runs from when the answer came (raft-rs #234)", [
    "  const from = Math.min(quorumSentMicros, state.nowMicros);",
    "  const from = Math.max(quorumSentMicros, state.nowMicros);",
  ]),
  lease("R19", "a lease that has ended is used", [
    "state.nowMicros < end ? end : null",
    "state.nowMicros < Infinity ? end : null",
  ]),
  lease("R19", "a lease ends after the others are free to elect another", [
    "(100 - lease.marginPercent)",
    "(100 + lease.marginPercent)",
  ]),
  leadershipTransfer("R19", "a leader goes on reading by its lease while it hands over (etcd raft #166)", [
    "  state.leaseEnded = true;\n",
    "",
  ]),
  lease("R19", "a paused process answers from a lease that has ended meanwhile", [
    "  return nowMicros < Math.min(end, grant.leaseEndMicros);",
    "  return nowMicros >= 0;",
  ]),
  lease("R19", "a server that promised to keep its leader votes for another", [
    "return state.nowMicros !== null && state.nowMicros < state.promisedUntilMicros;",
    "return state.nowMicros !== null && state.nowMicros < 0 * state.promisedUntilMicros;",
  ]),
  lease("R19", "a lease is used before a majority has it in its log", [
    "  if (log.configurationIndex > state.commitIndex || !hasCommittedInTerm(state)) return null;\n",
    "",
  ]),
  leaseTested("R19", "what was promised for a shorter timeout makes a lease of the longer one", [
    "  if (quorumSentMicros <= state.leaseSinceMicros) return null;\n",
    "  if (quorumSentMicros <= 0) return null;\n",
  ]),
  leaseTested(
    "R19",
    "a member that has other figures in its log is taken to promise by those of the leader",
    ["Math.max(log.configurationIndex, log.lastTermFrom) ?", "Math.max(0 * log.configurationIndex, 0) ?"],
  ),
  leaseTested(
    "R19",
    "a lease that was switched off, or has other voters now, still answers what it granted",
    [
      "  if (end === null || grant.term !== state.currentTerm) return false;\n  return nowMicros < Math.min(end, grant.leaseEndMicros);",
      '  if (end !== null) return nowMicros < Math.min(end, grant.leaseEndMicros);\n  return state.role === "leader" && !state.leaseEnded && grant.term === state.currentTerm && nowMicros < grant.leaseEndMicros;',
    ],
  ),
  election(
    "R19",
    "a promise is forgotten when something else has brought the server into the candidate's term",
    [
      "const mayVote = isVoteFree && (!isBoundByLease || state.votedFor === message.from);",
      "const mayVote = isVoteFree && (!isBoundByLease || state.currentTerm > 0);",
    ],
  ),
];
