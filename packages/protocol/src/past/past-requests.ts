// The requests that read the history and revert changes.
import { rangeToWire } from "../key-range.js";
import type { Limits } from "../limits.js";
import type { HistoryQuery, KeyChange, Undo, UndoQuery } from "../model.js";
import { Op } from "../op.js";
import type { WireRequest } from "../request/request-encode.js";
import { RequestFault, wantBoolean, wantCount, wantId, wantTuple } from "../request/request-fault.js";
import { wantKey, wantRange } from "../transaction/transaction-decode.js";
import { describe } from "../wire/values.js";

/** The most revisions in one page. It is one more than a caller may ask for, so that a client can tell if more exist. */
export const HISTORY_REVISIONS_MAX = 1_001;

export function historyRequest(id: number, deadlineMs: number, query: HistoryQuery): WireRequest {
  const { fromRevision, isDeleted, limit, range, toRevision } = query;
  return [id, Op.history, deadlineMs, ...rangeToWire(range), fromRevision, toRevision, limit, isDeleted];
}

export function wantHistoryQuery(fields: readonly unknown[], limits: Limits): HistoryQuery {
  return {
    ...wantSpan(fields, limits),
    limit: wantId(fields[7], "the limit", HISTORY_REVISIONS_MAX),
    isDeleted: wantBoolean(fields[8], "whether only deleted keys are wanted"),
  };
}

export function revisionAtRequest(id: number, deadlineMs: number, timeMs: number): WireRequest {
  return [id, Op.revisionAt, deadlineMs, timeMs];
}

export function undoCheckRequest(id: number, deadlineMs: number, query: UndoQuery): WireRequest {
  const { by, fromRevision, range, revision, toRevision } = query;
  return [id, Op.undoCheck, deadlineMs, ...rangeToWire(range), fromRevision, toRevision, revision, by];
}

export function wantUndoQuery(fields: readonly unknown[], limits: Limits): UndoQuery {
  const by = fields[8];
  if (by !== null && typeof by !== "string")
    throw new RequestFault(`the author is ${describe(by)}: a string or nil is expected`);
  return { ...wantSpan(fields, limits), revision: wantCount(fields[7], "the revision"), by };
}

export function undoRequest(id: number, deadlineMs: number, { changes, isPartial }: Undo): WireRequest {
  return [id, Op.undo, deadlineMs, changes.map(({ key, revision }) => [key, revision]), isPartial];
}

export function wantKeyChange(value: unknown, limits: Limits): KeyChange {
  const [key, revision] = wantTuple(value, 2, "a change");
  return { key: wantKey(key, limits), revision: wantId(revision, "a change's revision") };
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
