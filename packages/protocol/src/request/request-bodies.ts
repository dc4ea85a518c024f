// Turns the fields of a request into a typed `ClientRequest`. Fields 0 to 2 are the id, the operation and the deadline.
// Each `want…` function validates one value and returns it, or throws a `RequestFault`.
import { wantAuthChange, wantAuthQuery, wantProof } from "../auth/auth-requests.js";
import { marginOf } from "../cluster/leader-leases.js";
import { TTL_MS_MAX } from "../limits.js";
import type { Limits } from "../limits.js";
import { membersChangeOf, transferTargetOf } from "../cluster/members.js";
import { describe } from "../wire/values.js";
import {
  Op,
  WATCH_NO_DELETE,
  WATCH_NO_PUT,
  WATCH_PROGRESS,
  WATCH_WANTS_PREVIOUS,
  WRITE_WANTS_PREVIOUS,
} from "../op.js";
import {
  RequestFault,
  wantArray,
  wantBoolean,
  wantBytes,
  wantCount,
  wantId,
  wantTuple,
} from "./request-fault.js";
import { wantQuotaChange } from "../cluster/quotas.js";
import { wantHistoryQuery, wantKeyChange, wantUndoQuery } from "../history/past-requests.js";
import type { RouteChange } from "../model.js";
import type { ClientRequest, PutRequest, WatchRequest } from "./request.js";
import { wantAppend, wantStreamChange, wantStreamName } from "../stream/stream-requests.js";
import { wantPutExtra } from "../transaction/extras.js";
import {
  TxnReader,
  selectionFromWire,
  wantIncrement,
  wantKey,
  wantRange,
} from "../transaction/transaction-decode.js";

/** The number of fields in a request, including id, operation and deadline. The index is the operation code. */
export const FIELDS: readonly (number | undefined)[] = [
  undefined, // 0 is not an operation
  7, // put
  6, // get
  6, // delete
  14, // range
  7, // txn
  4, // leaseGrant
  4, // leaseRevoke
  4, // leaseKeepAlive
  5, // leaseTimeToLive
  3, // leaseList
  4, // sessionOpen
  3, // sessionClose
  3, // sessionKeepAlive
  4, // compact
  3, // catalog
  5, // catalogChange
  8, // watch
  4, // watchCancel
  4, // memberList
  8, // memberChange
  4, // leaderTransfer
  3, // leaderLeasesShow
  4, // leaderLeasesSet
  6, // increment
  9, // append
  5, // streamChange
  7, // streamInfo
  7, // streamList
  5, // revisionRaise
  4, // expiryList
  4, // login
  4, // authChange
  4, // authQuery
  4, // keyTimeToLive
  9, // history
  4, // revisionAt
  9, // undoCheck
  5, // undo
  5, // usage
  6, // quotaChange
  4, // quotaList
  4, // leaseOwners
];

/** These operations may have one more field than FIELDS specifies. */
export function takesExtra(op: unknown): boolean {
  return (
    op === Op.put || op === Op.leaseGrant || op === Op.expiryList || op === Op.history || op === Op.undoCheck
  );
}

/** The highest revision that `revisionRaise` may set. It leaves room for later revisions to stay below 2^53. */
const RAISED_REVISION_MAX = 2 ** 52;
const LEASE_BYTES = 8;

interface Head {
  readonly requestId: number;
  readonly op: Op;
  readonly deadlineMs: number;
}

/**
 * Decodes the fields after the request header. The caller has checked the field count.
 * @param operationBudget how many more operations the request's frame may contain. This request's are subtracted.
 * @throws {RequestFault}
 */
export function toBody(
  { requestId, op, deadlineMs }: Head,
  fields: readonly unknown[],
  limits: Limits,
  operationBudget: { left: number },
): ClientRequest {
  switch (op) {
    case Op.put: {
      const put: PutRequest = {
        requestId,
        op,
        deadlineMs,
        key: wantKey(fields[3], limits),
        value: wantBytes(fields[4], "value", limits.valueBytes),
        lease: wantCount(fields[5], "the lease"),
        wantPrevious: wantCount(fields[6], "the flags", WRITE_WANTS_PREVIOUS) === WRITE_WANTS_PREVIOUS,
      };
      return fields.length === 7 ? put : { ...put, extra: wantPutExtra(fields[7], put.lease) };
    }
    case Op.increment:
      return { requestId, op, deadlineMs, increment: wantIncrement(fields, 3, limits) };
    case Op.append: {
      const predecessor = wantPredecessor(fields[8], requestId);
      return { requestId, op, deadlineMs, append: wantAppend(fields, 3, limits), predecessor };
    }
    case Op.get: {
      const key = wantKey(fields[3], limits);
      const linearizable = wantLinearizable(fields[4]);
      return { requestId, op, deadlineMs, key, linearizable, revision: wantCount(fields[5], "the revision") };
    }
    case Op.delete: {
      const range = wantRange(fields[3], fields[4], limits);
      const flags = wantCount(fields[5], "the flags", WRITE_WANTS_PREVIOUS);
      return { requestId, op, deadlineMs, range, wantPrevious: flags === WRITE_WANTS_PREVIOUS };
    }
    case Op.range: {
      const range = wantRange(fields[3], fields[4], limits);
      const linearizable = wantLinearizable(fields[5]);
      const revision = wantCount(fields[6], "the revision");
      return { requestId, op, deadlineMs, linearizable, revision, ...selectionFromWire(range, fields, 7) };
    }
    case Op.txn: {
      const predecessor = wantPredecessor(fields[3], requestId);
      const reader = new TxnReader(limits, operationBudget);
      return { requestId, op, deadlineMs, predecessor, ...reader.read(fields, 4) };
    }
    default:
      return toRareBody({ requestId, op, deadlineMs }, fields, limits, operationBudget);
  }
}

