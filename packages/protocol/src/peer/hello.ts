// The handshake between two nodes. The dialing node sends a hello, and the other answers with a welcome or a refusal:
//
//     hello    [MAGIC, versionMin, versionMax, to, lane, identity…]
//     welcome  [MAGIC, true, version, identity…]
//     refusal  [MAGIC, false, code, message]
import { ProtocolError } from "../errors.js";
import { afterMagic } from "../hello.js";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { boolean, count, describe, list, text, tuple } from "../wire/values.js";
import { floorsFromWire, floorsToWire } from "./floor.js";
import type { LogFloor } from "./floor.js";

/** Path of the WebSocket upgrade on a node's peer address. */
export const PEER_PATH = "/v1/peer";

/** An upgrade header with the dialing node's name, for logs and proxies. Only the hello is authoritative. */
export const PEER_NAME_HEADER = "x-raftkv-member";

export const PEER_VERSION_MIN = 2;
export const PEER_VERSION_MAX = 2;

/** This is ample for a hello that lists the maximum number of members. */
export const PEER_HELLO_BYTES_MAX = 64 * 1024;

const MAGIC = "raftkv-peer";

/** Each lane is a separate connection, so that heartbeats and votes never queue behind entries or snapshots (C5). */
export const LANES = ["control", "bulk", "snapshot"] as const;
export type Lane = (typeof LANES)[number];

/** A member opens the `forward` lane only when it has requests to forward. The leader answers on the same lane. */
const ALL_LANES = [...LANES, "forward"] as const;
export type AnyLane = (typeof ALL_LANES)[number];

/** A member as recorded on the sender's disk. */
export interface PeerMember {
  readonly name: string;
  /** Null until the member has connected for the first time (R25). */
  readonly serverId: string | null;
  readonly peer: string;
  /** The client address that the member last advertised. */
  readonly client: string | null;
  /** A witness votes and stores the log, but has no store (R24). */
  readonly witness: boolean;
}

/** A node's description of itself in the peer handshake. */
export interface PeerIdentity {
  /** Null until the cluster has formed. */
  readonly clusterId: string | null;
  readonly name: string;
  readonly serverId: string;
  readonly advertisePeer: string;
  readonly advertiseClient: string;
  /** The members as recorded on this node's disk, including the node itself. */
  readonly members: readonly PeerMember[];
  /** The log index of the committed configuration that lists `members`, or 0 for the founding members. */
  readonly membersIndex: number;
  /** Identifies the snapshot from which the cluster was restored, or null if it started empty (R23). */
  readonly restored: string | null;
  /** The newest log command format that the node understands. */
  readonly logFormat: number;
  /** The synced log positions that this node knows of, for itself and other members (R27). Older versions omit them. */
  readonly floors?: readonly LogFloor[];
  /** Present only if the node runs with --auto. */
  readonly auto?: FormingRounds;
  /** The number of voters. Present only if the node is one of them, and has opened its data without finding damage. */
  readonly voters?: number;
  /**
   * The longest pause between an idle leader's heartbeats that the node accepts. If absent, the usual interval applies.
   */
  readonly quietMs?: number;
  /** The last entry of the log, once that is open. Versions before 0.7.0 omit it (R37). */
  readonly logEnd?: { readonly term: number; readonly index: number };
  /** The clusters whose place the node's own has taken by `raftkv recover` (R38). */
  readonly replaces?: readonly string[];
  /** Present only in a hello to a last known address that no lookup confirms (C25). */
  readonly dialsFromMemory?: true;
  /** @internal A node draws this at each start. Commands and versions before 0.10.0 omit it (R41). */
  readonly runId?: string;
  /** Present if the cluster that the node founds, or has founded, begins with authentication on (A12). */
  readonly initialAuth?: true;
}

/** Nodes with --auto start forming again, in a new round, if one of them loses its disk before they have formed. */
interface FormingRounds {
  /** The round in which the node has learned its members' ids. */
  readonly round: number;
  /** The round to which the node wants to move. It equals `round` unless the node has given up on that round. */
  readonly nextRound: number;
}

/** The first message of the dialing node. */
export interface PeerHello extends PeerIdentity {
  readonly versionMin: number;
  readonly versionMax: number;
  /** The name of the node that the sender intends to reach. */
  readonly to: string;
  readonly lane: AnyLane;
}

export type PeerRefusalCode =
  | "WRONG_CLUSTER"
  | "REMOVED"
  | "RECOVERED"
  | "WRONG_KIND"
  | "UNKNOWN_MEMBER"
  | "IDENTITY_CHANGED"
  | "REPLACING"
  | "NOT_REPLACED"
  | "OLDER_COPY"
  | "WRONG_NODE"
  | "UNSUPPORTED_VERSION";

export interface PeerAcceptance extends PeerIdentity {
  readonly accepted: true;
  readonly version: number;
}

export type PeerWelcome =
  | PeerAcceptance
  | { readonly accepted: false; readonly code: string; readonly message: string };

export function encodePeerHello(hello: PeerHello): PackedFrame {
  return pack([MAGIC, hello.versionMin, hello.versionMax, hello.to, hello.lane, ...identityToWire(hello)]);
}

