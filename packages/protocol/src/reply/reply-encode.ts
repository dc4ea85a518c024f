import { MARKED_CODES, factOfErrorCode, wireOfErrorCode } from "../error-codes.js";
import type { ErrorFact, WireErrorCode } from "../error-codes.js";
import type { LeaderHint } from "../errors.js";
import { WireKeyValues } from "./write-columns.js";
import type { KeyValue, KeyValueColumns } from "./key-value-columns.js";
import { keyValueToWire } from "./key-value.js";
import { leaderToWire } from "../cluster/leader.js";
import { shownLease } from "../lease-numbers.js";
import { REQUEST_OVERHEAD_BYTES } from "../limits.js";
import { addressesToWire } from "../cluster/members.js";
import type { MemberAddress } from "../cluster/members.js";
import { pack } from "../wire/frame-writer.js";
import type { PackedFrame } from "../wire/frame-writer.js";
import { packedBytesMax } from "../wire/values.js";
import {
  NODE_FRAME_LEADER,
  NODE_FRAME_MEMBERS,
  NODE_FRAME_REPLIES,
  NODE_FRAME_WARNING,
  Op,
  REPLY_ERROR,
} from "../op.js";
import type { WireReply } from "../op.js";
import type { ExpiringKey, LeaseInfo, RangeFound, Route, TxnOpResult, TxnResult } from "./reply.js";

/** @param previous the previous entry, null if there was none, or undefined if it was not requested. */
export function putReply(requestId: number, revision: number, previous?: KeyValue | null): WireReply {
  if (previous === undefined) return [requestId, Op.put, revision];
  return [requestId, Op.put, revision, previousToWire(previous)];
}

/** `revision` is the store revision of the read. `entry` is null if the key does not exist. */
export function getReply(
  requestId: number,
  revision: number,
  entry: Omit<KeyValue, "key"> | null,
): WireReply {
  if (entry === null) return [requestId, Op.get, revision];
  const { value, createRevision, modRevision, version, lease } = entry;
  return [requestId, Op.get, revision, value, createRevision, modRevision, version, shownLease(lease)];
}

export function deleteReply(
  requestId: number,
  revision: number,
  deleted: number,
  previous: readonly KeyValue[] = [],
): WireReply {
  return [requestId, Op.delete, revision, deleted, previous.map(keyValueToWire)];
}

export function rangeReply(
  requestId: number,
  revision: number,
  found: Omit<RangeFound, "entries"> & { readonly entries: readonly KeyValue[] | KeyValueColumns },
): WireReply {
  const { more, count, entries } = found;
  const wire = "numbers" in entries ? new WireKeyValues(entries) : entries.map(keyValueToWire);
  return [requestId, Op.range, revision, more, count, wire];
}

export function txnReply(requestId: number, revision: number, result: TxnResult): WireReply {
  return [requestId, Op.txn, revision, ...txnResultToWire(result)];
}

export function incrementReply(requestId: number, revision: number, value: number): WireReply {
  return [requestId, Op.increment, revision, value];
}

export function revisionRaiseReply(requestId: number, revision: number): WireReply {
  return [requestId, Op.revisionRaise, revision];
}

export function expiryListReply(
  requestId: number,
  keys: readonly ExpiringKey[],
  next: Uint8Array | null,
): WireReply {
  return [requestId, Op.expiryList, keys.map(({ key, remainingMs }) => [key, remainingMs]), next];
}

export function keyTimeToLiveReply(
  requestId: number,
  exists: boolean,
  remainingMs: number | null,
): WireReply {
  return [requestId, Op.keyTimeToLive, exists, remainingMs];
}

export function leaseGrantReply(requestId: number, lease: number, ttlMs: number): WireReply {
  return [requestId, Op.leaseGrant, lease, ttlMs];
}

export function leaseRevokeReply(requestId: number, revision: number, deleted: number): WireReply {
  return [requestId, Op.leaseRevoke, revision, deleted];
}

/** @param ttlsMs the TTL of each lease in the request, in order, or 0 if the lease does not exist. */
export function leaseKeepAliveReply(requestId: number, ttlsMs: readonly number[]): WireReply {
  return [requestId, Op.leaseKeepAlive, ttlsMs];
}

export function leaseTimeToLiveReply(
  requestId: number,
  lease: Omit<LeaseInfo, "lease">,
  keys: readonly Uint8Array[],
): WireReply {
  return [requestId, Op.leaseTimeToLive, lease.ttlMs, lease.remainingMs, keys];
}

export function leaseListReply(requestId: number, leases: readonly LeaseInfo[]): WireReply {
  const wire = leases.map(({ lease, ttlMs, remainingMs }) => [lease, ttlMs, remainingMs]);
  return [requestId, Op.leaseList, wire];
}

export function sessionOpenReply(requestId: number, session: number, ttlMs: number): WireReply {
  return [requestId, Op.sessionOpen, session, ttlMs];
}

export function sessionCloseReply(requestId: number): WireReply {
  return [requestId, Op.sessionClose];
}

export function sessionKeepAliveReply(requestId: number, ttlMs: number): WireReply {
  return [requestId, Op.sessionKeepAlive, ttlMs];
}

export function compactReply(requestId: number, floor: number): WireReply {
  return [requestId, Op.compact, floor];
}

export function catalogReply(requestId: number, version: number, routes: readonly Route[]): WireReply {
  const wire = routes.map((route) => [route.routeId, route.start, route.end, route.groupId, route.version]);
  return [requestId, Op.catalog, version, wire];
}

