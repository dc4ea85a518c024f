import { leaseSettings } from "./lease.js";
import { PRIORITY_MAX } from "./options.js";
import { isVoter } from "./quorum.js";
import { lacksData } from "./state.js";
import type { RaftState } from "./state.js";

/**
 * After the leader is lost, schedules another campaign well before the election timeout. The last campaign may have
 * failed because voters still counted the old leader as alive, had longer logs, or split the vote. Retrying is
 * harmless, since a pre-vote cannot disturb a working leader (R4).
 *
 * Quick campaigns are off when leases are on, because a lease relies on every follower waiting for its full timeout
 * (R19). A witness does not use them either, since it has no data and would only pass leadership on (R24).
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
  // The flag marks the timeout as shortened, so that the normal timeout is restored once a leader is heard from.
  state.leaderConnectionLost = true;
  state.electionTimeoutTicks = at;
}
