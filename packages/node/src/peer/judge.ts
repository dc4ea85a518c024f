// Decides which process counts as a member (R27, R41). The functions are pure, and `FrontDoor` carries out their verdicts.
//
// A copy of a member's disk has that member's server id, so each process, or *run*, also draws a run id. A member's
// *recorded address* is the one in the cluster's configuration. Its *watermark* is the term and log index that the
// others know it to have synced, and every handshake repeats it.
//
// - A *clone* calls while its member answers at the recorded address. It is refused, and its hello changes nothing.
//   Once the member has echoed the clone's run id, both are proven to have lived at once, and the clone is told that it
//   is a copy. The old machine of a moved member is a clone too.
// - A member that *restarts after a power loss* looks like a clone until its old connection has ended. No echo comes,
//   so it is never told that it is a copy.
// - A *moved member* is admitted from any address while no other run is connected. So is a clone that first calls then.
//   A run that answers at the recorded address takes the place of any other, even if it was a copy.
// - An *older copy* is below its watermark. It stops for good when a member's handshake shows that.
import type { PeerIdentity } from "@raftkv/protocol";

/** This is what a run takes itself for. Only a member takes part in Raft, and serves clients. */
export type Role = "member" | "copy" | "calledCopy";
export type RoleEvent = "toldCopy" | "called" | "callersGone" | "welcomed";

/** An event that a role does not list changes nothing. */
const NEXT_ROLE: Readonly<Record<Role, Partial<Record<RoleEvent, Role>>>> = {
  // It believes that it is a copy only from a member that it has dialled at that member's recorded address.
  member: { toldCopy: "copy" },
  // It dials nobody, also after a restart, so it can neither stop a member nor form a cluster with other copies.
  copy: { called: "calledCopy" },
  // A member has dialled it, so it may have the recorded address by now. It dials all members to ask. It is welcomed
  // once all were tried, one has admitted it, and none refuses it in favour of another run.
  calledCopy: { welcomed: "member", callersGone: "copy" },
};

export function nextRole(role: Role, event: RoleEvent): Role {
  return NEXT_ROLE[role][event] ?? role;
}

/** A run is compared without its cluster id, which a founder's welcome may not have had yet. */
export type Run = Pick<PeerIdentity, "serverId" | "runId" | "advertisePeer">;

/** This is where this node's own control lane has found the member whose server id a hello gives. */
export type Presence =
  | { readonly state: "atRecordedAddress" | "elsewhere"; readonly run: Run }
  | { readonly state: "outOfReach" | "notAMember" };

/** These are the facts about a hello, or about the welcome with which a peer has answered this node's own. */
export interface Hello {
  readonly run: Run;
  /** Whether it is the answer to this node's control lane at the member's recorded address. */
  readonly isFromRecordedAddress: boolean;
  /** Whether it comes from a command such as `recover`, which only asks. */
  readonly isRollCall: boolean;
  /** Whether the member has echoed this run's id, and the run has not answered at the recorded address since. */
  readonly isProvenCopy: boolean;
  readonly isBelowItsWatermark: boolean;
  /** Whether it says that this node is below its own watermark, or was removed. */
  readonly wouldStopThisNode: boolean;
}

export type Verdict =
  /** If `Formation` accepts its cluster and name, this run counts as the member, and no other run does any longer. */
  | "admit"
  /** This node believes the hello, and stops for good. */
  | "stop"
  /** The hello is refused, and judged again after a dial of the recorded address. No Raft message counts meanwhile. */
  | "defer"
  /** The caller gets this node's identity and watermarks, but nothing that it says counts. */
  | "answerOnly"
  /** The run is refused, and the member is asked to echo the run's id. */
  | "refuseAndProve"
  /** The run is refused, and is told that it is a copy. */
  | "refuseAsCopy"
  /** The run is refused, and the recorded address is dialled in case the run answers there. */
  | "refuseAndDial";

export function judge(role: Role, member: Presence, hello: Hello): Verdict {
  const believe = hello.wouldStopThisNode ? "stop" : "admit";
  if (member.state === "notAMember" || hello.isFromRecordedAddress) return believe;
  if ("run" in member ? isOtherRun(hello.run, member.run) : hello.isProvenCopy)
    return judgeOtherRun(member, hello);
  // The caller may be a clone that has merely been quicker than its member. A copy loses nothing by believing it.
  return hello.wouldStopThisNode && member.state === "outOfReach" && role === "member" ? "defer" : believe;
}

function judgeOtherRun(member: Presence, hello: Hello): Verdict {
  if (hello.isRollCall) return "answerOnly";
  const canProve = member.state === "atRecordedAddress" && member.run.runId && hello.run.runId;
  if (canProve) return hello.isProvenCopy ? "refuseAsCopy" : "refuseAndProve";
  // This run cannot be told that it is a copy. If its data is outdated, the watermark in the answer stops it.
  return hello.isBelowItsWatermark ? "answerOnly" : "refuseAndDial";
}

/** Versions before 0.10.0 send no run id, so only their advertised addresses can differ. */
export function isOtherRun(one: Run, other: Run): boolean {
  const isSameServer = one.serverId === other.serverId;
  return isSameServer && (one.runId !== other.runId || one.advertisePeer !== other.advertisePeer);
}