export function catalogChangeReply(requestId: number, version: number): WireReply {
  return [requestId, Op.catalogChange, version];
}

export function watchReply(requestId: number, revision: number): WireReply {
  return [requestId, Op.watch, revision];
}

export function watchCancelReply(requestId: number): WireReply {
  return [requestId, Op.watchCancel];
}

/** The details of a refusal. Omitted fields are encoded as nil. */
export interface ReplyFacts extends Readonly<Partial<Record<ErrorFact, number | null>>> {
  readonly leader?: LeaderHint | null;
  readonly retryAfterMs?: number | null;
  readonly limit?: number | null;
  readonly nextSeq?: number;
  readonly fence?: string | null;
}

export interface WireRefusal {
  readonly code: WireErrorCode;
  readonly message: string;
  readonly retryable: boolean;
}

export function errorReply(requestId: number, refusal: WireRefusal, facts: ReplyFacts = {}): WireReply {
  return [requestId, REPLY_ERROR, ...refusalToWire(refusal, facts)];
}

/**
 * Returns `[code, retryable, message, leader, retryAfterMs, limit, fact]`. Old clients do not know the `MARKED_CODES`,
 * so such a code is sent as INVALID_ARGUMENT, with its position in that list (`mark`) in place of the fact.
 */
export function refusalToWire(
  { code, message, retryable }: WireRefusal,
  facts: ReplyFacts,
): readonly unknown[] {
  const mark = MARKED_CODES.indexOf(code) + 1;
  if (mark > 0) {
    const fields = refusalToWire({ code: "INVALID_ARGUMENT", message, retryable }, facts);
    return [...fields.slice(0, -1), mark];
  }
  return [
    wireOfErrorCode(code),
    retryable,
    message,
    leaderToWire(facts.leader ?? null),
    facts.retryAfterMs ?? null,
    facts.limit ?? null,
    factToWire(code, facts),
  ];
}

function factToWire(code: WireErrorCode, facts: ReplyFacts): unknown {
  if (code === "APPEND_CONDITION") return [facts.nextSeq ?? 0, facts.fence ?? null];
  const fact = factOfErrorCode(code);
  return fact === null ? null : (facts[fact] ?? null);
}

/** Encodes replies in order into as few frames of at most `frameBytes` as possible, usually one. */
export function encodeReplies(replies: readonly WireReply[], frameBytes: number): readonly PackedFrame[] {
  let bytes = 0;
  for (const reply of replies) bytes += replyBytes(reply);
  if (bytes <= frameBytes) return replies.length === 0 ? [] : [pack([NODE_FRAME_REPLIES, replies])];
  const frames: PackedFrame[] = [];
  let part: WireReply[] = [];
  bytes = 0;
  for (const reply of replies) {
    const size = replyBytes(reply);
    if (bytes + size > frameBytes && part.length > 0) {
      frames.push(pack([NODE_FRAME_REPLIES, part]));
      part = [];
      bytes = 0;
    }
    part.push(reply);
    bytes += size;
  }
  frames.push(pack([NODE_FRAME_REPLIES, part]));
  return frames;
}

/** Returns an upper bound on a reply's encoded size. */
export function replyBytes(reply: WireReply): number {
  if (reply[1] === Op.put && reply.length === 3) return REQUEST_OVERHEAD_BYTES;
  if (reply[1] === Op.append || reply[1] === Op.increment) return REQUEST_OVERHEAD_BYTES;
  if (reply[1] === Op.get) {
    return reply.length === 3
      ? REQUEST_OVERHEAD_BYTES
      : (reply[3] as Uint8Array).length + REQUEST_OVERHEAD_BYTES;
  }
  return packedBytesMax(reply) + REQUEST_OVERHEAD_BYTES;
}

/** Encodes the notice that a node sends on every connection when its view of the leader changes. */
export function encodeLeaderNotice(leader: LeaderHint | null): PackedFrame {
  return pack([NODE_FRAME_LEADER, leaderToWire(leader)]);
}

/** Encodes a warning about a request that succeeded but probably did not do what the client intended. */
export function encodeWarning(code: string, message: string): PackedFrame {
  return pack([NODE_FRAME_WARNING, code, message]);
}

/** Encodes the notice that a node sends on every connection when the members' client addresses change. */
export function encodeMembersNotice(members: readonly MemberAddress[]): PackedFrame {
  return pack([NODE_FRAME_MEMBERS, addressesToWire(members)]);
}

function previousToWire(previous: KeyValue | null): unknown {
  return previous === null ? null : keyValueToWire(previous);
}

function foundToWire({ more, count, entries }: RangeFound): readonly unknown[] {
  return [more, count, entries.map(keyValueToWire)];
}

function txnResultToWire({ succeeded, results }: TxnResult): readonly unknown[] {
  return [succeeded, results.map(opResultToWire)];
}

function opResultToWire(result: TxnOpResult): readonly unknown[] {
  switch (result.kind) {
    case "put":
      return [Op.put, previousToWire(result.previous)];
    case "delete":
      return [Op.delete, result.deleted, result.previous.map(keyValueToWire)];
    case "increment":
      return [Op.increment, result.value];
    case "append":
      return [Op.append, result.first, result.next, result.timestampMs];
    case "get":
      return [Op.range, ...foundToWire(result)];
    case "txn":
      return [Op.txn, ...txnResultToWire(result)];
  }
}
