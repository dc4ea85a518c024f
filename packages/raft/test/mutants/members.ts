import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const propose = mutantsIn("core/propose.ts");
const leadershipTransfer = mutantsIn("core/leadership-transfer.ts");
const role = mutantsIn("core/role.ts");
const logShape = mutantsIn("core/log-shape.ts");
const membership = mutantsIn("core/membership.ts");
const quorum = mutantsIn("core/quorum.ts");
const membershipChange = mutantsIn("core/membership-change.ts");
const snapshot = mutantsIn("core/snapshot.ts");
const replication = mutantsIn("core/replication.ts");
const witness = mutantsIn("core/witness.ts");
const witnessTested = mutantsIn("core/witness.ts", "core/witness");

/** Mutants of the rules for transfers, membership, snapshots and witnesses (R20 to R25). */
export const MEMBER_MUTANTS: readonly Mutant[] = [
  propose("R20", "entries are added while the target catches up", [
    '  if (state.transfer !== null) {\n    reject(state, proposals, "transferring");\n    return;\n  }\n',
    "",
  ]),
  leadershipTransfer("R20", "a transfer to a dead target refuses proposals for ever", [
    "  transfer.elapsedTicks += 1;\n",
    "  transfer.elapsedTicks += 0;\n",
  ]),
  role("R20", "a transfer of an earlier leadership is taken up in the next (hashicorp/raft #696)", [
    "    state.transfer = null;\n",
    "",
  ]),
  leadershipTransfer("R20", "a TimeoutNow that was meant for another log starts an election", [
    "const stale = message.lastLogIndex !== state.log.lastIndex || state.leader !== message.from;",
    "const stale = state.leader !== message.from;",
  ]),
  logShape("R21", "a configuration that was overwritten stays in force", [
    "    while ((this.#configurations.at(-1)?.index ?? 0) >= from) this.#configurations.pop();\n",
    "",
  ]),
  membership("R21", "a change starts before the one before is committed (etcd #7280)", [
    'return isJoint(log.configuration) || log.configurationIndex > state.commitIndex ? "changeInFlight" : null;',
    'return isJoint(log.configuration) ? "changeInFlight" : null;',
  ]),
  membership("R21", "a new leader changes members before it knows what is committed (§4.1)", [
    '  if (!hasCommittedInTerm(state)) return "termNotCommitted";\n',
    "",
  ]),
  membership("R21", "a joint configuration is left before a majority of both halves has it", [
    "if (log.configurationIndex > state.commitIndex || !hasCommittedInTerm(state)) return;\n  appendConfiguration",
    "if (!hasCommittedInTerm(state)) return;\n  appendConfiguration",
  ]),
  membership("R21", "nobody leaves a joint configuration that should leave on its own (etcd #12136)", [
    "  appendConfiguration(state, withoutOutgoing(configuration));\n}",
    '  if (hasCommittedInTerm(state) && state.role !== "leader") appendConfiguration(state, withoutOutgoing(configuration));\n}',
  ]),
  quorum("R21", "while joint, a majority of one half is enough to commit", [
    "  return Math.min(incoming, halfReached(configuration.outgoing, reachedBy));",
    "  return Math.max(incoming, halfReached(configuration.outgoing, reachedBy));",
  ]),
  quorum("R21", "while joint, a majority of one half is enough to be elected", [
    'return incoming === "won" && outgoing === "won" ? "won" : "pending";',
    'return incoming === "won" || outgoing === "won" ? "won" : "pending";',
  ]),
  membershipChange("R21", "several voters come and go in one step", [
    "changedVoters(voters, current.voters) > 1;",
    "changedVoters(voters, current.voters) > 9;",
  ]),
  membership("R21", "a leader that is no member any more leads on", [
    "if (isVoter(log.configuration, options.id) || log.configurationIndex > state.commitIndex) return;",
    "if (isVoter(log.configuration, options.id) || log.configurationIndex >= state.commitIndex - 1e9) return;",
  ]),
  membership("R22", "a learner that has nothing yet gets a vote", [
    "log.lastIndex - learner.matchIndex > options.promotionLagEntriesMax",
    "log.lastIndex - learner.matchIndex > options.promotionLagEntriesMax + 1e9",
  ]),
  membership(
    "R22",
    "a learner that has acknowledged nothing, or waits for a snapshot, gets a vote while the log is short",
    [
      'if (learner === undefined || learner.state !== "replicate") return',
      "if (learner === undefined) return",
    ],
  ),
  membershipChange("R22", "a witness becomes a data member when anything is changed", [
    "    witnesses: [...new Set([...current.witnesses, ...witnesses])].filter((id) => isMember(next, id)),",
    "    witnesses: [...witnesses].filter((id) => isMember(next, id) && next.learners.includes(id)),",
  ]),
  snapshot("R23", "a snapshot that the log agrees with drops the entries behind it", [
    "return base.index <= state.commitIndex || state.log.termAt(base.index) === base.term;",
    "return base.index <= state.commitIndex;",
  ]),
  snapshot("R23", "a log that conflicts with a snapshot stays", [
    "return base.index <= state.commitIndex || state.log.termAt(base.index) === base.term;",
    "return base.index <= state.commitIndex || state.log.lastIndex >= base.index;",
  ]),
  snapshot("R23", "chunks that another leader sends, or this one in an earlier term, are taken in", [
    "    incoming.from === from &&\n    incoming.term === sentTerm &&\n    sentTerm === state.currentTerm\n",
    "    from !== state.options.id &&\n    sentTerm <= state.currentTerm\n",
  ]),
  replication("R23", "a follower's ack that reaches the snapshot does not end the snapshot's state", [
    ': progress.state === "snapshot" && progress.matchIndex >= progress.snapshotIndex;',
    ': progress.state === "snapshot" && progress.matchIndex > state.log.lastIndex;',
  ]),
  logShape(
    "R23",
    "a snapshot carries the configuration of the end of the log instead of its own (hashicorp/raft #697)",
    ["      if (entry.index > index) break;\n", ""],
  ),
  propose("R24", "a witness that leads accepts proposals", [
    '  if (isWitness(state, state.options.id)) {\n    reject(state, proposals, "witness");\n    return;\n  }\n',
    "",
  ]),
  witness("R24", "a witness does not hand leadership over", [
    "  if (state.transfer !== null || !lacksData(state)) return;\n",
    "  if (state.transfer !== null || state.ticks >= 0) return;\n",
  ]),
  witness("R24", "a witness compacts what a data member does not have yet", [
    "  return logIndex(Math.max(log.base.index, Math.min(durableIndex, state.appliedIndex)));",
    "  return logIndex(Math.max(log.base.index, durableIndex * 0 + state.appliedIndex));",
  ]),
  witness("R24", "a witness compacts what a data member lacks whose removal is not committed", [
    "for (const configuration of state.log.configurationsFrom(state.commitIndex)) {",
    "for (const configuration of [state.log.configuration]) {",
  ]),
  membership("R24", "a learner gets a vote that lacks what witnesses compacted before it was a member", [
    "log.configuration.witnesses.length > 0 && learner.matchIndex < log.configurationIndex",
    "log.configuration.witnesses.length > 0 && learner.matchIndex < log.base.index",
  ]),
  witnessTested(
    "R24",
    "a witness that has the base alone, and nothing that the data members lack, keeps one from leading that has it",
    [
      "  if (needsCompacted && !canCatchUp) leaveToOtherWitness(state);\n",
      "  if (needsCompacted && !canCatchUp && state.ticks < 0) leaveToOtherWitness(state);\n",
    ],
  ),
  replication("R24", "the base that a witness lost on the way is never sent again", [
    '  if (progress.state === "snapshot" && isWitness(state, peer)) sendSnapshot(state, peer, progress);\n',
    "  if (isWitness(state, peer) && state.ticks < 0) sendSnapshot(state, peer, progress);\n",
  ]),
];
