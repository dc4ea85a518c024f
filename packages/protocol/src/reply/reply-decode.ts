// The last argument of `reader.value`, `reader.values` and `readColumns` is the nesting depth within the frame.
// `tuple`, `count`, `text` and their like check a value's shape, and throw a ProtocolError with the given description.
import { authReplyFromWire } from "../auth/auth-replies.js";
import { MARKED_CODES, errorCodeOfWire, factOfErrorCode } from "../error-codes.js";
import { ProtocolError } from "../errors.js";
import type { LeaderHint } from "../errors.js";
import { pastReplyFromWire } from "../history/past-replies.js";
import { readColumns } from "./read-columns.js";
import { keyValuesFromWire, previousFromWire } from "./key-value.js";
import { leaderFromWire } from "../cluster/leader.js";
import { leaderLeasesFromWire } from "../cluster/leader-leases.js";
import { addressesFromWire, membersFromWire, newLeaderFromWire } from "../cluster/members.js";
import type { MemberAddress } from "../cluster/members.js";
import { listPageFromWire, quotaOutcomeFromWire } from "../cluster/quotas.js";
import { usageFromWire } from "../cluster/usage.js";
import { FrameReader } from "../wire/frame-reader.js";
import { appendedFromWire, streamReplyFromWire } from "../stream/stream-replies.js";
import { boolean, bytes, count, describe, integer, isCount, list, text, tuple } from "../wire/values.js";
import {
  NODE_FRAME_EVENTS,
  NODE_FRAME_LEADER,
  NODE_FRAME_MEMBERS,
  NODE_FRAME_WARNING,
  NODE_FRAME_REPLIES,
  NODE_FRAME_WATCH_END,
  Op,
  REPLY_ERROR,
} from "../op.js";
import type {
  ErrorReply,
  GetReply,
  RangeFound,
  Refusal,
  Reply,
  Route,
  TxnOpResult,
  TxnResult,
} from "./reply.js";
import { watchEventsFromWire } from "./watch-frame.js";
import type { WatchEvents } from "./watch-frame.js";

const RANGE_REPLY_FIELDS = 6;

export type NodeFrame =
  | { readonly kind: "replies"; readonly replies: readonly Reply[] }
  /** The node's view of the leader has changed. `leader` is null if it knows of none. */
  | { readonly kind: "leader"; readonly leader: LeaderHint | null }
  /** The members' client addresses have changed. */
  | { readonly kind: "members"; readonly members: readonly MemberAddress[] }
  | ({ readonly kind: "events" } & WatchEvents)
  | { readonly kind: "warning"; readonly code: string; readonly message: string }
  | { readonly kind: "watchEnd"; readonly watchId: number; readonly refusal: Refusal };

/**
 * Decodes one frame from a node (C6). Byte strings in the result are views into `frameBytes`.
 * @throws {ProtocolError} if the frame is malformed. The connection must then be closed.
 */
export function decodeNodeFrame(frameBytes: Buffer): NodeFrame {
  const reader = new FrameReader(frameBytes);
  const length = reader.frameHead();
  const kind = length === 0 ? undefined : reader.value(1);
  const frame =
    kind === NODE_FRAME_REPLIES
      ? readReplies(reader, length)
      : toNotice([kind, ...reader.values(Math.max(0, length - 1), 1)]);
  reader.end();
  return frame;
}

function toNotice(frame: readonly unknown[]): NodeFrame {
  switch (frame[0]) {
    case NODE_FRAME_LEADER:
      tuple(frame, 2, "a leader notice");
      return { kind: "leader", leader: leaderFromWire(frame[1]) };
    case NODE_FRAME_MEMBERS:
      tuple(frame, 2, "a notice of the members");
      return { kind: "members", members: addressesFromWire(frame[1]) };
    case NODE_FRAME_WARNING:
      tuple(frame, 3, "a warning");
      return { kind: "warning", code: text(frame[1], "the code"), message: text(frame[2], "the message") };
    case NODE_FRAME_EVENTS:
      return { kind: "events", ...watchEventsFromWire(frame) };
    case NODE_FRAME_WATCH_END: {
      tuple(frame, 3, "the end of a watch");
      const refusal = toRefusal(tuple(frame[2], 7, "why a watch ended"), 0);
      return { kind: "watchEnd", watchId: count(frame[1], "the watch"), refusal };
    }
    default:
      throw new ProtocolError(`a frame from a node begins with ${describe(frame[0])}: 1 to 6 are known`);
  }
}

