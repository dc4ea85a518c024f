// The procedure that `undo` (one revision), `undelete` (deletions) and `revert` (all changes of a period) share. The
// cluster gives each selected key a verdict: "restore" if the change can be taken back, "done" if the key is already in
// the wanted state, or else the reason to skip the key.
import { QUEUE_KEY, tunable } from "@raftkv/base";
import { byteString } from "@raftkv/protocol";
import type { CheckedChange, Limits, Undo, UndoOutcome, UndoPage, UndoQuery } from "@raftkv/protocol";
import type { Bytes } from "../base/bytes.js";
import { asBuffer } from "../base/key-value-forms.js";
import { KEYS_SHOWN } from "./history.js";

/** One command reverts at most this many changes, and restores values of at most this size. */
const STEP_CHANGES_MAX = tunable(1_000, [1, 3]);
const STEP_VALUE_BYTES_MAX = 4 * 1024 * 1024;
const STEP_KEY_BYTES_MAX = 256 * 1024;
/** Matches the temporary keys of `raftkv bench`, which nobody wants back. */
const BENCH_KEY = /(?:^|\/)bench-[0-9a-f]{12}\/\d+$/;

/**
 * Why an undo leaves a key alone: it has changed since, its time to live is over, it has or had a lease, it belongs to
 * a stream or queue, its history was compacted meanwhile, or the user may not write it.
 */
export type SkipReason = "changed" | "expired" | "lease" | "stream" | "queue" | "compacted" | "denied";

/** What an undo has done, or would do in a dry run. */
export interface UndoResult<K extends Bytes = Bytes> {
  /** The number of keys that were reverted, or that would be in a dry run. */
  readonly restored: number;
  /** The first ten of these keys. */
  readonly keys: readonly K[];
  /** The revisions that the undo made, which can be undone in turn. */
  readonly revisions: readonly number[];
  /** The number of keys that were in the wanted state already, for example after an interrupted undo. */
  readonly unchanged: number;
  /** The keys that were left alone, each with the reason. */
  readonly skipped: readonly { readonly key: K; readonly reason: SkipReason }[];
}

/** `rest` has the changes that could be reverted, and were not, because of a dry run or a conflict. */
export interface UndoRun extends UndoResult<Uint8Array> {
  readonly rest: readonly CheckedChange[];
  /** See `RevertResult.partlyReverted`. */
  readonly partlyReverted?: readonly Uint8Array[];
}

/**
 * Returns whether a skipped key is a conflict for `revert`. Skipping keys that changed later, queues and streams is
 * intended. Any other skipped key would keep the value that the caller wants to remove.
 */
export function stopsRevert({ reason }: { readonly reason: SkipReason }): boolean {
  return reason !== "changed" && reason !== "queue" && reason !== "stream";
}

export function isOfBench({ key, reason }: UndoRun["skipped"][number]): boolean {
  return reason === "lease" && BENCH_KEY.test(byteString(key));
}

/** Whether the query is a `revert`'s, which alone names no revision and allows `runs` (several changes of one key). */
function isRevert({ revision, runs }: UndoQuery): boolean {
  return revision === 0 && runs !== undefined;
}

/** Returns whether the skipped keys stop an undo that is not partial. */
export function hasConflict(query: UndoQuery, skipped: UndoRun["skipped"]): boolean {
  // A period may include a bench, whose leased keys must not stop the others.
  return skipped.some(
    (skip) => (query.revision !== 0 || !isOfBench(skip)) && (!isRevert(query) || stopsRevert(skip)),
  );
}

/** How far an undo has come. */
export interface UndoProgress {
  /** The number of keys that have been checked. */
  readonly checked: number;
  /** The number of keys to revert. It is null until all keys are checked. */
  readonly total: number | null;
  /** How many of `total` are finished. */
  readonly done: number;
}

/** Sends the requests of an undo. The client and the console each have an implementation. */
export interface UndoSource {
  check(query: UndoQuery): Promise<UndoPage>;
  write(undo: Undo): Promise<UndoOutcome>;
  limits(): Pick<Limits, "frameBytes" | "operationsInTxn">;
}

export interface UndoMode {
  readonly isPartial: boolean;
  readonly isDryRun: boolean;
  readonly onProgress: ((progress: UndoProgress) => void) | null;
}

/**
 * Checks all selected changes, and then reverts them in atomic steps. The cluster checks each key again as it writes
 * (F14). Unless the undo is partial, it stops at a conflict. A revert also sends the "expired" keys, which the cluster
 * deletes, because they would be gone by now without the reverted changes.
 */
export async function runUndo(source: UndoSource, query: UndoQuery, mode: UndoMode): Promise<UndoRun> {
  const { isDryRun, onProgress } = mode;
  // The steps of a revert are always partial, because some skipped keys are no conflict for it (see `stopsRevert`).
  // Whether a conflict stops the whole procedure depends on `mode.isPartial` alone.
  const isPartial = mode.isPartial || isRevert(query);
  const tally = new Tally();
  const { changesToRevert, skipped } = tally;
  for await (const { changes } of pages(source, query)) {
    for (const change of changes) tally.addChecked(change, query);
    onProgress?.({ checked: tally.checked, total: null, done: tally.done });
  }
  if (isDryRun)
    return tally.result(
      changesToRevert.map(({ key }) => key),
      changesToRevert,
    );
  const waiting = new Set(steps(changesToRevert, source.limits()));
  let refusedInARow = 0;
  for (const changes of waiting) {
    if (!mode.isPartial && hasConflict(query, skipped)) break;
    waiting.delete(changes);
    try {
      tally.addWritten(changes, await source.write({ kind: "undo", changes, isPartial }), { isPartial });
    } catch (error) {
      // The other steps may free some of the quota, so this one goes to the end, where the loop meets it again (F19).
      if ((error as { code?: unknown }).code !== "QUOTA_EXCEEDED" || refusedInARow++ >= waiting.size)
        throw error;
      waiting.add(changes);
      continue;
    }
    refusedInARow = 0;
    onProgress?.({ checked: tally.checked, total: changesToRevert.length, done: tally.done });
  }
  return tally.result(tally.restoredKeys, [...waiting].flat());
}

