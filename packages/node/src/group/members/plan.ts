import { simulator } from "@raftkv/base";
import { MEMBERS_MAX } from "@raftkv/protocol";
import type { MembersChange } from "@raftkv/protocol";
import { majority } from "raft-ts";
import type { MemberChange, MemberDirectory, MemberEntry, MembershipChange, ServerId } from "raft-ts";
import type { RequestRefusal } from "../../base/refusals.js";
import { roleOf } from "./view.js";
import type { MembersView } from "./view.js";

/** The most ids of removed servers to remember. A removed server whose id was forgotten is rejected as unknown. */
const REMOVED_MAX = 256;

/** Binds an added member's name to the id of the server that answered at its address (R25). */
export interface Binding {
  readonly kind: "bind";
  readonly name: string;
  readonly id: ServerId;
  /** The peer address at which the server answered. */
  readonly peer: string;
  readonly client: string;
}

/**
 * The action that a membership request needs.
 * - `done`: the request is already satisfied.
 * - `handOver`: the request removes this leader, so leadership must be transferred first.
 */
export type Plan =
  | { readonly kind: "change"; readonly change: MembershipChange }
  | { readonly kind: "done" }
  | { readonly kind: "handOver" }
  | { readonly kind: "refused"; readonly refusal: RequestRefusal };

const DONE: Plan = { kind: "done" };

/**
 * Checks a membership request against the current members, and returns what to do. It changes nothing itself.
 *
 * The `directory` lists the members by name. A new member passes three steps: `add` lists it with a null id, `bind`
 * gives it its server's id and makes it a learner, and `promote` makes it a voter. `willVote` marks a member that the
 * leader is to promote by itself.
 */
export function planOf(change: MembersChange | Binding, view: MembersView): Plan {
  const entry = view.directory.members.find(({ name }) => name === change.name) ?? null;
  switch (change.kind) {
    case "add":
      return add(change, entry, view);
    case "bind":
      return bind(change, entry, view);
    case "promote":
      return entry === null ? notFound(change.name, view) : promote(entry, change.force, view);
    case "update":
      return entry === null ? notFound(change.name, view) : update(entry, change.peer, view);
    case "remove":
      return remove(change, entry, view);
    case "replace":
      return entry === null ? notFound(change.name, view) : replace(entry, change.serverId, view);
  }
}

type Add = Extract<MembersChange, { readonly kind: "add" }>;

function add({ learnerOnly, name, peer, witness }: Add, entry: MemberEntry | null, view: MembersView): Plan {
  if (entry !== null) {
    const isVoter = roleOf(view.configuration, entry.id) === "voter";
    if (entry.peer === peer && entry.witness === witness && (isVoter || entry.willVote === !learnerOnly))
      return DONE;
    const learnerNote = isVoter || entry.willVote ? "" : ", a learner until it is promoted";
    const roleNote = `${entry.witness ? ", a witness" : ""}${learnerNote}`;
    return refused("MEMBER_EXISTS", `${name} is a member already, at ${entry.peer}${roleNote}`);
  }
  const addressOwner = ownerOfAddress(peer, view);
  if (addressOwner !== null) return refused("MEMBER_EXISTS", `${peer} is the address of ${addressOwner}`);
  const { members } = view.directory;
  if (members.length >= MEMBERS_MAX) {
    const message = `a cluster has at most ${MEMBERS_MAX} members, and this one has ${members.length}: remove one first`;
    return { kind: "refused", refusal: { code: "TOO_LARGE", message, limit: MEMBERS_MAX } };
  }
  const newEntry = { name, id: null, peer, client: null, witness, willVote: !learnerOnly };
  return changeTo([], { ...view.directory, members: [...members, newEntry] });
}

