import type { MemberInfo, MemberRole } from "@raftkv/protocol";
import type {
  Configuration,
  MemberDirectory,
  MemberEntry,
  ProgressStatus,
  RaftStatus,
  ServerId,
} from "raft-ts";

/** A server that answered at a member's address. */
export interface Answered {
  readonly id: ServerId;
  /** The address that was dialled. */
  readonly peer: string;
  readonly client: string;
}

/** The members' addresses and versions, as learned from handshakes. */
export interface KnownMembers {
  /** Returns the founding members. They are used until a configuration has its own member list (`directory`). */
  entries(): readonly MemberEntry[];
  /** Returns the client address that a member last advertised. */
  member(id: string): { readonly client: string | null } | null;
  /** Returns the server that last answered at the named member's address, or null. */
  answered(name: string): Answered | null;
  /** Returns the id of the empty server with --auto that is answering at the member's recorded address, or null. */
  successorOf(name: string): string | null;
  /** Whether the server ran with --auto at its last handshake. */
  runsWithAuto(id: string): boolean;
  /** Returns the address that a server advertises, or null if there is no sign that it has moved. */
  runsAt(id: string): string | null;
  /** Returns the newest log format that a server announced in its last handshake, even if it is not a member yet. */
  logFormatOf(id: string): number | null;
}

/** The members at one moment, as one server sees them. */
export interface MembersView {
  /** The id of the server whose view this is. */
  readonly own: ServerId;
  readonly leads: boolean;
  readonly configuration: Configuration;
  readonly directory: MemberDirectory;
  /** The most entries that a learner may be behind and still be promoted (R22). */
  readonly lagMax: number;
  readonly lastIndex: number;
  readonly progressOf: (id: ServerId) => ProgressStatus | null;
  /** Whether the server has responded within the last election timeout. */
  isAlive(id: ServerId): boolean;
  /** Whether the server is this one, or this one has a connection to it. */
  reaches(id: ServerId): boolean;
  /** Whether the server is known to support the current log format. */
  understands(id: ServerId): boolean;
  lagOf(id: ServerId): number;
  runsAt(id: ServerId): string | null;
}

export function viewOf(
  status: RaftStatus,
  knownMembers: KnownMembers,
  { lagMax, reaches, understands }: Pick<MembersView, "lagMax" | "reaches" | "understands">,
): MembersView {
  const { configuration, id: own, lastIndex, progress, role } = status;
  const progressById = new Map(progress.map((member) => [member.id, member]));
  return {
    own,
    leads: role === "leader",
    configuration,
    directory: directoryOf(configuration, knownMembers),
    lagMax,
    reaches,
    understands,
    lastIndex,
    progressOf: (id) => progressById.get(id) ?? null,
    isAlive: (id) => id === own || progressById.get(id)?.recentlyActive === true,
    lagOf: (id) => (id === own ? 0 : lastIndex - (progressById.get(id)?.matchIndex ?? 0)),
    runsAt: (id) => knownMembers.runsAt(id),
  };
}

/** Returns the configuration's directory, with the latest client address that each member has advertised. */
function directoryOf({ directory }: Configuration, knownMembers: KnownMembers): MemberDirectory {
  const { members, removed } = directory ?? { members: knownMembers.entries(), removed: [] };
  return {
    members: members.map((entry) => ({
      ...entry,
      client: (entry.id === null ? null : knownMembers.member(entry.id)?.client) ?? entry.client,
    })),
    removed,
  };
}

export function membersOf(view: MembersView, leader: string | null): readonly MemberInfo[] {
  return view.directory.members.map(({ client, id, name, peer, willVote, witness }) => ({
    name,
    serverId: id,
    peer,
    client,
    role: roleOf(view.configuration, id),
    witness,
    willVote: willVote && roleOf(view.configuration, id) !== "voter",
    leader: id !== null && id === leader,
    alive: view.leads && id !== null ? view.isAlive(id) : null,
    lag: view.leads && id !== null ? view.lagOf(id) : null,
  }));
}

export function roleOf({ learners, outgoing, voters }: Configuration, id: ServerId | null): MemberRole {
  if (id === null) return "unstarted";
  if (voters.includes(id) || outgoing.includes(id)) return "voter";
  return learners.includes(id) ? "learner" : "unstarted";
}
