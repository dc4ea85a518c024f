import { errorCodeOfWire, wireOfErrorCode } from "./error-codes.js";
import { ProtocolError, RaftKvError } from "./errors.js";
import type { LeaderHint } from "./errors.js";
import { leaderFromWire, leaderToWire } from "./cluster/leader.js";
import { checkLimits } from "./limits.js";
import type { Limits } from "./limits.js";
import { addressesFromWire, addressesToWire } from "./cluster/members.js";
import type { MemberAddress } from "./cluster/members.js";
import { pack } from "./wire/frame-writer.js";
import type { PackedFrame } from "./wire/frame-writer.js";
import { unpackArray } from "./wire/frame-reader.js";
import { count, describe, text } from "./wire/values.js";

/** Path of the WebSocket upgrade on a node's client address. */
export const CLIENT_PATH = "/v1/client";
/** A client sends this upgrade header to have its connection relayed to the leader. */
export const RELAY_HEADER = "x-raftkv-relay";
/** An embedded node's own client sends this upgrade header, so that its member's certificate counts as root (A13). */
export const AS_MEMBER_HEADER = "x-raftkv-as-member";

/** The supported protocol versions, inclusive. */
export const PROTOCOL_VERSION_MIN = 7;
export const PROTOCOL_VERSION_MAX = 7;

/** WebSocket close codes that a node uses (RFC 6455, §7.4.1). */
export const CLOSE_GOING_AWAY = 1001;
export const CLOSE_PROTOCOL_ERROR = 1002;
export const CLOSE_REFUSED = 1008;
export const CLOSE_TRY_LATER = 1013;

/** A hello comes from an unauthenticated client, so its size is tightly limited (C7). */
export const HELLO_BYTES_MAX = 4096;

const MAGIC = "raftkv";

const LIMITS_IN_ORDER = [
  "frameBytes",
  "frameRequests",
  "keyBytes",
  "valueBytes",
  "operationsInTxn",
  "watchesPerConnection",
  "rangeEntries",
] as const satisfies readonly (keyof Limits)[];

/** The client's first message. */
export interface Hello {
  readonly versionMin: number;
  readonly versionMax: number;
  /** The cluster that the client expects, or null to accept any. */
  readonly clusterId: string | null;
  /** The client's name in the node's logs. */
  readonly clientName: string;
  /** The ticket from an earlier login. If the node accepts it, the client need not log in again. */
  readonly ticket?: string;
}

/** The node's first message if it accepts the client. */
export interface Welcome extends NodeIdentity {
  readonly accepted: true;
  /** The negotiated protocol version. */
  readonly version: number;
  /** Set if the hello's ticket authenticated the connection. */
  readonly tookTicket?: true;
}

/** The node's only message if it rejects the client. */
export interface Refusal {
  readonly accepted: false;
  readonly versionMin: number;
  readonly versionMax: number;
  readonly error: RaftKvError;
}

export interface NodeIdentity {
  readonly clusterId: string;
  readonly nodeName: string;
  readonly leader: LeaderHint | null;
  readonly limits: Limits;
  /** The client addresses of the members, as far as the node knows them. */
  readonly members: readonly MemberAddress[];
}

/** Omits the ticket if it would make the hello too large. */
export function encodeHello(hello: Hello): PackedFrame {
  const fields = [MAGIC, hello.versionMin, hello.versionMax, hello.clusterId, hello.clientName];
  const withTicket = hello.ticket === undefined ? null : pack([...fields, Buffer.from(hello.ticket)]);
  return withTicket !== null && withTicket.length <= HELLO_BYTES_MAX ? withTicket : pack(fields);
}

/**
 * Decodes a client's first message, ignoring extra fields that a newer client may send.
 * @throws {ProtocolError} if the message is malformed. The connection must then be closed.
 */
export function decodeHello(bytes: Buffer): Hello {
  if (bytes.length > HELLO_BYTES_MAX) {
    throw new ProtocolError(`a hello of ${bytes.length} bytes: ${HELLO_BYTES_MAX} are allowed`);
  }
  const fields = afterMagic(bytes, 5);
  const versionMin = count(fields[1], "the lowest version");
  const versionMax = count(fields[2], "the highest version");
  if (versionMin > versionMax) throw new ProtocolError(`versions ${versionMin} to ${versionMax} are none`);
  const clusterId = fields[3] === null ? null : text(fields[3], "the cluster id");
  const hello = { versionMin, versionMax, clusterId, clientName: text(fields[4], "the client's name") };
  const ticket = fields[5];
  return ticket instanceof Uint8Array ? { ...hello, ticket: Buffer.from(ticket).toString() } : hello;
}

