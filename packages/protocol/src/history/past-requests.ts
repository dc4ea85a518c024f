// These requests read the history and revert changes. The `…Request` functions encode them for a client, and the
// `want…` functions validate and decode them on a node. Fields 0 to 2 are the id, the operation and the deadline. A
// query's tenth field is optional, because it needs protocol version 6.
import { rangeToWire } from "../key-range.js";
import type { Limits } from "../limits.js";
import type { HistoryQuery, KeyChange, Undo, UndoQuery } from "../model.js";
import { Op } from "../op.js";
import type { WireRequest } from "../op.js";
import { RequestFault, wantBoolean, wantCount, wantId, wantTuple } from "../request/request-fault.js";
import { wantKey, wantRange } from "../transaction/transaction-decode.js";
import { describe } from "../wire/values.js";

/** The most revisions in one page. It is one more than a caller may ask for, so that a client can tell if more exist. */
export const HISTORY_REVISIONS_MAX = 1_001;

export function historyRequest(id: number, deadlineMs: number, query: HistoryQuery): WireRequest {
  const { filter, fromRevision, isDeleted, limit, range, toRevision } = query;
  const extra = filter === undefined ? [] : [[filter.by, filter.isFolded]];
  return [
    id,
    Op.history,
    deadlineMs,
    ...rangeToWire(range),
    fromRevision,
    toRevision,
    limit,
    isDeleted,
    ...extra,
  ];
}

/** A "folded" history leaves out the keys of queues and locks. */
export function wantHistoryQuery(fields: readonly unknown[], limits: Limits): HistoryQuery {
  const query = {
    ...wantSpan(fields, limits),
    limit: wantId(fields[7], "the limit", HISTORY_REVISIONS_MAX),
    isDeleted: wantBoolean(fields[8], "whether only deleted keys are wanted"),
  };
  if (fields.length === 9) return query;
  const [by, isFolded] = wantTuple(fields[9], 2, "the filter");
  return { ...query, filter: { by: wantAuthor(by), isFolded: wantBoolean(isFolded, "whether to fold") } };
}

export function revisionAtRequest(id: number, deadlineMs: number, timeMs: number): WireRequest {
  return [id, Op.revisionAt, deadlineMs, timeMs];
}

export function undoCheckRequest(id: number, deadlineMs: number, query: UndoQuery): WireRequest {
  const { by, fromRevision, range, revision, runs, toRevision } = query;
  const extra = runs === undefined ? [] : [runs.keepsUndos];
  return [
    id,
    Op.undoCheck,
    deadlineMs,
    ...rangeToWire(range),
    fromRevision,
    toRevision,
    revision,
    by,
    ...extra,
  ];
}

export function wantUndoQuery(fields: readonly unknown[], limits: Limits): UndoQuery {
  const query = {
    ...wantSpan(fields, limits),
    revision: wantCount(fields[7], "the revision"),
    by: wantAuthor(fields[8]),
  };
  if (fields.length === 9) return query;
  return { ...query, runs: { keepsUndos: wantBoolean(fields[9], "whether undos are kept") } };
}

function wantAuthor(by: unknown): string | null {
  if (by === null || typeof by === "string") return by;
  throw new RequestFault(`the author is ${describe(by)}: a string or nil is expected`);
}

export function undoRequest(id: number, deadlineMs: number, { changes, isPartial }: Undo): WireRequest {
  const items = changes.map(({ key, last, revision }) =>
    last === undefined ? [key, revision] : [key, revision, last],
  );
  return [id, Op.undo, deadlineMs, items, isPartial];
}

/** A "run" stands for all changes of the key from `revision` to `last`. */
export function wantKeyChange(value: unknown, limits: Limits): KeyChange {
  const isRun = Array.isArray(value) && value.length === 3;
  const [key, revision, last] = wantTuple(value, isRun ? 3 : 2, "a change");
  const change = { key: wantKey(key, limits), revision: wantId(revision, "a change's revision") };
  return isRun ? { ...change, last: wantId(last, "a key's last revision") } : change;
}

function wantSpan(
  fields: readonly unknown[],
  limits: Limits,
): Pick<HistoryQuery, "range" | "fromRevision" | "toRevision"> {
  return {
    range: wantRange(fields[3], fields[4], limits),
    fromRevision: wantCount(fields[5], "the first revision"),
    toRevision: wantCount(fields[6], "the last revision"),
  };
}
