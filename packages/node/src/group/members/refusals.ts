import type { MembershipRefusal, ServerId, TransferRefusal } from "raft-ts";
import type { RequestRefusal } from "../../base/refusals.js";
import type { MembersView } from "./view.js";

const failed = (message: string): RequestRefusal => ({ code: "TRANSFER_FAILED", message });

/** The errors that a client gets for the Raft core's refusals. Other refusals lead to a retry or a redirect. */
export const REFUSALS: Partial<Record<MembershipRefusal | TransferRefusal, RequestRefusal>> = {
  notCaughtUp: { code: "MEMBER_LAGS", message: "the learner is too far behind (R22)" },
  noDataVoter: { code: "QUORUM_AT_RISK", message: "the last voter with data cannot be removed" },
  expired: failed("leadership was not handed over: it did not take over within an election timeout"),
  inProgress: failed("leadership was not handed over: another transfer is in progress"),
  noTarget: failed("leadership was not handed over: no other voter with data is available"),
};

/** Returns the server of the named member, or why it cannot take over the leadership. */
export function targetOf(name: string, view: MembersView): ServerId | RequestRefusal {
  const { configuration, directory, own } = view;
  const entry = directory.members.find((member) => member.name === name);
  if (entry === undefined) {
    const names = directory.members.map((member) => member.name).join(", ");
    return { code: "MEMBER_NOT_FOUND", message: `there is no member "${name}": there are ${names}` };
  }
  if (entry.id === own) return own;
  if (entry.id === null || !configuration.voters.includes(entry.id) || entry.witness)
    return failed(`${name} cannot lead: it ${entry.witness ? "is a witness" : "has no vote"}`);
  // A transfer that cannot succeed would block all writes for an election timeout (R20).
  return view.isAlive(entry.id) ? entry.id : failed(`${name} cannot lead: it does not answer`);
}
