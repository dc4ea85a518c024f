// Implements the client's `history`, `revisionAt` and three ways to take changes back: `undo` for one revision,
// `undelete` for deletions, and `revert` for all changes of a period. These functions need full keys, so they add and
// strip a namespace's prefix themselves.
//
// All three send an `UndoQuery`, whose fields select the changes to take back:
//
//              revision    fromRevision, toRevision   runs      selects
//   undo       given       0                          set       the changes of that revision
//   undelete   BY_PERIOD   the period                 missing   each key's last deletion in the period
//   revert     BY_PERIOD   the period                 set       the puts and deletions in the period
//
// A bound of 0 leaves the period open at that end. `runs` lets the node select a run of several changes of one key.
import { DEFAULT_LIMITS, HISTORY_REVISIONS_MAX, RaftKvError } from "@raftkv/protocol";
import { isSingleKey } from "@raftkv/base";
import type {
  Author,
  CheckedChange,
  HistoryPage,
  HistoryQuery,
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
import { checkKeysAndOptions, ownRange, toKeyRange } from "../model/key-range.js";
import type { Range } from "../model/key-range.js";
import { keyFromReply } from "../model/key-value.js";
import { NO_OPTIONS } from "../options/option-names.js";
import { REQUEST_OPTIONS, toCallback, toCount, toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { requestOptionsOf } from "../recipes/recipe-client.js";
import { KEYS_SHOWN, readHistory } from "./history.js";
import {
  HISTORY_OPTIONS,
  REVERT_OPTIONS,
  UNDELETE_OPTIONS,
  UNDO_OPTIONS,
  refuseOthers,
  toSwitch,
  toTimeMs,
} from "./past-options.js";
import type {
  HistoryOptions,
  RevertOptions,
  UndeleteOptions,
  UndoOptions,
  UndoRevisionOptions,
} from "./past-options.js";
import { hasConflict, runUndo } from "./undo.js";
import type { UndoResult, UndoSource } from "./undo.js";

const DEFAULT_LIMIT = 100;
const BY_PERIOD = 0;
/** Every cluster begins with this revision, which changes no key. */
const FIRST_REVISION = 1;
/** A dry run reads the values of this many keys, and stops earlier at this size. */
const PREVIEW_KEYS_MAX = 1_000;
const PREVIEW_BYTES_MAX = 16 * 1024 * 1024;

/** An entry holds one revision's changes to the requested keys. */
export interface HistoryEntry<K extends Bytes = Bytes> {
  /** The revision, which `client.undo` takes. */
  readonly revision: number;
  /** When the change was made. It is null, like the author, for a change from before every member ran 0.4.0. */
  readonly time: Date | null;
  /** True while a majority of the members has not agreed on the time, such as just after a restart. */
  readonly isTimeApproximate: boolean;
  /** Who made the change. */
  readonly author: Author | null;
  /** The number of requested keys that the revision wrote. */
  readonly puts: number;
  /** The number of requested keys that the revision deleted. */
  readonly deletes: number;
  /** The first ten of the changed keys. */
  readonly keys: readonly K[];
}

/** The changes to a key or range, from `client.history`. */
export interface HistoryResult<K extends Bytes = Bytes> {
  /** The newest revision comes first. */
  readonly entries: readonly HistoryEntry<K>[];
  /** Whether the limit left older revisions out. */
  readonly more: boolean;
  /** False if older changes may be missing, because they were compacted, or have no time to compare with `since`. */
  readonly isComplete: boolean;
  /** It is set if `fold` has left something out. */
  readonly hasFolded?: true;
}

/** What `client.revert` has done, or would do in a dry run. */
export interface RevertResult<K extends Bytes = Bytes> extends UndoResult<K> {
  /**
   * The keys that go back only as far as somebody else's write, which may build on an earlier selected change. They
   * count as restored or unchanged. The field is absent if there are none.
   */
  readonly partlyReverted?: readonly K[];
  /**
   * In a dry run, the first 1,000 keys or 16 MiB, with their current and restored values. Null means that the key does
   * not exist.
   */
  readonly preview: readonly {
    readonly key: K;
    readonly from: Uint8Array | null;
    readonly to: Uint8Array | null;
  }[];
}

export interface PastContext {
  /** Sends a call without the namespace's prefix. */
  readonly submit: (call: Call, options: RequestOptions) => Promise<unknown>;
  readonly limits: () => Limits | null;
  readonly namespace: Namespace | null;
}

/** Carries details for the CLI: `result` has the skipped keys, and `rest` those that a partial undo would revert. */
class UndoConflictError extends RaftKvError {
  readonly result: UndoResult;
  readonly rest: readonly Bytes[];

  constructor(result: UndoResult, rest: readonly Bytes[]) {
    const { restored, skipped } = result;
    const examples = skipped
      .slice(0, 3)
      .map(({ key, reason }) => `${JSON.stringify(readable(key))} (${reason})`);
    const outcome = restored === 0 ? "nothing was written" : `the undo stopped after ${restored} keys`;
    const skippedText = `${skipped.length} ${skipped.length === 1 ? "key" : "keys"} must be skipped`;
    const revertibleKeys = rest
      .slice(0, KEYS_SHOWN)
      .map((key) => JSON.stringify(readable(key)))
      .join(", ");
    const more = rest.length > KEYS_SHOWN ? ` and ${rest.length - KEYS_SHOWN} more` : "";
    super(
      "UNDO_CONFLICT",
      `${skippedText}, such as ${examples.join(", ")}, so ${outcome}: a partial undo reverts ${revertibleKeys || "no other key"}${more}`,
    );
    this.result = result;
    this.rest = rest;
  }
}

export async function revisionAt(context: PastContext, time: Date, options: RequestOptions): Promise<number> {
  REQUEST_OPTIONS.check("revisionAt", options);
  const moment = await timestampOf(context, "the time", time, options);
  if (moment.isTooEarly) throw tooEarly(moment);
  return moment.revision;
}

export async function history(
  context: PastContext,
  keys: Bytes | Range,
  options: HistoryOptions,
): Promise<HistoryResult> {
  checkKeysAndOptions("history", keys, HISTORY_OPTIONS, options);
  const { asText, range } = prefixedRange(context, keys);
  const limit = toCount("limit", options.limit, DEFAULT_LIMIT);
  if (limit === 0 || limit >= HISTORY_REVISIONS_MAX)
    throw invalid(`limit is ${limit}: 1 to ${HISTORY_REVISIONS_MAX - 1} are allowed`);
  const toRevision = toCount("toRevision", options.toRevision, 0);
  const isDeleted = toSwitch("deleted", options.deleted);
  const since =
    options.since === undefined ? null : await timestampOf(context, "since", options.since, options);
  const fromRevision = (since?.revision ?? 0) + 1;
  const filter = { by: authorOf(options), isFolded: toSwitch("fold", options.fold) };
  const read = (query: HistoryQuery) => context.submit(historyCall(query), options) as Promise<HistoryPage>;
  const { floor, revisions, ...foldingFlag } = await readHistory(
    (query) => read(filter.by !== null || filter.isFolded ? { ...query, filter } : query),
    // The one revision beyond the limit shows whether there are more.
    { range, fromRevision, toRevision, limit: limit + 1, isDeleted },
  );
  const entries = revisions.slice(0, limit).map(({ timeMs, ...entry }) => ({
    ...entry,
    time: timeMs === null ? null : new Date(timeMs),
    keys: entry.keys.map((key) => unprefixedKey(context, key, asText)),
  }));
  // The history is compacted up to `floor`.
  const isUncompacted = floor <= Math.max(FIRST_REVISION, fromRevision - 1);
  const isComplete = isUncompacted && (since === null || !lacksChanges(since));
  return { entries, more: revisions.length > limit, isComplete, ...foldingFlag };
}

export async function undo(
  context: PastContext,
  revision: number,
  options: UndoRevisionOptions,
): Promise<UndoResult> {
  refuseOthers("undo", UNDO_OPTIONS, options);
  UNDO_OPTIONS.check("undo", options);
  if (toCount("the revision", revision, 0) === 0) throw invalid("undo() needs a revision, from 1");
  const { keys = { prefix: "" } } = options;
  checkKeysAndOptions("undo", keys, UNDO_OPTIONS, NO_OPTIONS);
  const { range } = prefixedRange(context, keys);
  const query = { range, revision, fromRevision: 0, toRevision: 0, by: null, runs: { keepsUndos: false } };
  return (await takeBack(context, query, false, options)).result;
}

export async function undelete(
  context: PastContext,
  keys: Bytes | Range,
  options: UndeleteOptions,
): Promise<UndoResult> {
  refuseOthers("undelete", UNDELETE_OPTIONS, options);
  checkKeysAndOptions("undelete", keys, UNDELETE_OPTIONS, options);
  const { asText, range } = prefixedRange(context, keys);
  if (options.since === undefined && !isSingleKey(range))
    throw invalid('undelete() of a range needs "since", or every deletion in the history would be reverted');
  const query = { range, revision: BY_PERIOD, by: authorOf(options), ...(await periodOf(context, options)) };
  return (await takeBack(context, query, asText, options)).result;
}

/** Reads a key of the namespace at a revision. */
type ValueReader = (key: Bytes, options: RequestOptions & { revision: number }) => Promise<Uint8Array | null>;

export async function revert(
  context: PastContext,
  keys: Bytes | Range,
  options: RevertOptions,
  valueAt: ValueReader,
): Promise<RevertResult> {
  refuseOthers("revert", REVERT_OPTIONS, options);
  checkKeysAndOptions("revert", keys, REVERT_OPTIONS, options);
  const { asText, range } = prefixedRange(context, keys);
  const firstRevision = toCount("fromRevision", options.fromRevision, 0);
  const lastRevision = toCount("toRevision", options.toRevision, 0);
  if ((options.since === undefined) === (firstRevision === 0))
    throw invalid('revert() needs either "since" or "fromRevision"');
  if (options.until !== undefined && lastRevision !== 0)
    throw invalid('revert() takes either "until" or "toRevision"');
  if (lastRevision !== 0 && lastRevision < firstRevision)
    throw invalid("the last revision is before the first");
  const selection = {
    range,
    by: authorOf(options),
    runs: { keepsUndos: toSwitch("keepUndos", options.keepUndos) },
  };
  // People give the time of the first bad change, so that millisecond belongs to the period.
  const period = await periodOf(context, options, 1);
  const query = {
    ...selection,
    revision: BY_PERIOD,
    fromRevision: firstRevision || period.fromRevision,
    toRevision: lastRevision || period.toRevision,
  };
  const { rest, result } = await takeBack(context, query, asText, options);
  return { ...result, preview: await previewOf(context, rest, { asText, options, valueAt }) };
}

/** Reads the current and the restored values of the first of `changes`, which have not been reverted. */
async function previewOf(
  context: PastContext,
  changes: readonly CheckedChange[],
  { asText, options, valueAt }: { asText: boolean; options: RevertOptions; valueAt: ValueReader },
): Promise<RevertResult["preview"]> {
  const preview = [];
  let bytes = 0;
  for (const change of changes.slice(0, PREVIEW_KEYS_MAX)) {
    const key = unprefixedKey(context, change.key, asText);
    const read = (revision: number) =>
      valueAt(unprefixedKey(context, change.key, false), { ...requestOptionsOf(options), revision });
    // A key's reverted changes run from `revision` to `last`, so the value to restore is the one just before them.
    const [from, to] = await Promise.all([
      read(change.last ?? change.revision),
      change.verdict === "expired" ? null : read(change.revision - 1),
    ]);
    preview.push({ key, from, to });
    bytes += (from?.length ?? 0) + (to?.length ?? 0);
    if (bytes >= PREVIEW_BYTES_MAX) break;
  }
  return preview;
}

function authorOf({ by }: { readonly by?: string | undefined }): string | null {
  return by === undefined ? null : toText("by", by);
}

/** Converts `since` and `until` into revisions, where 0 means no bound. `since` is moved back by `earlierMs`. */
async function periodOf(
  context: PastContext,
  options: UndeleteOptions,
  earlierMs = 0,
): Promise<Pick<UndoQuery, "fromRevision" | "toRevision">> {
  const { since, until } = options;
  if (since !== undefined && until !== undefined && toTimeMs("until", until) < toTimeMs("since", since))
    throw invalid('"until" is before "since"');
  const sinceMoment =
    since === undefined ? null : await timestampOf(context, "since", since, options, earlierMs);
  if (sinceMoment !== null && lacksChanges(sinceMoment)) throw tooEarly(sinceMoment, earlierMs);
  const untilMoment = until === undefined ? null : await timestampOf(context, "until", until, options);
  if (untilMoment !== null && lacksChanges(untilMoment)) throw tooEarly(untilMoment);
  return {
    fromRevision: sinceMoment === null ? 0 : sinceMoment.revision + 1,
    toRevision: untilMoment?.revision ?? 0,
  };
}

/**
 * Runs an undo, undelete or revert. Throws UNDO_CONFLICT if skipped keys have stopped it. `rest` has the changes that
 * could have been reverted but were not, as in a dry run.
 */
async function takeBack(
  context: PastContext,
  query: UndoQuery,
  asText: boolean,
  options: UndoOptions,
): Promise<{ readonly result: UndoResult; readonly rest: readonly CheckedChange[] }> {
  const isPartial = toSwitch("partial", options.partial);
  const isDryRun = toSwitch("dryRun", options.dryRun);
  const onProgress = toCallback("onProgress", options.onProgress);
  const check = (page: UndoQuery) => context.submit(undoCheckCall(page), options) as Promise<UndoPage>;
  const source: UndoSource = {
    check,
    write: (step) => context.submit(undoCall(step), options) as Promise<UndoOutcome>,
    limits: () => context.limits() ?? DEFAULT_LIMITS,
  };
  const { partlyReverted, rest, ...prefixedResult } = await runUndo(source, query, {
    isPartial,
    isDryRun,
    onProgress,
  });
  const skipped = prefixedResult.skipped.map(({ key, reason }) => ({
    key: unprefixedKey(context, key, asText),
    reason,
  }));
  const result = {
    ...prefixedResult,
    keys: prefixedResult.keys.map((key) => unprefixedKey(context, key, asText)),
    skipped,
    ...(partlyReverted && {
      partlyReverted: partlyReverted.map((key) => unprefixedKey(context, key, asText)),
    }),
  };
  if (isPartial || isDryRun || !hasConflict(query, prefixedResult.skipped)) return { rest, result };
  throw new UndoConflictError(
    result,
    rest.map(({ key }) => unprefixedKey(context, key, asText)),
  );
}

/** Asks the cluster for the last revision up to a time. `name` is the option's name for error messages. */
function timestampOf(
  { submit }: PastContext,
  name: string,
  time: Date,
  options: RequestOptions,
  earlierMs = 0,
): Promise<Moment> {
  return submit(revisionAtCall(Math.max(0, toTimeMs(name, time) - earlierMs)), options) as Promise<Moment>;
}

/**
 * Returns whether changes after this time may be missing from the history. A time before the cluster's first change is
 * also "too early", but nothing after it is missing.
 */
export function lacksChanges({ isTooEarly, revision }: Moment): boolean {
  return isTooEarly && revision > FIRST_REVISION;
}

/** Returns the COMPACTED error for a time before the history begins. */
export function tooEarly({ nextMs, revision }: Moment, marginMs = 0): RaftKvError {
  const begins =
    nextMs === null
      ? "no change in the history has a time yet: name a revision"
      : `the history's times begin at ${new Date(nextMs + marginMs).toISOString()}: name that time or a later one`;
  const older = revision > FIRST_REVISION ? ", or take older data from a backup" : "";
  return new RaftKvError("COMPACTED", begins + older, { floor: revision + 1 });
}

function prefixedRange({ namespace }: PastContext, keys: Bytes | Range): ReturnType<typeof toKeyRange> {
  const { asText, range } = toKeyRange(keys);
  return { asText, range: namespace?.range(range) ?? ownRange(range) };
}

function unprefixedKey({ namespace }: PastContext, key: Uint8Array, asText: boolean): Bytes {
  return keyFromReply(key.subarray(namespace?.prefix.length ?? 0), asText);
}