/** @throws {ProtocolError} if the message is malformed (C6). */
export function decodePeerHello(bytes: Buffer): PeerHello {
  const fields = afterMagic(bytes, 12, MAGIC);
  const lane = ALL_LANES.find((known) => known === fields[4]);
  if (lane === undefined)
    throw new ProtocolError(`the lane is ${describe(fields[4])}: ${ALL_LANES.join(" or ")} is expected`);
  return {
    versionMin: count(fields[1], "the lowest version"),
    versionMax: count(fields[2], "the highest version"),
    to: text(fields[3], "the addressee"),
    lane,
    ...identityFromWire(fields.slice(5)),
  };
}

export function encodePeerWelcome(identity: PeerIdentity, version: number): PackedFrame {
  return pack([MAGIC, true, version, ...identityToWire(identity)]);
}

export function encodePeerRefusal(code: PeerRefusalCode, message: string): PackedFrame {
  return pack([MAGIC, false, code, message]);
}

/** @throws {ProtocolError} if the message is malformed (C6). */
export function decodePeerWelcome(bytes: Buffer): PeerWelcome {
  const fields = afterMagic(bytes, 4, MAGIC);
  if (fields[1] === false) {
    return { accepted: false, code: text(fields[2], "the code"), message: text(fields[3], "the message") };
  }
  if (fields[1] !== true)
    throw new ProtocolError(`accepted is ${describe(fields[1])}: a boolean is expected`);
  return { accepted: true, version: count(fields[2], "the version"), ...identityFromWire(fields.slice(3)) };
}

function identityToWire(identity: PeerIdentity): readonly unknown[] {
  const { clusterId, name, serverId, advertisePeer, advertiseClient, members, replaces, runId } = identity;
  const { membersIndex, restored, logFormat, floors, auto, voters, quietMs, dialsFromMemory } = identity;
  const wireMembers = members.map((member) => [
    member.name,
    member.serverId,
    member.peer,
    member.client,
    member.witness,
  ]);
  const wireFloors = floors && floorsToWire(floors);
  const rounds = auto && [auto.round, auto.nextRound];
  const end = identity.logEnd && [identity.logEnd.term, identity.logEnd.index];
  // The optional fields are identified by position, so an absent one is sent as a placeholder if a later one follows.
  const optional = [
    wireFloors,
    rounds,
    voters,
    quietMs,
    dialsFromMemory,
    end,
    replaces,
    runId,
    identity.initialAuth,
  ];
  const sent = optional.slice(0, optional.findLastIndex((field) => field !== undefined) + 1);
  const tailFields = [
    membersIndex,
    restored,
    logFormat,
    ...sent.map((field, at) => field ?? (at === 0 ? [] : null)),
  ];
  return [clusterId, name, serverId, advertisePeer, advertiseClient, wireMembers, ...tailFields];
}

function identityFromWire(fields: readonly unknown[]): PeerIdentity {
  const [
    members,
    membersIndex,
    restored,
    logFormat,
    floors,
    auto = null,
    voters = null,
    quietMs = null,
    dialsFromMemory,
    logEnd = null,
    replaces = null,
    runId = null,
    initialAuth,
  ] = fields.slice(5);
  return {
    clusterId: fields[0] === null ? null : text(fields[0], "the cluster id"),
    name: text(fields[1], "the name"),
    serverId: text(fields[2], "the server id"),
    advertisePeer: text(fields[3], "the peer address"),
    advertiseClient: text(fields[4], "the client address"),
    members: list(members, "the members").map(memberFromWire),
    membersIndex: count(membersIndex, "the members' index"),
    restored: restored === null ? null : text(restored, "the restored snapshot"),
    logFormat: count(logFormat, "the log's format"),
    ...(floors === undefined ? {} : { floors: floorsFromWire(floors) }),
    ...(auto === null ? {} : { auto: roundsFromWire(auto) }),
    ...(voters === null ? {} : { voters: count(voters, "the number of voters") }),
    ...(quietMs === null ? {} : { quietMs: count(quietMs, "the quiet pause") }),
    ...(dialsFromMemory === true ? { dialsFromMemory } : {}),
    ...(logEnd === null ? {} : { logEnd: logEndFromWire(logEnd) }),
    ...(replaces === null ? {} : { replaces: list(replaces, "the clusters").map((id) => text(id, "an id")) }),
    ...(runId === null ? {} : { runId: text(runId, "the run id") }),
    ...(initialAuth === true ? { initialAuth } : {}),
  };
}

function logEndFromWire(value: unknown): Required<PeerIdentity>["logEnd"] {
  const [term, index] = tuple(value, 2, "the log's end");
  return { term: count(term, "the last term"), index: count(index, "the last index") };
}

function roundsFromWire(value: unknown): FormingRounds {
  const [round, nextRound] = tuple(value, 2, "the rounds of forming");
  return { round: count(round, "the round"), nextRound: count(nextRound, "the next round") };
}

function memberFromWire(value: unknown): PeerMember {
  const [name, serverId, peer, client, witness] = tuple(value, 5, "a member");
  return {
    name: text(name, "a member's name"),
    serverId: serverId === null ? null : text(serverId, "a member's server id"),
    peer: text(peer, "a member's peer address"),
    client: client === null ? null : text(client, "a member's client address"),
    witness: boolean(witness, "whether a member is a witness"),
  };
}
