// The requests and replies that list members, change them, and transfer leadership. Each `want…` function validates one
// field of a request and returns it, or throws a `RequestFault`.
import type { LeaderHint } from "../errors.js";
import { leaderFromWire, leaderToWire } from "./leader.js";
import { ProtocolError } from "../errors.js";
import { isMemberName } from "../member-name.js";
import { count, describe, list, text, tuple } from "../wire/values.js";
import { Op } from "../op.js";
import type { WireReply, WireRequest } from "../op.js";
import { RequestFault, wantCount } from "../request/request-fault.js";

/**
 * A member's part in the cluster.
 * - `voter`: votes and counts toward the majority.
 * - `learner`: receives the log but does not vote.
 * - `unstarted`: has been added but has never connected, so it is not in the Raft group yet.
 */
export type MemberRole = "voter" | "learner" | "unstarted";
/** A role travels as its position here. */
const MEMBER_ROLES: readonly MemberRole[] = ["voter", "learner", "unstarted"];

/** A member of the cluster, as seen by one node. */
export interface MemberInfo {
  /** The member's name, which is unique in the cluster. */
  readonly name: string;
  /** The server id, or null if the member is unstarted. */
  readonly serverId: string | null;
  /** The address at which the other members reach this member. */
  readonly peer: string;
  /** The address at which clients reach this member, or null if it is not known yet. */
  readonly client: string | null;
  /** Whether the member votes. */
  readonly role: MemberRole;
  // Upholds R24.
  /** Whether the member is a witness, which stores the log but no data. */
  readonly witness: boolean;
  // Upholds R22.
  /** Whether this learner or unstarted member becomes a voter automatically once it has nearly caught up. */
  readonly willVote: boolean;
  /** Whether the member is the leader. */
  readonly leader: boolean;
  /** Whether the leader heard from the member within an election timeout. Only the leader reports this. */
  readonly alive: boolean | null;
  /** The number of log entries that the member is missing. Only the leader reports this. */
  readonly lag: number | null;
}

/**
 * A membership change. All kinds are idempotent. `force` permits a change that leaves no live majority.
 * - `add`: adds a learner, which becomes a voter once it has nearly caught up, unless `learnerOnly` is set.
 * - `promote`: makes a learner a voter. It is rejected while the learner lags (R22).
 * - `update`: changes the member's peer address.
 * - `remove`: removes a member. `serverId` keeps a delayed request from removing a later member of the same name.
 * - `replace`: removes the server `serverId`, and keeps its name, address and kind for an empty node.
 */
export type MembersChange =
  | {
      readonly kind: "add";
      readonly name: string;
      readonly peer: string;
      readonly witness: boolean;
      readonly learnerOnly: boolean;
    }
  | { readonly kind: "promote"; readonly name: string; readonly force: boolean }
  | { readonly kind: "update"; readonly name: string; readonly peer: string }
  | {
      readonly kind: "remove";
      readonly name: string;
      readonly serverId: string | null;
      readonly force: boolean;
    }
  | { readonly kind: "replace"; readonly name: string; readonly serverId: string | null };

/** A change travels as `[id, op, deadlineMs, kind, name, serverId, peer, flags]`. `kind` is a 1-based position here. */
const CHANGES = [
  "add",
  "promote",
  "update",
  "remove",
  "replace",
] as const satisfies readonly MembersChange["kind"][];

// The bits of `flags`, and the ones that each kind of change may set.
const WITNESS = 1;
const LEARNER_ONLY = 2;
const FORCE = 4;
const ALLOWED_FLAGS = {
  add: WITNESS + LEARNER_ONLY,
  promote: FORCE,
  update: 0,
  remove: FORCE,
  replace: 0,
} as const;

const ADDRESS = /^(?:\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):([0-9]{1,5})$/;
const NAME_ALLOWED =
  "1 to 64 letters, digits, dots, dashes or underscores, beginning with a letter or a digit";

export function memberListRequest(id: number, deadlineMs: number, linearizable: boolean): WireRequest {
  return [id, Op.memberList, deadlineMs, linearizable ? 0 : 1];
}

export function memberChangeRequest(id: number, deadlineMs: number, change: MembersChange): WireRequest {
  const peer = change.kind === "add" || change.kind === "update" ? change.peer : null;
  const serverId = "serverId" in change ? change.serverId : null;
  const kind = CHANGES.indexOf(change.kind) + 1;
  return [id, Op.memberChange, deadlineMs, kind, change.name, serverId, peer, flagsOf(change)];
}

function flagsOf(change: MembersChange): number {
  if (change.kind === "add") return (change.witness ? WITNESS : 0) + (change.learnerOnly ? LEARNER_ONLY : 0);
  return "force" in change && change.force ? FORCE : 0;
}

/** @param to the name of the new leader, or null to let the current leader choose. */
export function leaderTransferRequest(id: number, deadlineMs: number, to: string | null): WireRequest {
  return [id, Op.leaderTransfer, deadlineMs, to];
}