/** Sorts the keys of one undo by their verdicts, first those of the check and then those of the writes. */
class Tally {
  checked = 0;
  readonly skipped: { key: Uint8Array; reason: SkipReason }[] = [];
  readonly changesToRevert: CheckedChange[] = [];
  /** How many of `changesToRevert` have been sent. */
  done = 0;
  readonly restoredKeys: Uint8Array[] = [];
  #unchanged = 0;
  #previousKey: Uint8Array | null = null;
  readonly #keysWithRemains: Uint8Array[] = [];
  readonly #revisions: number[] = [];
  readonly #cancelledChanges: CheckedChange[] = [];

  addChecked(change: CheckedChange, query: UndoQuery): void {
    const { key, verdict } = change;
    // A key comes a second time if a selected change remains before its run.
    const isRepeated = this.#previousKey !== null && asBuffer(key).equals(this.#previousKey);
    this.#previousKey = key;
    if (isRepeated) return void this.#keysWithRemains.push(key);
    const isOfQueue = verdict !== "stream" && QUEUE_KEY.test(byteString(key));
    // A revert does not count the keys of a job that was added and finished within the period as unchanged keys.
    if (verdict === "done" && isOfQueue && isRevert(query)) return;
    this.checked += 1;
    if (verdict === "done") this.#unchanged += 1;
    // A restored job could run twice, or beside its own later state (F15).
    else if (isOfQueue) this.skipped.push({ key, reason: "queue" });
    else if (verdict === "restore" || (verdict === "expired" && isRevert(query)))
      this.changesToRevert.push(change);
    else this.skipped.push({ key, reason: verdict });
  }

  addWritten(
    changes: readonly CheckedChange[],
    { revision, verdicts }: UndoOutcome,
    { isPartial }: { readonly isPartial: boolean },
  ): void {
    const skippedBefore = this.skipped.length;
    for (const [at, { key }] of changes.entries()) {
      const verdict = verdicts[at] ?? "changed";
      if (verdict === "done") this.#unchanged += 1;
      else if (verdict !== "restore") this.skipped.push({ key, reason: verdict });
    }
    // Unless the step is partial, the cluster has written none of its keys if it has skipped one.
    const restorableChanges = changes.filter((_, at) => verdicts[at] === "restore");
    if (!isPartial && this.skipped.length > skippedBefore) this.#cancelledChanges.push(...restorableChanges);
    else if (restorableChanges.length > 0) {
      this.restoredKeys.push(...restorableChanges.map(({ key }) => key));
      this.#revisions.push(revision);
    }
    this.done += changes.length;
  }

  result(keys: readonly Uint8Array[], unsent: readonly CheckedChange[]): UndoRun {
    const skippedNames = new Set(this.skipped.map(({ key }) => byteString(key)));
    const partlyReverted = this.#keysWithRemains.filter((key) => !skippedNames.has(byteString(key)));
    return {
      ...(partlyReverted.length > 0 && { partlyReverted }),
      restored: keys.length,
      keys: keys.slice(0, KEYS_SHOWN),
      revisions: this.#revisions,
      unchanged: this.#unchanged,
      skipped: this.skipped,
      rest: this.#cancelledChanges.concat(unsent),
    };
  }
}

async function* pages(source: UndoSource, firstQuery: UndoQuery): AsyncGenerator<UndoPage, void, void> {
  for (let query = firstQuery; ;) {
    const page = await source.check(query);
    yield page;
    if (page.next === null) return;
    query = { ...firstQuery, range: { ...firstQuery.range, start: page.next }, toRevision: page.revision };
  }
}

/** Splits the changes into groups that each fit in one command. */
function* steps(
  changes: readonly CheckedChange[],
  limits: ReturnType<UndoSource["limits"]>,
): Generator<CheckedChange[]> {
  const changesMax = Math.min(STEP_CHANGES_MAX, limits.operationsInTxn);
  const keyBytesMax = Math.min(STEP_KEY_BYTES_MAX, limits.frameBytes / 4);
  let step: CheckedChange[] = [];
  let keyBytes = 0;
  let valueBytes = 0;
  for (const change of changes) {
    const exceedsBytes =
      keyBytes + change.key.length > keyBytesMax || valueBytes + change.bytes > STEP_VALUE_BYTES_MAX;
    if (step.length === changesMax || (exceedsBytes && step.length > 0)) {
      yield step;
      step = [];
      keyBytes = 0;
      valueBytes = 0;
    }
    step.push(change);
    keyBytes += change.key.length;
    valueBytes += change.bytes;
  }
  if (step.length > 0) yield step;
}