function readReplies(reader: FrameReader, frameLength: number): NodeFrame {
  if (frameLength !== 2) throw wrongLength("a frame of replies", frameLength, 2);
  const length = reader.arrayHead();
  if (length < 0)
    throw new ProtocolError(`the replies are ${describe(reader.value(1))}: an array is expected`);
  const replies: Reply[] = [];
  while (replies.length < length) replies.push(readReply(reader));
  return { kind: "replies", replies };
}

function readReply(reader: FrameReader): Reply {
  const length = reader.arrayHead();
  if (length < 0) throw new ProtocolError(`a reply is ${describe(reader.value(2))}: an array is expected`);
  if (length !== RANGE_REPLY_FIELDS) return toReply(reader.values(length, 3));
  // A range reply's last field may hold thousands of entries. `readColumns` reads them without an object per entry.
  const fields = reader.values(length - 1, 3);
  if (fields[1] !== Op.range) return toReply([...fields, reader.value(3)]);
  return {
    requestId: count(fields[0], "a reply's number"),
    op: Op.range,
    revision: count(fields[2], "the revision"),
    entries: readColumns(reader, 3),
    more: boolean(fields[3], "whether there is more"),
    count: countOrNull(fields[4], "the number of keys"),
  };
}

function wrongLength(name: string, length: number, wanted: number): ProtocolError {
  return new ProtocolError(`${name} is an array of ${length}: an array of ${wanted} is expected`);
}

function toReply(fields: readonly unknown[]): Reply {
  const requestId = count(fields[0], "a reply's number");
  switch (fields[1]) {
    case Op.put: {
      const hasPrevious = fields.length === 4;
      if (!hasPrevious) tuple(fields, 3, "the reply to a put");
      const previous = hasPrevious ? previousFromWire(fields[3]) : null;
      return { requestId, op: Op.put, revision: count(fields[2], "the revision"), previous };
    }
    case Op.get:
      return toGetReply(requestId, fields);
    case Op.delete:
      tuple(fields, 5, "the reply to a delete");
      return {
        requestId,
        op: Op.delete,
        revision: count(fields[2], "the revision"),
        deleted: count(fields[3], "the number of deleted keys"),
        previous: keyValuesFromWire(fields[4]),
      };
    case Op.range:
      throw wrongLength("the reply to a range", fields.length, RANGE_REPLY_FIELDS);
    case Op.txn: {
      tuple(fields, 5, "the reply to a transaction");
      const revision = count(fields[2], "the revision");
      return { requestId, op: Op.txn, revision, ...toTxnResult(fields, 3) };
    }
    case Op.increment: {
      tuple(fields, 4, "the reply to an increment");
      const revision = count(fields[2], "the revision");
      return { requestId, op: Op.increment, revision, value: integer(fields[3], "the counter") };
    }
    case Op.append: {
      tuple(fields, 6, "the reply to an append");
      const { first, next, timestampMs } = appendedFromWire(fields, 3);
      return {
        requestId,
        op: Op.append,
        revision: count(fields[2], "the revision"),
        first,
        next,
        timestampMs,
      };
    }
    case REPLY_ERROR:
      return toErrorReply(requestId, fields);
    default:
      return toRareReply(requestId, fields);
  }
}

