// Decides which changes of one key are taken back (F17). An undo takes back one revision (`runFrom`), an undelete the
// last matching deletion (`lastDeletion`), and a revert the last run of matching changes (`lastRun`). A change is
// "selected" if it matches the query's author and revisions. A `Version` whose `version` is 0 is a deletion.
import type { KeyChange } from "@raftkv/protocol/model";
import type { Past, Version } from "@raftkv/store";
import { isOfLock } from "./bookkeeping.js";
import { isOfExpiry, isOfUndo } from "./stamps.js";

/** `runFrom` gives up if the key has changed more often than this since. A revert has no such limit. */
const LATER_MAX = 1_024;

/** The key's changes from `revision` to `last`. Taking them back restores the version before `revision`. */
export type Run = Omit<KeyChange, "key">;

/** A search walks from a key's latest version back to the first revision of the query. */
export interface Search {
  readonly past: Past;
  readonly toRevision: number;
  readonly isSelected: (change: Version) => boolean;
  /** Like `Past.back`, but it yields, and returns null below the query's first revision or once it is cancelled. */
  readonly back: (from: Version, revision: number) => Promise<Version | null>;
}

/** Returns the key's last selected deletion. The key may have changed since. */
export async function lastDeletion(
  latest: Version,
  { back, isSelected, toRevision }: Search,
): Promise<Run | null> {
  let change = await back(latest, toRevision);
  while (change !== null) {
    const isDeletion: boolean = change.version === 0;
    if (isDeletion && isSelected(change)) return { revision: change.modRevision };
    // No deletion lies between a key's creation and its later versions.
    const passedRevision: number = isDeletion ? change.modRevision : change.createRevision;
    change = await back(change, passedRevision - 1);
  }
  return null;
}

/**
 * Returns the key's last run of selected changes. A change that is not selected ends a run, unless it is an expiry, an
 * undo, or a change that an undo took back. If the run was overwritten or wholly undone, the result has no `last`, so a
 * revert will not write the key.
 *
 * In these examples the oldest change comes first, and the selected changes are in capitals:
 *
 *   a B C                  { revision: B, last: C }
 *   a B C d                { revision: B }                the run was overwritten
 *   a B c (undo of c)      { revision: B, last: undo }    c does not count
 *   a B (undo of B)        { revision: B }                the run was wholly undone
 */
export async function lastRun(latest: Version, { back, isSelected, past }: Search): Promise<Run | null> {
  const last = await back(latest, past.revision);
  if (last === null || isOfLock(past, last)) return null;
  // The walk goes from new to old.
  /** The revision of the oldest selected change so far that still stands, or 0. */
  let firstSelected = 0;
  /** The revision of the oldest selected change so far that an undo has taken back, or 0. */
  let firstUndone = 0;
  /** Whether a change that is not selected came after the run. */
  let isOverwritten = false;
  /** The undo whose reverted changes the walk is passing. They end at the state that the undo restored. */
  let undo: Version | null = null;
  for (
    let change: Version | null = last;
    change !== null;
    change = await back(change, change.modRevision - 1)
  ) {
    if (undo !== null && isSameState(past, undo, change)) undo = null;
    const wasTakenBack: boolean = undo !== null;
    if (wasTakenBack) {
      if (isSelected(change)) firstUndone = change.modRevision;
      continue;
    }
    if (isSelected(change)) firstSelected = change.modRevision;
    else if (isOfUndo(past.stampOf(change))) undo = change;
    else if (isOfExpiry(past.stampOf(change))) continue;
    else if (firstSelected + firstUndone > 0) break;
    else isOverwritten = true;
  }
  if (firstSelected === 0) return firstUndone === 0 ? null : { revision: firstUndone };
  return isOverwritten ? { revision: firstSelected } : { revision: firstSelected, last: last.modRevision };
}

/**
 * Returns the run for undoing the change `target`. It is that change alone, unless undos have since returned the key to
 * it. The run then extends to the key's last change, so that `target` can still be undone.
 *
 * To find out, it replays the key's later changes on a stack of the revisions that still stand, with `target` at the
 * bottom. A write pushes its revision, and an undo pops what it took back. In the end, only `target` may be left.
 */
export async function runFrom(target: Version, search: Search): Promise<Run> {
  const { back, past } = search;
  const revision = target.modRevision;
  const last = past.lastChange(past.keyOf(target), past.revision);
  // Only an undo that restored the state of `target` can have returned the key to it.
  if (last === null || !isOfUndo(past.stampOf(last)) || !isSameState(past, target, last)) return { revision };
  const laterRevisions = await revisionsAfter(revision, last, search);
  if (laterRevisions === null || laterRevisions.length === 0) return { revision };
  let stack: number[] | null = [revision];
  for (const at of laterRevisions) {
    const change = await back(last, at);
    if (change === null) return { revision };
    if (isOfUndo(past.stampOf(change))) stack = await stackAfterUndo(stack, change, search);
    else stack.push(at);
    if (stack === null) return { revision };
  }
  const areAllTakenBack = stack.length === 1;
  return areAllTakenBack ? { revision, last: last.modRevision } : { revision };
}

/** Lists the key's changes after `revision` up to `last`, oldest first. Returns null if the search gives up. */
async function revisionsAfter(revision: number, last: Version, { back }: Search): Promise<number[] | null> {
  const revisions: number[] = [];
  let change: Version | null = last;
  while (change !== null && change.modRevision !== revision) {
    revisions.push(change.modRevision);
    if (revisions.length > LATER_MAX) return null;
    change = await back(change, change.previous);
  }
  return change === null ? null : revisions.reverse();
}

/**
 * Pops back to the nearest state that equals the undo's. That need not be the bottom one, since a later, intended write
 * may have had the same value. Without such a state, the undo counts as a write. Returns null if the search gives up.
 */
async function stackAfterUndo(
  stack: readonly number[],
  undo: Version,
  { back, past }: Search,
): Promise<number[] | null> {
  let earlier: Version | null = undo;
  for (const rest = stack.slice(0, -1); rest.length > 0; rest.pop()) {
    earlier = await back(earlier, rest.at(-1) ?? 0);
    if (earlier === null) return null;
    if (isSameState(past, earlier, undo)) return rest;
  }
  return [...stack, undo.modRevision];
}

function isSameState(past: Past, one: Version, other: Version): boolean {
  if (one.version === 0 || other.version === 0) return one.version === other.version;
  return one.lease === other.lease && past.valueOf(one).equals(past.valueOf(other));
}