type CommonOp = (typeof Op)["put" | "increment" | "append" | "get" | "delete" | "range" | "txn"];

function toRareBody(
  { requestId, op, deadlineMs }: Head & { readonly op: Exclude<Op, CommonOp> },
  fields: readonly unknown[],
  limits: Limits,
  operationBudget: { left: number },
): ClientRequest {
  switch (op) {
    case Op.streamChange:
      return {
        requestId,
        op,
        deadlineMs,
        name: wantStreamName(fields[3]),
        change: wantStreamChange(fields[4]),
      };
    case Op.streamInfo: {
      const by = wantCount(fields[5], "what is sought by", 1) === 0 ? "seq" : "time";
      const seek = { by, at: wantCount(fields[6], "what is sought") } as const;
      const linearizable = wantLinearizable(fields[4]);
      return { requestId, op, deadlineMs, name: wantStreamName(fields[3]), linearizable, seek };
    }
    case Op.streamList: {
      const prefix = wantKey(fields[3], limits);
      const after = fields[4] === null ? null : wantKey(fields[4], limits);
      const limit = wantCount(fields[5], "the limit");
      return { requestId, op, deadlineMs, prefix, after, limit, linearizable: wantLinearizable(fields[6]) };
    }
    case Op.revisionRaise: {
      const revision = wantId(fields[3], "the revision", RAISED_REVISION_MAX);
      return { requestId, op, deadlineMs, revision, compact: wantBoolean(fields[4], "whether to compact") };
    }
    case Op.login:
      return { requestId, op, deadlineMs, proof: wantProof(fields[3]) };
    case Op.authChange:
      return { requestId, op, deadlineMs, change: wantAuthChange(fields[3], limits) };
    case Op.authQuery:
      return { requestId, op, deadlineMs, query: wantAuthQuery(fields[3]) };
    case Op.keyTimeToLive:
      return { requestId, op, deadlineMs, key: wantKey(fields[3], limits) };
    case Op.history:
      return { requestId, op, deadlineMs, query: wantHistoryQuery(fields, limits) };
    case Op.revisionAt:
      return { requestId, op, deadlineMs, timeMs: wantCount(fields[3], "the time") };
    case Op.undoCheck:
      return { requestId, op, deadlineMs, query: wantUndoQuery(fields, limits) };
    case Op.undo: {
      const items = countedList(fields[3], "changes", limits, operationBudget);
      const changes = items.map((item) => wantKeyChange(item, limits));
      const isPartial = wantBoolean(fields[4], "whether it is partial");
      return { requestId, op, deadlineMs, undo: { kind: "undo", changes, isPartial } };
    }
    case Op.quotaChange:
      return { requestId, op, deadlineMs, change: wantQuotaChange(fields) };
    case Op.quotaList:
    case Op.leaseOwners:
      return { requestId, op, deadlineMs, from: wantCount(fields[3], "the start of the page") };
    case Op.usage: {
      const prefix = fields[3] === null ? null : wantBytes(fields[3], "key", limits.keyBytes);
      return { requestId, op, deadlineMs, prefix, exact: wantBoolean(fields[4], "whether to be exact") };
    }
    case Op.expiryList: {
      const list = {
        requestId,
        op,
        deadlineMs,
        after: fields[3] === null ? null : wantPageCursor(fields[3]),
      };
      if (fields.length === 4) return list;
      const [start, end, revision] = wantTuple(fields[4], 3, "the past range");
      return {
        ...list,
        past: { range: wantRange(start, end, limits), revision: wantId(revision, "the revision") },
      };
    }
    case Op.leaseGrant: {
      const grant = { requestId, op, deadlineMs, ttlMs: wantId(fields[3], "the time to live", TTL_MS_MAX) };
      return fields.length === 4 ? grant : { ...grant, id: wantLeaseId(fields[4]) };
    }
    case Op.sessionOpen:
      return { requestId, op, deadlineMs, ttlMs: wantId(fields[3], "the time to live", TTL_MS_MAX) };
    case Op.leaseRevoke:
      return { requestId, op, deadlineMs, lease: wantId(fields[3], "the lease") };
    case Op.leaseKeepAlive: {
      const leases = countedList(fields[3], "leases", limits, operationBudget);
      return { requestId, op, deadlineMs, leases: leases.map((lease) => wantId(lease, "a lease")) };
    }
    case Op.leaseTimeToLive: {
      const withKeys = wantBoolean(fields[4], "whether keys are wanted");
      return { requestId, op, deadlineMs, lease: wantId(fields[3], "the lease"), withKeys };
    }
    case Op.compact:
      return { requestId, op, deadlineMs, revision: wantId(fields[3], "the revision") };
    case Op.catalogChange: {
      const expectedVersion = wantCount(fields[3], "the expected version");
      const routes = countedList(fields[4], "routes", limits, operationBudget);
      return {
        requestId,
        op,
        deadlineMs,
        expectedVersion,
        routes: routes.map((route) => toRoute(route, limits)),
      };
    }
    case Op.watch:
      return { requestId, op, deadlineMs, ...toWatch(fields, limits) };
    case Op.watchCancel:
      return { requestId, op, deadlineMs, watchId: wantCount(fields[3], "the watch") };
    case Op.memberList:
      return { requestId, op, deadlineMs, linearizable: wantLinearizable(fields[3]) };
    case Op.memberChange:
      return { requestId, op, deadlineMs, change: membersChangeOf(fields) };
    case Op.leaderTransfer:
      return { requestId, op, deadlineMs, to: transferTargetOf(fields) };
    case Op.leaderLeasesSet:
      return { requestId, op, deadlineMs, marginPercent: marginOf(fields) };
    case Op.leaderLeasesShow:
    case Op.leaseList:
    case Op.sessionClose:
    case Op.sessionKeepAlive:
    case Op.catalog:
      return { requestId, op, deadlineMs };
  }
}