/** Decodes `[id, op, deadlineMs, kind, name, serverId, peer, flags]` from `kind` on. @throws {RequestFault} */
export function membersChangeOf(fields: readonly unknown[]): MembersChange {
  const kind = CHANGES[wantCount(fields[3], "the kind of change", CHANGES.length) - 1];
  if (kind === undefined) throw new RequestFault(`the kind of change is 0: 1 to ${CHANGES.length} are known`);
  const name = wantName(fields[4]);
  const hasServerId = fields[5] !== null && (kind === "remove" || kind === "replace");
  const serverId = hasServerId ? wantServerId(fields[5]) : wantNil(fields[5], "the server's id");
  if (kind !== "add" && kind !== "update") wantNil(fields[6], "the peer address");
  const flags = wantCount(fields[7], "the flags", ALLOWED_FLAGS[kind]);
  if ((flags & ~ALLOWED_FLAGS[kind]) !== 0)
    throw new RequestFault(`the flags are ${flags}, which ${kind} has not`);
  const force = (flags & FORCE) !== 0;
  switch (kind) {
    case "add": {
      const witness = (flags & WITNESS) !== 0;
      const learnerOnly = (flags & LEARNER_ONLY) !== 0;
      return { kind, name, peer: wantAddress(fields[6]), witness, learnerOnly };
    }
    case "promote":
      return { kind, name, force };
    case "update":
      return { kind, name, peer: wantAddress(fields[6]) };
    case "remove":
      return { kind, name, serverId, force };
    case "replace":
      return { kind, name, serverId };
  }
}

/** @throws {RequestFault} */
export function transferTargetOf(fields: readonly unknown[]): string | null {
  return fields[3] === null ? null : wantName(fields[3]);
}

export function memberListReply(requestId: number, members: readonly MemberInfo[]): WireReply {
  return [requestId, Op.memberList, members.map(memberToWire)];
}

export function memberChangeReply(requestId: number, members: readonly MemberInfo[]): WireReply {
  return [requestId, Op.memberChange, members.map(memberToWire)];
}

export function leaderTransferReply(requestId: number, leader: LeaderHint): WireReply {
  return [requestId, Op.leaderTransfer, leaderToWire(leader)];
}

/** @throws {ProtocolError} if the value is malformed. */
export function membersFromWire(value: unknown): readonly MemberInfo[] {
  return list(value, "the members").map(memberFromWire);
}

/** @throws {ProtocolError} if the value is nil or malformed. */
export function newLeaderFromWire(value: unknown): LeaderHint {
  const leader = leaderFromWire(value);
  if (leader === null) throw new ProtocolError("the reply to a transfer names the new leader, this is nil");
  return leader;
}

export interface MemberAddress {
  readonly name: string;
  readonly client: string;
}

export function addressesToWire(addresses: readonly MemberAddress[]): readonly unknown[] {
  return addresses.map(({ name, client }) => [name, client]);
}

/** @throws {ProtocolError} if the value is malformed. */
export function addressesFromWire(value: unknown): readonly MemberAddress[] {
  return list(value, "the members' addresses").map((item) => {
    const [name, client] = tuple(item, 2, "a member's address");
    return { name: text(name, "a member's name"), client: text(client, "a member's client address") };
  });
}

function memberToWire(member: MemberInfo): readonly unknown[] {
  const { alive, client, lag, leader, name, peer, role, serverId, willVote, witness } = member;
  return [name, serverId, peer, client, MEMBER_ROLES.indexOf(role), witness, willVote, leader, alive, lag];
}

function memberFromWire(item: unknown): MemberInfo {
  const [name, serverId, peer, client, role, witness, willVote, leader, alive, lag] = tuple(
    item,
    10,
    "a member",
  );
  const roleName = MEMBER_ROLES[count(role, "a member's role")];
  if (roleName === undefined)
    throw new ProtocolError(`a member's role is ${describe(role)}: 0 to 2 are known`);
  return {
    name: text(name, "a member's name"),
    serverId: serverId === null ? null : text(serverId, "a member's server id"),
    peer: text(peer, "a member's peer address"),
    client: client === null ? null : text(client, "a member's client address"),
    role: roleName,
    witness: witness === true,
    willVote: willVote === true,
    leader: leader === true,
    alive: typeof alive === "boolean" ? alive : null,
    lag: lag === null ? null : count(lag, "a member's lag"),
  };
}

function wantServerId(value: unknown): string {
  if (typeof value === "string" && /^[0-9a-f]{16}$/.test(value)) return value;
  throw new RequestFault(`the server's id is ${describe(value)}: 16 hex digits or nil are expected`);
}

function wantNil(value: unknown, name: string): null {
  if (value === null) return null;
  throw new RequestFault(`${name} is ${describe(value)}: this kind of change has none`);
}

function wantName(value: unknown): string {
  if (typeof value === "string" && isMemberName(value)) return value;
  throw new RequestFault(`the member's name is ${describe(value)}: ${NAME_ALLOWED} are allowed`);
}

function wantAddress(value: unknown): string {
  const port = typeof value === "string" ? Number(ADDRESS.exec(value)?.[1] ?? 0) : 0;
  // `URL.canParse` rejects invalid addresses that the ADDRESS pattern lets through, such as `10.0.0.256:7501`.
  const isAddress = typeof value === "string" && value.length <= 300 && URL.canParse(`ws://${value}`);
  if (isAddress && port >= 1 && port <= 65_535) return value;
  throw new RequestFault(`the peer address is ${describe(value)}: host:port or [ipv6]:port is expected`);
}