function toRareReply(requestId: number, fields: readonly unknown[]): Reply {
  const op = fields[1];
  switch (op) {
    case Op.leaseGrant:
      tuple(fields, 4, "the reply to a lease's grant");
      return { requestId, op, lease: count(fields[2], "the lease"), ttlMs: toTtl(fields[3]) };
    case Op.leaseRevoke:
      tuple(fields, 4, "the reply to a lease's end");
      return {
        requestId,
        op,
        revision: count(fields[2], "the revision"),
        deleted: count(fields[3], "the number of deleted keys"),
      };
    case Op.leaseKeepAlive:
      tuple(fields, 3, "the reply to a keep-alive");
      return { requestId, op, ttlsMs: list(fields[2], "the times to live").map(toTtl) };
    case Op.leaseTimeToLive: {
      tuple(fields, 5, "the reply to a question after a lease");
      const keys = list(fields[4], "the keys").map((key) => bytes(key, "a key"));
      return { requestId, op, ttlMs: toTtl(fields[2]), remainingMs: toTtl(fields[3]), keys };
    }
    case Op.leaseList: {
      tuple(fields, 3, "the list of leases");
      const leases = list(fields[2], "the leases").map((item) => {
        const [lease, ttlMs, remainingMs] = tuple(item, 3, "a lease");
        return { lease: count(lease, "a lease"), ttlMs: toTtl(ttlMs), remainingMs: toTtl(remainingMs) };
      });
      return { requestId, op, leases };
    }
    case Op.sessionOpen:
      tuple(fields, 4, "the reply to a session's opening");
      return { requestId, op, session: count(fields[2], "the session"), ttlMs: toTtl(fields[3]) };
    case Op.sessionKeepAlive:
      tuple(fields, 3, "the reply to a session's keep-alive");
      return { requestId, op, ttlMs: toTtl(fields[2]) };
    case Op.compact:
      tuple(fields, 3, "the reply to a compaction");
      return { requestId, op, floor: count(fields[2], "the floor") };
    case Op.catalog: {
      tuple(fields, 4, "the catalog");
      const routes = list(fields[3], "the routes").map(toRoute);
      return { requestId, op, version: count(fields[2], "the catalog's version"), routes };
    }
    case Op.catalogChange:
      tuple(fields, 3, "the reply to a change of the catalog");
      return { requestId, op, version: count(fields[2], "the catalog's version") };
    case Op.streamChange:
    case Op.streamInfo:
    case Op.streamList:
      return streamReplyFromWire(requestId, op, fields);
    case Op.history:
    case Op.revisionAt:
    case Op.undoCheck:
    case Op.undo:
      return pastReplyFromWire(requestId, op, fields);
    case Op.login:
    case Op.authChange:
    case Op.authQuery:
      return authReplyFromWire(requestId, op, fields);
    case Op.keyTimeToLive: {
      tuple(fields, 4, "a key's time to live");
      const remainingMs = fields[3] === null ? null : toTtl(fields[3]);
      return { requestId, op, exists: boolean(fields[2], "whether the key exists"), remainingMs };
    }
    case Op.expiryList: {
      tuple(fields, 4, "the list of expiring keys");
      const keys = list(fields[2], "the keys").map((item) => {
        const [key, remainingMs] = tuple(item, 2, "an expiring key");
        return { key: bytes(key, "a key"), remainingMs: toTtl(remainingMs) };
      });
      return { requestId, op, keys, next: fields[3] === null ? null : bytes(fields[3], "the next page") };
    }
    case Op.watch:
    case Op.revisionRaise:
      tuple(fields, 3, "a reply with a revision");
      return { requestId, op, revision: count(fields[2], "the revision") };
    case Op.memberList:
    case Op.memberChange:
      tuple(fields, 3, "the members");
      return { requestId, op, members: membersFromWire(fields[2]) };
    case Op.leaderTransfer:
      tuple(fields, 3, "the reply to a transfer of leadership");
      return { requestId, op, leader: newLeaderFromWire(fields[2]) };
    case Op.leaderLeasesShow:
    case Op.leaderLeasesSet:
      return { requestId, op, leases: leaderLeasesFromWire(fields) };
    case Op.quotaChange:
      return { requestId, op, ...quotaOutcomeFromWire(fields) };
    case Op.quotaList:
    case Op.leaseOwners:
      return { requestId, op, ...listPageFromWire(fields) };
    case Op.usage:
      return { requestId, op, report: usageFromWire(fields) };
    case Op.sessionClose:
    case Op.watchCancel:
      tuple(fields, 2, "a reply of two fields");
      return { requestId, op };
    default:
      throw new ProtocolError(`a reply's operation is ${describe(op)}, which is unknown`);
  }
}

function toGetReply(requestId: number, fields: readonly unknown[]): GetReply {
  const revision = count(fields[2], "the revision");
  if (fields.length === 3) {
    return {
      requestId,
      op: Op.get,
      revision,
      value: null,
      createRevision: 0,
      modRevision: 0,
      version: 0,
      lease: 0,
    };
  }
  tuple(fields, 8, "the reply to a get");
  return {
    requestId,
    op: Op.get,
    revision,
    value: bytes(fields[3], "the value"),
    createRevision: count(fields[4], "the create revision"),
    modRevision: count(fields[5], "the modify revision"),
    version: count(fields[6], "the version"),
    lease: count(fields[7], "the lease"),
  };
}

