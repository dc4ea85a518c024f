import { leaseSettings } from "./lease.js";
import { PRIORITY_MAX } from "./options.js";
import { isVoter } from "./quorum.js";
import { lacksData } from "./state.js";
import type { RaftState } from "./state.js";

/**
 * The leader is lost, and nobody has its place yet. Who asked may have come to somebody who still counted that leader as
 * heard, or who has entries that the candidate lacks; or two asked at one time, and each voted for itself. So the next
 * campaign follows soon, and not after an election timeout. Its pre-vote disturbs nobody who hears a leader (R4).
 *
 * Never with leases, which rest on every follower waiting its timeout out (R19); nor at a witness, which would only hand
 * over again (R24).
 */
export function campaignSoon(state: RaftState): void {
  const { configuration } = state.log;
  const { fastFailoverTicks, id, priority } = state.options;
  if (state.quickCampaigns === 0 || fastFailoverTicks === 0 || leaseSettings(state) !== null) return;
  if (!isVoter(configuration, id) || lacksData(state)) return;
  const round = new Set([...configuration.voters, ...configuration.outgoing]).size * fastFailoverTicks;
  const soon = fastFailoverTicks + (PRIORITY_MAX - priority) * round + state.random.below(round);
  const at = state.electionElapsedTicks + soon;
  if (at >= state.electionTimeoutTicks) return;
  // Until a leader is heard: then the timeout is drawn again.
  state.leaderConnectionLost = true;
  state.electionTimeoutTicks = at;
}