function bind({ client, id, peer }: Binding, entry: MemberEntry | null, view: MembersView): Plan {
  // A removed server cannot return, even under a name that is free again (R25).
  if (entry === null || entry.id !== null || view.directory.removed.includes(id)) return DONE;
  // Ignore an answer from an address that the member no longer has.
  if (entry.peer !== peer) return DONE;
  if (!view.understands(id))
    return refused(
      "UNAVAILABLE",
      `${entry.name} does not support the log format, or the format is about to change`,
    );
  simulator?.mark("a new member becomes a learner");
  const change: MemberChange = { kind: "addLearner", id, witness: entry.witness };
  return changeTo([change], withEntry(view.directory, { ...entry, id, client }));
}

function promote(entry: MemberEntry, force: boolean, view: MembersView): Plan {
  const { id, name } = entry;
  const { configuration, lagMax } = view;
  if (id === null)
    return refused("MEMBER_LAGS", `${name} was not started yet, or has not answered at ${entry.peer}`);
  if (roleOf(configuration, id) === "voter") return DONE;
  if (!view.isAlive(id)) return refused("MEMBER_LAGS", `${name} does not answer`);
  const lag = view.lagOf(id);
  if (view.progressOf(id)?.state !== "replicate")
    return refused("MEMBER_LAGS", `${name} is still catching up to the leader's log`);
  if (lag > lagMax)
    return refused("MEMBER_LAGS", `${name} is ${lag} entries behind, and the limit is ${lagMax}`);
  const risk = riskOf([...configuration.voters, id], witnesses(view), force, view);
  if (risk !== null) return refused("QUORUM_AT_RISK", risk);
  return changeTo([{ kind: "promote", id }], withEntry(view.directory, { ...entry, willVote: false }));
}

function update(entry: MemberEntry, peer: string, view: MembersView): Plan {
  if (entry.peer === peer) return DONE;
  // Normally a member may not take an address that is listed for another member. The exception is a member that already
  // runs at that address. Otherwise, two members that swapped addresses would block each other's update.
  const runsThere = entry.id !== null && view.runsAt(entry.id) === peer;
  const addressOwner = runsThere ? null : ownerOfAddress(peer, view);
  if (addressOwner !== null) return refused("MEMBER_EXISTS", `${peer} is the address of ${addressOwner}`);
  return changeTo([], withEntry(view.directory, { ...entry, peer }));
}

type Remove = Extract<MembersChange, { readonly kind: "remove" }>;

function remove({ force, name, serverId }: Remove, entry: MemberEntry | null, view: MembersView): Plan {
  const { configuration, directory, own } = view;
  if (entry === null || (serverId !== null && entry.id !== serverId)) {
    return serverId !== null && directory.removed.some((id) => id === serverId) ? DONE : notFound(name, view);
  }
  const { id } = entry;
  const members = directory.members.filter((member) => member !== entry);
  if (id === null) return changeTo([], { ...directory, members });
  if (roleOf(configuration, id) === "voter") {
    const voters = configuration.voters.filter((voter) => voter !== id);
    const risk = riskOf(voters, witnesses(view), force, view);
    if (risk !== null) return refused("QUORUM_AT_RISK", risk);
    simulator?.mark("a leader hands over in order to be removed", id === own);
    if (id === own) return { kind: "handOver" };
  }
  return changeTo([{ kind: "remove", id }], {
    members,
    removed: [...directory.removed, id].slice(-REMOVED_MAX),
  });
}

/**
 * Removes a member's server, and leaves the member as if it had just been added. Both happen in one configuration entry,
 * so every later leader binds the new server and promotes it, as it would for any added member (R30).
 */
function replace(entry: MemberEntry, serverId: string | null, view: MembersView): Plan {
  const { configuration, directory } = view;
  const { id, name } = entry;
  if (serverId === null || directory.removed.some((removed) => removed === serverId)) return DONE;
  if (id !== serverId) return notFound(name, view);
  const isVoter = roleOf(configuration, id) === "voter";
  if (view.isAlive(id) && view.reaches(id)) {
    // A repeated request must not remove the new server while it is catching up.
    if (!isVoter && entry.willVote) return DONE;
    return refused("MEMBER_EXISTS", `${name} is running, as server ${id}: stop it before you replace it`);
  }
  const refusal = obstacleToReplacing(entry, view);
  if (refusal !== null) return { kind: "refused", refusal };
  simulator?.mark("a leader removes a voter that is to be replaced", isVoter);
  const vacantEntry = { ...entry, id: null, client: null, willVote: isVoter || entry.willVote };
  simulator?.mark("a new server is replaced before it has its vote", !isVoter);
  const removed = [...directory.removed, id].slice(-REMOVED_MAX);
  return changeTo([{ kind: "remove", id }], { ...withEntry(directory, vacantEntry), removed });
}

