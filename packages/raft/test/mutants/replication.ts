import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const commit = mutantsIn("core/commit.ts");
const quorum = mutantsIn("core/quorum.ts");
const heartbeat = mutantsIn("core/heartbeat.ts");
const appendRequest = mutantsIn("core/append-request.ts");
const progress = mutantsIn("core/progress.ts");
const replication = mutantsIn("core/replication.ts");
const propose = mutantsIn("core/propose.ts");
const role = mutantsIn("core/role.ts");
const proposeTested = mutantsIn("core/propose.ts", "core/replication");
const outbox = mutantsIn("core/outbox.ts");
const outboxTested = mutantsIn("core/outbox.ts", "core/outbox");
const raft = mutantsIn("core/raft.ts");
const receive = mutantsIn("core/receive.ts", "core/election");

/** Mutants of the rules for replication and commitment (R9 to R17). */
export const REPLICATION_MUTANTS: readonly Mutant[] = [
  commit("R9", "entries of earlier terms are committed by counting (figure 8)", [
    "  if (log.termAt(index) !== state.currentTerm) return false;\n",
    "",
  ]),
  quorum("R9", "half of the voters are enough", [
    "return Math.floor(voters / 2) + 1;",
    "return Math.ceil(voters / 2);",
  ]),
  heartbeat("R10", "a follower is told to commit what it may have other entries for", [
    "commitIndex: logIndex(Math.min(peerProgress.matchIndex, state.commitIndex)),",
    "commitIndex: logIndex(Math.max(0 * peerProgress.matchIndex, state.commitIndex)),",
  ]),
  appendRequest(
    "R10",
    "a follower commits entries behind those that the append vouches for (figure 3.1, step 5)",
    [
      "advanceCommit(state, logIndex(Math.min(message.commitIndex, end)));",
      "advanceCommit(state, logIndex(Math.min(message.commitIndex, log.lastIndex)));",
    ],
  ),
  appendRequest("R10", "an old append cuts off what came after it", [
    "      if (log.termAt(logIndex(index)) !== run.term) return logIndex(index);",
    "      if (log.termAt(logIndex(index)) !== null) return logIndex(index);",
  ]),
  appendRequest("R10", "an append below the commit index is not answered with that", [
    "      acknowledge(state, message, state.commitIndex);",
    "      acknowledge(state, message, end);",
  ]),
  progress("R11", "an old acknowledgement takes a newer one back", [
    "    if (index <= this.matchIndex) return false;\n",
    "",
  ]),
  progress("R11", "a refusal that is older than the acknowledgement moves the probe back", [
    "    if (prevLogIndex !== this.nextIndex - 1) return false;\n    const next = Math.max(Math.min(prevLogIndex, retryFrom + 1), this.matchIndex + 1);",
    "    const next = Math.min(prevLogIndex, retryFrom + 1);",
  ]),
  progress("R11", "an acknowledgement is taken for everything that was sent", [
    "    this.matchIndex = index;\n    if",
    "    this.matchIndex = logIndex(Math.max(index, this.nextIndex - 1));\n    if",
  ]),
  replication(
    "R12",
    "nothing follows a heartbeat's answer when the window is full: lost messages stall the follower for ever",
    [
      '  if (progress.state === "replicate" && progress.matchIndex < state.log.lastIndex) {',
      '  if (progress.state === "replicate" && progress.matchIndex < state.log.lastIndex && !progress.inflights.full) {',
    ],
  ),
  replication("R12", "a probe that was lost is never sent again", [
    "  if (progress.probeSent && mayRetransmit(state, progress)) progress.probeSent = false;\n",
    "",
  ]),
  appendRequest("R13", "a refusal names the entry before, so that every entry is probed", [
    "const hintIndex = log.lastAtOrBelow(request.prevLogIndex, request.prevLogTerm);",
    "const hintIndex = logIndex(Math.max(log.base.index, Math.min(request.prevLogIndex - 1, log.lastIndex)));",
  ]),
  propose("R14", "a proposal larger than the cap is refused for ever", [
    "return state.uncommittedBytes === 0 || state.uncommittedBytes + bytes",
    "return state.uncommittedBytes + bytes",
  ]),
  commit("R14", "what is committed still counts as uncommitted", [
    "  state.uncommittedBytes -= log.bytesIn(countedFrom, logIndex(index + 1));",
    "  state.uncommittedBytes -= 0 * log.bytesIn(countedFrom, logIndex(index + 1));",
  ]),
  role("R14", "what an earlier leadership left uncommitted counts for the next", [
    "    state.uncommittedBytes = 0;\n",
    "",
  ]),
  proposeTested(
    "R14",
    "a small proposal behind one that the cap refuses is counted, and the large one is appended in its place",
    ["proposal.bytes)) break;", "proposal.bytes)) continue;"],
  ),
  outbox(
    "R15",
    "a completed write is matched to an index: the ack of a suffix that was overwritten counts for its replacement",
    ["for (const write of this.#pendingWrites) if (write.lastIndex > last) write.lastIndex = last;", ""],
  ),
  outboxTested("R15", "an older write that is under way counts for the entries that replaced its own", [
    "of this.#pendingWrites) if (write.lastIndex > last)",
    "of this.#pendingWrites.slice(-1)) if (write.lastIndex > last)",
  ]),
  outbox("R15", "what was overwritten still counts as durable", [
    "    if (this.#durableIndex > last) this.#durableIndex = last;\n",
    "",
  ]),
  outbox("R15", "an answer overtakes the writes that are under way", [
    "      if (this.#pendingWrites.length === 0) {\n        this.#sendNow",
    "      if (this.#pendingWrites.length >= 0) {\n        this.#sendNow",
  ]),
  raft(
    "R16",
    "a write's completion is taken for one of the term as it is now, not as it was when the write began (hashicorp/raft #695)",
    ["      state.durableTerm = hardState.currentTerm;", "      state.durableTerm = state.currentTerm;"],
  ),
  receive("R16", "an answer to an earlier term's question is taken for one to this term's", [
    "  if (message.term < state.currentTerm) {\n    answerOutdated",
    '  if (message.term < state.currentTerm && message.kind !== "voteResponse" && message.kind !== "appendResponse") {\n    answerOutdated',
  ]),
  replication(
    "R17",
    "where the log cannot give what a follower needs, the rest is sent as if nothing were missing (openraft #1795)",
    [
      "  if (from <= log.base.index) {\n    sendSnapshot(state, peer, progress);\n    return false;\n  }",
      "  if (from < log.base.index) {\n    progress.nextIndex = logIndex(log.base.index + 1);\n    return true;\n  }",
    ],
  ),
  replication("R13", "a leader does not skip its own entries of terms that the hint rules out", [
    "const retryFrom = state.log.lastAtOrBelow(message.hintIndex, message.hintTerm);",
    "const retryFrom = logIndex(Math.min(message.hintIndex, state.log.lastIndex) + 0 * message.hintTerm);",
  ]),
];