/** Decodes `more`, the count and the entries, starting at field `at`. */
function toFound(fields: readonly unknown[], at: number): RangeFound {
  const total = fields[at + 1];
  return {
    entries: keyValuesFromWire(fields[at + 2]),
    more: boolean(fields[at], "whether there is more"),
    count: total === null ? null : count(total, "the number of keys"),
  };
}

/** Decodes `succeeded` and the results, starting at field `at`. The frame's depth limit bounds the recursion. */
function toTxnResult(fields: readonly unknown[], at: number): TxnResult {
  const results = list(fields[at + 1], "the results").map(toOpResult);
  return { succeeded: boolean(fields[at], "whether it succeeded"), results };
}

function toOpResult(item: unknown): TxnOpResult {
  const fields = list(item, "a result's fields");
  switch (fields[0]) {
    case Op.put:
      tuple(fields, 2, "the result of a put");
      return { kind: "put", previous: previousFromWire(fields[1]) };
    case Op.delete: {
      tuple(fields, 3, "the result of a delete");
      const deleted = count(fields[1], "the number of deleted keys");
      return { kind: "delete", deleted, previous: keyValuesFromWire(fields[2]) };
    }
    case Op.increment:
      tuple(fields, 2, "the result of an increment");
      return { kind: "increment", value: integer(fields[1], "the counter") };
    case Op.append:
      tuple(fields, 4, "the result of an append");
      return { kind: "append", ...appendedFromWire(fields, 1) };
    case Op.range:
      tuple(fields, 4, "the result of a range");
      return { kind: "get", ...toFound(fields, 1) };
    case Op.txn:
      tuple(fields, 3, "the result of a transaction");
      return { kind: "txn", ...toTxnResult(fields, 1) };
    default:
      throw new ProtocolError(
        `a result is of operation ${describe(fields[0])}: 1, 3, 4, 5, 24 and 25 are known`,
      );
  }
}

function toErrorReply(requestId: number, fields: readonly unknown[]): ErrorReply {
  tuple(fields, 9, "an error reply");
  return { requestId, op: REPLY_ERROR, ...toRefusal(fields, 2) };
}

/**
 * Decodes `[code, retryable, message, leader, retryAfterMs, limit, fact]`, starting at field `at`. The meaning of
 * `fact` depends on the code. With INVALID_ARGUMENT it may name the real code (see `MARKED_CODES`).
 */
function toRefusal(fields: readonly unknown[], at: number): Refusal {
  const wire = fields[at];
  const code = isCount(wire) ? errorCodeOfWire(wire) : null;
  if (code === null) throw new ProtocolError(`an error's code is ${describe(wire)}, which is none`);
  const fact = factOfErrorCode(code);
  const noFacts = { floor: null, revision: null, lease: null, version: null };
  const mark = code === "INVALID_ARGUMENT" ? fields[at + 6] : null;
  return {
    code: (isCount(mark) ? MARKED_CODES[mark - 1] : null) ?? code,
    retryable: boolean(fields[at + 1], "retryable"),
    message: text(fields[at + 2], "an error's message"),
    leader: leaderFromWire(fields[at + 3]),
    retryAfterMs: countOrNull(fields[at + 4], "retryAfterMs"),
    limit: countOrNull(fields[at + 5], "the limit"),
    ...noFacts,
    ...(fact === null ? {} : { [fact]: countOrNull(fields[at + 6], `the ${fact}`) }),
    ...(code === "APPEND_CONDITION" ? toCondition(fields[at + 6]) : {}),
  };
}

function toCondition(fact: unknown): Pick<Refusal, "nextSeq" | "fence"> {
  const [nextSeq, fence] = tuple(fact, 2, "what an append has met");
  return {
    nextSeq: count(nextSeq, "the next number"),
    fence: fence === null ? null : text(fence, "the fence"),
  };
}

function toRoute(item: unknown): Route {
  const [routeId, start, end, groupId, version] = tuple(item, 5, "a route");
  return {
    routeId: count(routeId, "a route's id"),
    start: bytes(start, "a route's start"),
    end: end === null ? null : bytes(end, "a route's end"),
    groupId: count(groupId, "a route's group"),
    version: count(version, "a route's version"),
  };
}

function toTtl(value: unknown): number {
  return count(value, "a time to live");
}

function countOrNull(value: unknown, name: string): number | null {
  return value === null ? null : count(value, name);
}