/** Builds and encodes the answer to a hello. After a refusal, the node closes the connection with CLOSE_REFUSED. */
export function answerHello(
  hello: Hello,
  node: NodeIdentity,
  tookTicket = false,
): { readonly answer: Welcome | Refusal; readonly bytes: PackedFrame } {
  const version = Math.min(hello.versionMax, PROTOCOL_VERSION_MAX);
  if (version < Math.max(hello.versionMin, PROTOCOL_VERSION_MIN)) {
    const message =
      `the client speaks protocol versions ${hello.versionMin} to ${hello.versionMax}, ` +
      `node ${node.nodeName} speaks ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION_MAX}` +
      (hello.versionMax < PROTOCOL_VERSION_MIN ? ": upgrade the client" : "");
    return refuse(new RaftKvError("UNSUPPORTED_VERSION", message));
  }
  if (hello.clusterId !== null && node.clusterId === "") {
    // The node has no cluster yet but may be about to join the expected one, so it returns a retryable error.
    const message = `node ${node.nodeName} is of no cluster yet, the client wants ${hello.clusterId}`;
    return refuse(new RaftKvError("UNAVAILABLE", message));
  }
  if (hello.clusterId !== null && hello.clusterId !== node.clusterId) {
    const message = `node ${node.nodeName} is of cluster ${node.clusterId}, the client wants ${hello.clusterId}`;
    return refuse(new RaftKvError("WRONG_CLUSTER", message));
  }
  const answer: Welcome = { accepted: true, version, ...node, ...(tookTicket ? { tookTicket } : {}) };
  const limits = LIMITS_IN_ORDER.map((name) => node.limits[name]);
  const { append } = node.limits;
  limits.push(append.records, append.bytes, append.headers);
  const leader = leaderToWire(node.leader);
  const members = addressesToWire(node.members);
  const fields = [MAGIC, true, version, node.clusterId, node.nodeName, leader, limits, members];
  return { answer, bytes: pack(tookTicket ? [...fields, true] : fields) };
}

function refuse(error: RaftKvError): { readonly answer: Refusal; readonly bytes: PackedFrame } {
  const versionMin = PROTOCOL_VERSION_MIN;
  const versionMax = PROTOCOL_VERSION_MAX;
  return {
    answer: { accepted: false, versionMin, versionMax, error },
    bytes: pack([MAGIC, false, versionMin, versionMax, wireOfErrorCode(error.code), error.message]),
  };
}

/**
 * Decodes a node's first message, ignoring extra fields that a newer node may send.
 * @throws {ProtocolError} if the message is malformed or selects a version that was not offered.
 */
export function decodeHelloAnswer(bytes: Buffer): Welcome | Refusal {
  const fields = afterMagic(bytes, 6);
  if (fields[1] === false) {
    const code = errorCodeOfWire(count(fields[4], "the refusal's code"));
    if (code === null) throw new ProtocolError(`the refusal's code is ${describe(fields[4])}, which is none`);
    const versionMax = count(fields[3], "the highest version");
    // The client adds this advice, because a node that is too old gives none.
    const advice = versionMax < PROTOCOL_VERSION_MIN ? ": upgrade the node" : "";
    return {
      accepted: false,
      versionMin: count(fields[2], "the lowest version"),
      versionMax,
      error: new RaftKvError(code, text(fields[5], "the refusal's message") + advice),
    };
  }
  if (fields[1] !== true)
    throw new ProtocolError(`accepted is ${describe(fields[1])}: a boolean is expected`);
  const version = count(fields[2], "the version");
  if (version < PROTOCOL_VERSION_MIN || version > PROTOCOL_VERSION_MAX) {
    throw new ProtocolError(
      `the node chose protocol version ${version}, offered were ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION_MAX}`,
    );
  }
  return {
    accepted: true,
    version,
    clusterId: text(fields[3], "the cluster id"),
    nodeName: text(fields[4], "the node's name"),
    leader: leaderFromWire(fields[5]),
    limits: limitsFromWire(fields[6]),
    members: addressesFromWire(fields[7]),
    ...(fields[8] === true ? { tookTicket: true } : {}),
  };
}

function limitsFromWire(value: unknown): Limits {
  if (!Array.isArray(value) || value.length < LIMITS_IN_ORDER.length) {
    throw new ProtocolError(
      `the limits are ${describe(value)}: an array of at least ${LIMITS_IN_ORDER.length} is expected`,
    );
  }
  const fields = value as readonly unknown[];
  const read = LIMITS_IN_ORDER.map((name, at) => [name, count(fields[at], name)]);
  const [records, bytes, headers] = fields.slice(LIMITS_IN_ORDER.length);
  const append = {
    records: count(records, "an append's records"),
    bytes: count(bytes, "an append's bytes"),
    headers: count(headers, "a record's headers"),
  };
  const limits = { ...(Object.fromEntries(read) as unknown as Limits), append };
  try {
    return checkLimits(limits);
  } catch (error) {
    throw new ProtocolError(`the node's limits make no sense: ${(error as Error).message}`, error);
  }
}

export function afterMagic(bytes: Buffer, lengthMin: number, magic = MAGIC): readonly unknown[] {
  const fields = unpackArray(bytes);
  if (fields[0] !== magic || fields.length < lengthMin) {
    throw new ProtocolError(
      `a first message begins with "${magic}" and has at least ${lengthMin} fields, this is ${describe(fields)}`,
    );
  }
  return fields;
}
