import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const election = mutantsIn("core/election.ts");
const appendRequest = mutantsIn("core/append-request.ts");
const reply = mutantsIn("core/reply.ts");
const role = mutantsIn("core/role.ts");
const receive = mutantsIn("core/receive.ts");
const fastFailover = mutantsIn("core/fast-failover.ts");
const returning = mutantsIn("core/fast-failover.ts", "core/returning");
const heartbeat = mutantsIn("core/heartbeat.ts");
const lease = mutantsIn("core/lease.ts");

/** Mutants of the rules for votes and terms (R1 to R8). */
export const ELECTION_MUTANTS: readonly Mutant[] = [
  election("R1", "a granted vote leaves before it is on disk", [
    "  state.outbox.sendAfterSync(response);",
    "  state.outbox.send(response);",
  ]),
  election("R1", "a vote is asked for before the candidate's own term and vote are on disk", [
    '    outbox.sendAfterSync({\n      kind: "voteRequest",',
    '    outbox.send({\n      kind: "voteRequest",',
  ]),
  appendRequest("R1", "entries are acknowledged before they are on disk", [
    "  state.outbox.sendAfterSync({",
    "  state.outbox.send({",
  ]),
  reply("R1", "an answer names a term that is not on disk", [
    "if (state.durableTerm === state.currentTerm) state",
    "if (state.durableTerm <= state.currentTerm) state",
  ]),
  election("R1", "a leader counts its own copy before its fsync (etcd #14370)", [
    "acknowledged(state.outbox.durableIndex)",
    "acknowledged(state.log.lastIndex)",
  ]),
  election("R1", "a candidate counts its own vote before it is on disk", [
    "  enterTerm(state, term(state.currentTerm + 1), state.options.id);\n",
    "  enterTerm(state, term(state.currentTerm + 1), state.options.id);\n  recordVote(state, state.options.id, true);\n",
  ]),
  election("R1", "a vote is given and never written down", [
    "    state.outbox.saveHardState(state.currentTerm, message.from);\n",
    "",
  ]),
  role("R1", "a term that was learned of is not written down", [
    "  state.outbox.saveHardState(term, votedFor);",
    "  if (votedFor !== null) state.outbox.saveHardState(term, votedFor);",
  ]),
  receive("R2", "being asked for a pre-vote raises the term", [
    '    case "preVoteRequest":\n      return true;\n    case "preVoteResponse"',
    '    case "preVoteRequest":\n      break;\n    case "preVoteResponse"',
  ]),
  election("R2", "being asked for a pre-vote restarts the election timer", [
    "export function handlePreVoteRequest(state: RaftState, message: PreVoteRequest): void {\n",
    "export function handlePreVoteRequest(state: RaftState, message: PreVoteRequest): void {\n  restartElectionTimer(state);\n",
  ]),
  election(
    "R2",
    "a granted pre-vote carries the voter's term instead of the asked one (hashicorp/raft #609)",
    ["    term: granted ? message.term : state.currentTerm,", "    term: state.currentTerm,"],
  ),
  receive("R2", "a pre-candidate does not adopt the later term that a refusal carries", [
    "if (message.granted) return true;",
    "if (message.term > 0) return true;",
  ]),
  receive("R3", "a pre-vote request of an earlier term is not answered (etcd #8501)", [
    'replyOnceTermIsDurable(state, { ...reply, kind: "preVoteResponse", granted: false });',
    "",
  ]),
  receive(
    "R3",
    "an append of an earlier term is not answered: a server stuck at a later one never rejoins (etcd #8243)",
    ["      refuseOutdated(state, message.from, message.prevLogIndex);\n", ""],
  ),
  receive("R3", "a heartbeat of an earlier term is not answered (openraft #1796)", [
    '      replyOnceTermIsDurable(state, { ...reply, kind: "heartbeatResponse", readRound: 0, sentMicros: 0 });\n',
    "",
  ]),
  receive("R4", "a vote request of a later term disturbs a server that hears its leader", [
    "if (!message.transfer && hearsAnotherLeader(state, message.from)) return false;",
    "",
  ]),
  election("R4", "a pre-vote is granted while a leader is heard", [
    "    !hearsAnotherLeader(state, message.from) &&\n    isUpToDate",
    "    isUpToDate",
  ]),
  receive("R4", "voters refuse a candidate whom their own leader asked to campaign", [
    "if (!message.transfer && hears",
    "if (hears",
  ]),
  election("R4", "a leader that restarted is refused because it was heard itself (hashicorp/raft #605)", [
    "    state.leader !== candidate &&\n    !state.leaderConnectionLost",
    "    !state.leaderConnectionLost",
  ]),
  mutantsIn("core/receive.ts", "core/returning")(
    "R2",
    "a server waits for its timeout although a shorter log has asked it",
    [" campaignInsteadOf(state, message.from);", " void campaignInsteadOf;"],
  ),
  returning("R2", "a shorter log makes a follower leave its working leader", [
    "leader === null && !awaitsWinner",
    "(leader !== null || !awaitsWinner)",
  ]),
  returning("R2", "a shorter log makes a voter give up an election that is under way", [
    "leader === null && !awaitsWinner",
    "leader === null && (awaitsWinner || true)",
  ]),
  returning("R2", "the servers that a shorter log asks all campaign at once", [
    "campaignInTurn(state, successors(state, asker));",
    "campaignInTurn(state, [options.id, asker]);",
  ]),
  returning("R4", "a restarted server asks only once", [
    "  state.quickCampaigns = QUICK_CAMPAIGNS;",
    "  void QUICK_CAMPAIGNS;",
  ]),
  returning("R4", "a server campaigns early without fast failover", [
    "fastFailoverTicks === 0 || !isVoter",
    "!isVoter",
  ]),
  returning("R8", "restarted servers with leases all campaign when their promises end", [
    "state.leader !== null || leaseSettings(state) !== null",
    "state.leader !== null",
  ]),
  fastFailover("R4", "a dropped connection makes a follower campaign although leases are in use", [
    "  if (leaseSettings(state) !== null || isPromised(state)) return;\n",
    "",
  ]),
  election("R5", "the longer log wins, whatever its last term", [
    "return lastLogTerm > log.lastTerm || (lastLogTerm === log.lastTerm && lastLogIndex >= log.lastIndex);",
    "return lastLogIndex >= log.lastIndex && lastLogTerm > 0;",
  ]),
  election("R5", "a shorter log of the same term wins", [
    "return lastLogTerm > log.lastTerm || (lastLogTerm === log.lastTerm && lastLogIndex >= log.lastIndex);",
    "return lastLogTerm >= log.lastTerm && lastLogIndex >= 0;",
  ]),
  election("R5", "a vote is given to whoever asks", [
    "const isVoteFree = state.votedFor === message.from || (state.votedFor === null && state.leader === null);",
    "const isVoteFree = state.leader === null;",
  ]),
  receive("R5", "a vote request of a later term is taken for a vote that was given (openraft #1220)", [
    "  becomeFollower(state, message.term, null);\n",
    '  becomeFollower(state, message.term, null);\n  if (message.kind === "voteRequest") state.votedFor = message.from;\n',
  ]),
  election("R5", "a server that does not know yet that it is a voter refuses to vote (etcd #10998)", [
    "  const granted = mayVote && ",
    "  const granted = mayVote && isVoter(state.log.configuration, state.options.id) && ",
  ]),
  receive("R6", "an append that is refused does not restart the election timer", [
    "  heardLeader(state, message.from);\n}",
    '  if (message.kind !== "appendRequest" || state.log.termAt(message.prevLogIndex) === message.prevLogTerm) heardLeader(state, message.from);\n}',
  ]),
  heartbeat("R7", "a leader that hears nobody leads on (openraft #2080)", [
    "if (state.ticks - heardTick >= options.electionTimeoutTicks) becomeFollower(state, state.currentTerm, null);",
    "if (state.ticks < heardTick) becomeFollower(state, options.electionTimeoutTicks > 0 ? state.currentTerm : state.currentTerm, null);",
  ]),
  heartbeat("R7", "one follower that answers is enough to lead on", [
    "  const heardTick = quorumReached(state.log.configuration, (voter) =>\n    voter === options.id ? state.ticks : (progress.get(voter)?.heardTick ?? 0),\n  );",
    "  const heardTick = quorumReached(state.log.configuration, () => Math.max(...[...progress.entries()].map(([id, { heardTick: at }]) => (id === options.id ? 0 : at))));",
  ]),
  heartbeat("R7", "a leader without a majority keeps its followers from campaigning (Cloudflare, 2020)", [
    "if (state.ticks - heardTick >= options.electionTimeoutTicks) becomeFollower(state, state.currentTerm, null);",
    "if (state.ticks - heardTick >= options.electionTimeoutTicks) {\n    broadcastHeartbeats(state);\n    state.leaderHeardTicks = 0;\n    for (const known of progress.values()) known.heardTick = state.ticks - 1;\n  }",
  ]),
  lease("R8", "a restarted server votes at once although it may have promised to keep a leader", [
    "  if (lease !== null) state.promisedUntilMicros = nowMicros + lease.electionTimeoutMicros;",
    "  if (lease !== null && nowMicros < 0) state.promisedUntilMicros = nowMicros + lease.electionTimeoutMicros;",
  ]),
  role("R6", "a timeout that was cut short for a dropped connection stays short under the next leader", [
    "    state.leaderConnectionLost = false;\n    drawElectionTimeout(state);\n",
    "    state.leaderConnectionLost = false;\n",
  ]),
];
