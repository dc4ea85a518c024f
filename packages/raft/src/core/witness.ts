import { askToCampaign, startTransfer } from "./leadership-transfer.js";
import type { Progress } from "./progress.js";
import { members } from "./quorum.js";
import { becomeFollower } from "./role.js";
import { isWitness, lacksData } from "./state.js";
import type { RaftState } from "./state.js";
import { logIndex } from "./types.js";
import type { LogIndex, ServerId } from "./types.js";

/**
 * Hands leadership over if this leader has no usable data. That is the case for a witness, which stores only the log
 * (R24), and for a server with a damaged store (R26). Such a server leads only until a voter with data has caught up.
 *
 * A voter has *declined* if it once failed to take over, perhaps because its store is damaged too. Its `declinedTick`
 * is the time of that failure, and is 0 for the other voters. The successor is, in order of preference:
 * 1. a caught-up voter that is not a witness and has never declined;
 * 2. another server without data, if all lagging voters need entries that this log has compacted;
 * 3. the caught-up voter that declined longest ago.
 */
export function handOverFromWitness(state: RaftState): void {
  if (state.transfer !== null || !lacksData(state)) return;
  let fallback: ServerId | null = null;
  let fallbackDeclinedTick = Infinity;
  // Whether some lagging voter can catch up from this log, and whether some voter needs compacted entries.
  let canCatchUp = false;
  let needsCompacted = false;
  for (const [voter, voterProgress] of heardVoters(state)) {
    if (voter === state.options.id || isWitness(state, voter)) continue;
    const isCaughtUp = voterProgress.matchIndex === state.log.lastIndex;
    if (!isCaughtUp) {
      if (voterProgress.nextIndex > state.log.base.index) canCatchUp = true;
      else needsCompacted = true;
    } else if (voterProgress.declinedTick === 0) {
      startTransfer(state, voter, { commanded: false });
      return;
    } else if (voterProgress.declinedTick < fallbackDeclinedTick) {
      fallback = voter;
      fallbackDeclinedTick = voterProgress.declinedTick;
    }
  }
  if (needsCompacted && !canCatchUp) leaveToOtherWitness(state);
  if (fallback !== null && state.role === "leader") startTransfer(state, fallback, { commanded: false });
}

/**
 * Passes leadership to another server without data. This is called when the members with data need entries that are no
 * longer in this leader's log. Another witness, or a member with a damaged store, may still have those entries. Each
 * such server leads for at least an election timeout, so that elections stay infrequent if no server has the entries.
 */
function leaveToOtherWitness(state: RaftState): void {
  const { log, options, progress, ticks } = state;
  // The leader never updates its own `heardTick`, which therefore still holds the tick of its election.
  const wonTick = progress.get(options.id)?.heardTick ?? ticks;
  if (ticks - wonTick < options.electionTimeoutTicks) return;
  const candidates = heardVoters(state)
    .filter(([id, { declinedTick }]) => isWitness(state, id) || declinedTick > 0)
    .filter(([id, { matchIndex }]) => id !== options.id && matchIndex === log.lastIndex)
    .map(([id]) => id)
    .sort();
  // The servers take turns in the order of their ids, so that each of them gets to lead.
  const next = candidates.find((id) => id > options.id) ?? candidates[0];
  if (next === undefined) return;
  askToCampaign(state, next);
  becomeFollower(state, state.currentTerm, null);
}

/** Returns the recently active voters. Voters that are leaving a joint configuration come last. */
function heardVoters({ log, options, progress, ticks }: RaftState): (readonly [ServerId, Progress])[] {
  const heard: (readonly [ServerId, Progress])[] = [];
  for (const voter of [...log.configuration.voters, ...log.configuration.outgoing]) {
    const voterProgress = progress.get(voter);
    if (voterProgress !== undefined && ticks - voterProgress.heardTick < options.electionTimeoutTicks)
      heard.push([voter, voterProgress]);
  }
  return heard;
}

/**
 * Returns the index up to which all members with data have the log on disk. Witnesses may compact up to it (R24).
 *
 * A member that is being removed still counts, because the removal may be rolled back. The leader has stopped tracking
 * that member's progress, so the result does not advance until the removal is committed.
 */
export function leastDataDurable(state: RaftState): LogIndex {
  let least: number = state.commitIndex;
  for (const configuration of state.log.configurationsFrom(state.commitIndex)) {
    for (const id of members(configuration)) {
      if (configuration.witnesses.includes(id)) continue;
      least = Math.min(least, state.progress.get(id)?.matchIndex ?? state.dataDurableIndex);
    }
  }
  return logIndex(least);
}

/** Returns the index up to which a witness may compact its log. For other servers, returns the base index. */
export function witnessCompactable(state: RaftState): LogIndex {
  const { log, options } = state;
  if (!isWitness(state, options.id)) return log.base.index;
  const durableIndex = state.role === "leader" ? leastDataDurable(state) : state.dataDurableIndex;
  return logIndex(Math.max(log.base.index, Math.min(durableIndex, state.appliedIndex)));
}
