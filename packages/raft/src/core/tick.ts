import { campaign } from "./election.js";
import { broadcastHeartbeats, checkQuorum } from "./heartbeat.js";
import { tickTransfer } from "./leadership-transfer.js";
import { repeatReadRequest } from "./read-index.js";
import { tickRound } from "./read-round.js";
import type { RaftState } from "./state.js";

export function tick(state: RaftState): void {
  state.ticks += 1;
  state.leaderHeardTicks += 1;
  if (state.role === "leader") {
    tickLeader(state);
    return;
  }
  repeatReadRequest(state);
  // A candidate sends no vote requests until its term is synced (R1). The election timer is paused until then, so that
  // a slow disk cannot use up the timeout.
  if (state.role === "candidate" && state.durableTerm !== state.currentTerm) return;
  state.electionElapsedTicks += 1;
  if (state.electionElapsedTicks >= state.electionTimeoutTicks) campaign(state);
}

function tickLeader(state: RaftState): void {
  checkQuorum(state);
  // A leader that has just stepped down sends no more heartbeats (R7).
  if (state.role !== "leader") return;
  tickTransfer(state);
  tickRound(state);
  state.heartbeatElapsedTicks += 1;
  if (state.heartbeatElapsedTicks >= state.options.heartbeatTicks) broadcastHeartbeats(state);
}
