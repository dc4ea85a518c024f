// Decides from a peer's handshake (its *hello*) whether it counts as the member that it claims to be (R27, R41). The
// functions are pure, and `PeerAdmission` acts on their verdicts.
//
// A *clone* is started from a copy of a member's disk, and so has that member's server id. Each *incarnation*, or process
// of a node, therefore also draws a run id. A member's *recorded address* is the one in the cluster's configuration. Its
// *watermark* is the term and log index that the others know it to have synced, and every handshake repeats it.
//
// - A clone that calls while its member answers at the recorded address is refused, and its hello changes nothing. Once
//   the member has echoed the clone's run id, both are proven to have lived at once, and the clone is told what it is.
//   The old machine of a moved member is a clone too.
// - A member that *restarts after a power loss* looks like a clone until its old connection has ended. No echo comes,
//   so it is never told that it is one.
// - A *moved member* is admitted from any address while no other incarnation is connected, and so is a clone that first
//   calls then. It stays while it answers. Otherwise whoever answers at the recorded address takes its place.
// - A *stale disk* is below its watermark. Its node stops for good when a member's handshake shows that.
import type { PeerIdentity } from "@raftkv/protocol/peer";

/** What this node takes itself for. Only a member takes part in Raft, and serves clients. */
export type Role = "member" | "clone" | "calledClone";
export type RoleEvent = "toldClone" | "called" | "callersGone" | "welcomed";

/** The role that follows each event. An event that a role does not list changes nothing. */
const NEXT_ROLE: Readonly<Record<Role, Partial<Record<RoleEvent, Role>>>> = {
  // A member becomes a clone only when told so by another member that it has dialled at the recorded address.
  member: { toldClone: "clone" },
  // A clone dials nobody, also after a restart, so it can neither stop a member nor form a cluster with other clones.
  clone: { called: "calledClone" },
  // A clone that a member has dialled may have the recorded address by now, so it asks all members. It is welcomed
  // once all were tried, one has admitted it, and none refuses it in favour of another incarnation.
  calledClone: { welcomed: "member", callersGone: "clone" },
};

export function nextRole(role: Role, event: RoleEvent): Role {
  return NEXT_ROLE[role][event] ?? role;
}

/** Identifies a process. The cluster id is left out, because a founder's handshake may not have had one yet. */
export type Incarnation = Pick<PeerIdentity, "serverId" | "runId" | "advertisePeer">;

/** Where this node's own control lane has found the member whose server id a hello gives. */
export type Presence =
  | { readonly state: "atRecordedAddress" | "elsewhere"; readonly incarnation: Incarnation }
  | { readonly state: "outOfReach" | "notAMember" };

/** The facts about a hello, or about the welcome with which a peer has answered this node's own. */
export interface Hello {
  readonly incarnation: Incarnation;
  /** Whether it is the answer to this node's control lane at the member's recorded address. */
  readonly isFromRecordedAddress: boolean;
  /** Whether it comes from a command such as `recover`, which only asks. */
  readonly isCliProbe: boolean;
  /** Whether the member has echoed its run id, and it has not answered at the recorded address since. */
  readonly isProvenClone: boolean;
  readonly isBelowItsWatermark: boolean;
  /** Whether it says that this node is below its own watermark, or was removed. */
  readonly wouldStopThisNode: boolean;
}

export type Verdict =
  /** The incarnation counts as the member if `Formation` accepts its cluster and name. What it says may stop this node. */
  | "believe"
  /** The hello is refused, and judged again after a dial of the recorded address. No Raft message counts meanwhile. */
  | "defer"
  /** The caller gets this node's identity and watermarks, but nothing that it says counts. */
  | "answerOnly"
  /** It is refused. Its member is asked to echo its run id, or the recorded address is dialled. */
  | "refuse"
  /** The incarnation is refused, and is told that it is a clone. */
  | "refuseAsClone";

export function judge(role: Role, member: Presence, hello: Hello): Verdict {
  if (member.state === "notAMember" || hello.isFromRecordedAddress) return "believe";
  if (
    "incarnation" in member ? isOtherIncarnation(hello.incarnation, member.incarnation) : hello.isProvenClone
  )
    return judgeOther(member, hello);
  // A member defers a hello that would stop it, since the caller may be a clone that was quicker than the real one.
  return hello.wouldStopThisNode && member.state === "outOfReach" && role === "member" ? "defer" : "believe";
}

function judgeOther(member: Presence, hello: Hello): Verdict {
  if (hello.isCliProbe) return "answerOnly";
  if (member.state === "atRecordedAddress") return hello.isProvenClone ? "refuseAsClone" : "refuse";
  // This incarnation cannot be told that it is a clone. If its data is outdated, the watermark in the answer stops it.
  return hello.isBelowItsWatermark ? "answerOnly" : "refuse";
}

/** Returns whether two processes claim one server id. Commands have no run id, and differ only by address. */
export function isOtherIncarnation(one: Incarnation, other: Incarnation): boolean {
  const isSameServer = one.serverId === other.serverId;
  return isSameServer && (one.runId !== other.runId || one.advertisePeer !== other.advertisePeer);
}