function wantPredecessor(value: unknown, requestId: number): number {
  const predecessor = wantCount(value, "the predecessor");
  if (predecessor < requestId) return predecessor;
  throw new RequestFault(`the predecessor is ${predecessor}: a number below ${requestId} is expected`);
}

function wantLeaseId(value: unknown): bigint {
  const id = Buffer.isBuffer(value) && value.length === LEASE_BYTES ? value.readBigInt64BE() : 0n;
  if (id !== 0n) return id;
  throw new RequestFault(`the lease's id is ${describe(value)}: 8 bytes are expected, not all zero`);
}

function wantPageCursor(value: unknown): Buffer {
  if (Buffer.isBuffer(value) && value.length >= LEASE_BYTES) return value;
  throw new RequestFault(`the page is ${describe(value)}: nil is expected, or what the last reply gave`);
}

function wantLinearizable(value: unknown): boolean {
  if (value === 0 || value === 1) return value === 0;
  throw new RequestFault(`the consistency is ${describe(value)}: 0 (linearizable) or 1 (serializable)`);
}

/** Decodes a list whose elements count toward the frame's operation limit. */
function countedList(
  value: unknown,
  name: "leases" | "routes" | "changes",
  limits: Limits,
  operationBudget: { left: number },
): readonly unknown[] {
  const items = wantArray(value, `the ${name}`);
  const limit = limits.operationsInTxn;
  if (items.length > limit) {
    throw new RequestFault(`the request has ${items.length} ${name}, the cluster takes ${limit}`, { limit });
  }
  operationBudget.left -= items.length;
  return items;
}

function toRoute(value: unknown, limits: Limits): RouteChange {
  const [routeId, start, end, groupId] = wantTuple(value, 4, "a route");
  return {
    routeId: wantCount(routeId, "a route's id"),
    start: wantKey(start, limits),
    end: end === null ? null : wantKey(end, limits),
    groupId: wantId(groupId, "a route's group"),
  };
}

function toWatch(
  fields: readonly unknown[],
  limits: Limits,
): Omit<WatchRequest, "requestId" | "op" | "deadlineMs"> {
  const allFlags = WATCH_WANTS_PREVIOUS + WATCH_NO_PUT + WATCH_NO_DELETE + WATCH_PROGRESS;
  const flags = wantCount(fields[7], "the flags", allFlags);
  const noPut = (flags & WATCH_NO_PUT) !== 0;
  const noDelete = (flags & WATCH_NO_DELETE) !== 0;
  if (noPut && noDelete) throw new RequestFault("a watch with both noPut and noDelete would report nothing");
  return {
    watchId: wantCount(fields[3], "the watch"),
    range: wantRange(fields[4], fields[5], limits),
    fromRevision: wantCount(fields[6], "the revision to begin at"),
    wantPrevious: (flags & WATCH_WANTS_PREVIOUS) !== 0,
    noPut,
    noDelete,
    progress: (flags & WATCH_PROGRESS) !== 0,
  };
}
