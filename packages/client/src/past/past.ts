// The client's calls about the past. They add and strip a namespace's prefix themselves, because they need whole keys.
import { DEFAULT_LIMITS, HISTORY_REVISIONS_MAX, RaftKvError, isSingleKey } from "@raftkv/protocol";
import type {
  Author,
  HistoryPage,
  KeyRange,
  Limits,
  Moment,
  Namespace,
  UndoOutcome,
  UndoPage,
  UndoQuery,
} from "@raftkv/protocol";
import type { Bytes } from "../base/bytes.js";
import { invalid } from "../base/invalid.js";
import { readable } from "../base/key-value-forms.js";
import type { Call } from "../calls/call.js";
import { historyCall, revisionAtCall, undoCall, undoCheckCall } from "../calls/past-calls.js";
import { checkKeysAndOptions, ownRange, refuseWiderRange, toKeyRange } from "../model/key-range.js";
import type { Range } from "../model/key-range.js";
import { keyFromReply } from "../model/key-value.js";
import { REQUEST_OPTIONS, toCallback, toCount, toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { readHistory } from "./history.js";
import {
  HISTORY_OPTIONS,
  UNDELETE_OPTIONS,
  UNDO_OPTIONS,
  refuseOthers,
  toSwitch,
  toTimeMs,
} from "./past-options.js";
import type { HistoryOptions, UndeleteOptions, UndoOptions } from "./past-options.js";
import { runUndo } from "./undo.js";
import type { UndoResult, UndoSource } from "./undo.js";

const DEFAULT_LIMIT = 100;
/** Every cluster begins with this revision, which changes no key. */
const FIRST_REVISION = 1;
const ALL_KEYS: KeyRange = { start: new Uint8Array(), end: null };

/** An entry holds one revision's changes to the requested keys. */
export interface HistoryEntry<K extends Bytes = Bytes> {
  readonly revision: number;
  /** It is null, like the author, for a change from before every member ran 0.4.0. */
  readonly time: Date | null;
  /** True while a majority of the members has not agreed on the time, such as just after a restart. */
  readonly isTimeApproximate: boolean;
  readonly author: Author | null;
  readonly puts: number;
  readonly deletes: number;
  /** The first ten of the changed keys. */
  readonly keys: readonly K[];
}

export interface HistoryResult<K extends Bytes = Bytes> {
  /** The newest revision comes first. */
  readonly entries: readonly HistoryEntry<K>[];
  /** Whether the limit left older revisions out. */
  readonly more: boolean;
  /** False if older changes may be missing, because they were compacted, or have no time to compare with `since`. */
  readonly isComplete: boolean;
}

export interface PastContext {
  /** Sends a call without the namespace's prefix. */
  readonly submit: (call: Call, options: RequestOptions) => Promise<unknown>;
  readonly limits: () => Limits | null;
  readonly namespace: Namespace | null;
}

/** The command lists the skipped keys from `result`. */
class UndoConflictError extends RaftKvError {
  readonly result: UndoResult;

  constructor(result: UndoResult) {
    const { restored, skipped } = result;
    const named = skipped
      .slice(0, 3)
      .map(({ key, reason }) => `${JSON.stringify(readable(key))} (${reason})`);
    const outcome = restored === 0 ? "nothing was written" : `the undo stopped after ${restored} keys`;
    const keys = `${skipped.length} ${skipped.length === 1 ? "key" : "keys"} must be skipped`;
    super(
      "UNDO_CONFLICT",
      `${keys}, such as ${named.join(", ")}, so ${outcome}: a partial undo reverts the rest`,
    );
    this.result = result;
  }
}

export async function revisionAt(context: PastContext, time: Date, options: RequestOptions): Promise<number> {
  REQUEST_OPTIONS.check("revisionAt", options);
  const moment = await momentOf(context, "the time", time, options);
  if (moment.isTooEarly) throw tooEarly(moment);
  return moment.revision;
}

export async function history(
  context: PastContext,
  keys: Bytes | Range,
  options: HistoryOptions,
): Promise<HistoryResult> {
  checkKeysAndOptions("history", keys, HISTORY_OPTIONS, options);
  const { asText, range } = wholeRange(context, keys);
  const limit = toCount("limit", options.limit, DEFAULT_LIMIT);
  if (limit === 0 || limit >= HISTORY_REVISIONS_MAX)
    throw invalid(`limit is ${limit}: 1 to ${HISTORY_REVISIONS_MAX - 1} are allowed`);
  const toRevision = toCount("toRevision", options.toRevision, 0);
  const isDeleted = toSwitch("deleted", options.deleted);
  const since = options.since === undefined ? null : await momentOf(context, "since", options.since, options);
  const fromRevision = (since?.revision ?? 0) + 1;
  const { floor, revisions } = await readHistory(
    (query) => context.submit(historyCall(query), options) as Promise<HistoryPage>,
    { range, fromRevision, toRevision, limit: limit + 1, isDeleted },
  );
  const entries = revisions.slice(0, limit).map(({ timeMs, ...entry }) => ({
    ...entry,
    time: timeMs === null ? null : new Date(timeMs),
    keys: entry.keys.map((key) => ownKey(context, key, asText)),
  }));
  const isComplete =
    (since === null || !lacksChanges(since)) && floor <= Math.max(FIRST_REVISION, fromRevision - 1);
  return { entries, more: revisions.length > limit, isComplete };
}

export async function undo(
  context: PastContext,
  revision: number,
  options: UndoOptions,
): Promise<UndoResult> {
  refuseOthers("undo", UNDO_OPTIONS, options);
  UNDO_OPTIONS.check("undo", options);
  if (toCount("the revision", revision, 0) === 0) throw invalid("undo() needs a revision, from 1");
  const range = context.namespace?.range(ALL_KEYS) ?? ALL_KEYS;
  return revert(context, { range, revision, fromRevision: 0, toRevision: 0, by: null }, false, options);
}

export async function undelete(
  context: PastContext,
  keys: Bytes | Range,
  options: UndeleteOptions,
): Promise<UndoResult> {
  refuseOthers("undelete", UNDELETE_OPTIONS, options);
  checkKeysAndOptions("undelete", keys, UNDELETE_OPTIONS, options);
  refuseWiderRange("undelete", "restores", keys, {});
  const { asText, range } = wholeRange(context, keys);
  const { since, until } = options;
  const by = options.by === undefined ? null : toText("by", options.by);
  if (since === undefined && !isSingleKey(range))
    throw invalid('undelete() of a range needs "since", or every deletion in the history would be reverted');
  if (since !== undefined && until !== undefined && toTimeMs("until", until) < toTimeMs("since", since))
    throw invalid('"until" is before "since"');
  const first = since === undefined ? null : await momentOf(context, "since", since, options);
  if (first !== null && lacksChanges(first)) throw tooEarly(first);
  const last = until === undefined ? null : await momentOf(context, "until", until, options);
  if (last !== null && lacksChanges(last)) throw tooEarly(last);
  const span = { fromRevision: first === null ? 0 : first.revision + 1, toRevision: last?.revision ?? 0 };
  return revert(context, { range, revision: 0, ...span, by }, asText, options);
}

async function revert(
  context: PastContext,
  query: UndoQuery,
  asText: boolean,
  options: UndoOptions,
): Promise<UndoResult> {
  const [isPartial, isDryRun] = [toSwitch("partial", options.partial), toSwitch("dryRun", options.dryRun)];
  const onProgress = toCallback("onProgress", options.onProgress);
  const source: UndoSource = {
    check: (page) => context.submit(undoCheckCall(page), options) as Promise<UndoPage>,
    write: (step) => context.submit(undoCall(step), options) as Promise<UndoOutcome>,
    limits: () => context.limits() ?? DEFAULT_LIMITS,
  };
  const whole = await runUndo(source, query, { isPartial, isDryRun, onProgress });
  const skipped = whole.skipped.map(({ key, reason }) => ({ key: ownKey(context, key, asText), reason }));
  const result = { ...whole, keys: whole.keys.map((key) => ownKey(context, key, asText)), skipped };
  if (skipped.length > 0 && !isPartial && !isDryRun) throw new UndoConflictError(result);
  return result;
}

function momentOf(
  { submit }: PastContext,
  name: string,
  time: Date,
  options: RequestOptions,
): Promise<Moment> {
  return submit(revisionAtCall(toTimeMs(name, time)), options) as Promise<Moment>;
}

/** A time before the cluster's first change is too early to read at, but no change since then is missing. */
function lacksChanges({ isTooEarly, revision }: Moment): boolean {
  return isTooEarly && revision > FIRST_REVISION;
}

function tooEarly({ nextMs, revision }: Moment): RaftKvError {
  const begins =
    nextMs === null
      ? "no change in the history has a time yet: name a revision"
      : `the history's times begin at ${new Date(nextMs).toISOString()}: name that time or a later one`;
  const older = revision > FIRST_REVISION ? ", or take older data from a backup" : "";
  return new RaftKvError("COMPACTED", begins + older, { floor: revision + 1 });
}

function wholeRange({ namespace }: PastContext, keys: Bytes | Range): ReturnType<typeof toKeyRange> {
  const { asText, range } = toKeyRange(keys);
  return { asText, range: namespace?.range(range) ?? ownRange(range) };
}

function ownKey({ namespace }: PastContext, key: Uint8Array, asText: boolean): Bytes {
  return keyFromReply(key.subarray(namespace?.prefix.length ?? 0), asText);
}