/** Returns why the cluster cannot spare this member's vote for the time of a replacement, or null if it can. */
export function obstacleToReplacing({ id, name }: MemberEntry, view: MembersView): RequestRefusal | null {
  const { configuration, directory } = view;
  if (roleOf(configuration, id) !== "voter") return null;
  const futureVoter = directory.members.find(
    (member) => member.willVote && roleOf(configuration, member.id) !== "voter",
  );
  if (futureVoter !== undefined) {
    const message = `${futureVoter.name} must get its vote before ${name} is replaced: start ${futureVoter.name} if it is down, or remove it`;
    return { code: "MEMBER_LAGS", message };
  }
  // Only the witnesses are checked. A leader has a live majority, and removing a silent voter cannot take it away.
  const voters = configuration.voters.filter((voter) => voter !== id);
  const risk = riskOf(voters, witnesses(view), true, view);
  if (risk === null) return null;
  const message = `without ${name}, ${risk}. Add a member with data under a new name, and remove ${name} once that member votes`;
  return { code: "QUORUM_AT_RISK", message };
}

/** Returns the change by which a leader removes itself. The leader stays until the change is committed (§4.2.2). */
export function removalOf(id: ServerId, { directory }: MembersView): MembershipChange {
  const members = directory.members.filter((member) => member.id !== id);
  const removed = [...directory.removed, id].slice(-REMOVED_MAX);
  return { members: [{ kind: "remove", id }], joint: "auto", directory: { members, removed } };
}

/**
 * Returns why this set of voters is unsafe, or null. The set is unsafe if at least half of it are witnesses (R24).
 * Unless `force` is set, it is also unsafe if less than a majority is alive.
 */
function riskOf(
  voters: readonly ServerId[],
  witnessIds: readonly ServerId[],
  force: boolean,
  view: MembersView,
): string | null {
  const witnessCount = voters.filter((id) => witnessIds.includes(id)).length;
  if (witnessCount * 2 >= voters.length) {
    return voters.length === 0
      ? "the last voter cannot be removed"
      : `${witnessCount} of ${voters.length} voters would be witnesses: witnesses must be fewer than half`;
  }
  const aliveCount = voters.filter((id) => view.isAlive(id)).length;
  const quorum = majority(voters.length);
  if (force || aliveCount >= quorum) return null;
  return `only ${aliveCount} of the resulting ${voters.length} voters are alive, and ${quorum} are needed; --force overrides this check`;
}

function witnesses({ configuration }: MembersView): readonly ServerId[] {
  return configuration.witnesses;
}

function ownerOfAddress(peer: string, { directory }: MembersView): string | null {
  return directory.members.find((member) => member.peer === peer)?.name ?? null;
}

function withEntry(directory: MemberDirectory, entry: MemberEntry): MemberDirectory {
  const members = directory.members.map((member) => (member.name === entry.name ? entry : member));
  return { ...directory, members };
}

function changeTo(members: readonly MemberChange[], directory: MemberDirectory): Plan {
  return { kind: "change", change: { members, joint: "auto", directory } };
}

function notFound(name: string, { directory }: MembersView): Plan {
  const names = directory.members.map((member) => member.name).join(", ");
  return refused("MEMBER_NOT_FOUND", `there is no member "${name}": there are ${names}`);
}

function refused(code: RequestRefusal["code"], message: string): Plan {
  return { kind: "refused", refusal: { code, message } };
}
