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
  // No deletion lies between a key's creation and its later versions.
  while (change !== null && !(change.version === 0 && isSelected(change)))
    change = await back(change, (change.version === 0 ? change.modRevision : change.createRevision) - 1);
  return change === null ? null : { revision: change.modRevision };
}

/**
 * Returns the key's last run of selected changes. A change that is not selected ends a run, unless it is an expiry, an
 * undo, or a change that an undo took back. If the run was overwritten or wholly undone, the result has no `last`, so a
 * revert will not write the key.
 */
export async function lastRun(latest: Version, { back, isSelected, past }: Search): Promise<Run | null> {
  const last = await back(latest, past.revision);
  if (last === null || isOfLock(past, last)) return null;
  // The walk goes from new to old. `firstSelected` is the oldest selected change so far, and `firstUndone` the oldest
  // one that was already taken back. `undo` is set while the walk passes the changes which that undo took back.
  let [firstSelected, firstUndone, isOverwritten] = [0, 0, false];
  let undo: Version | null = null;
  for (
    let change: Version | null = last;
    change !== null;
    change = await back(change, change.modRevision - 1)
  ) {
    if (undo !== null && isSameState(past, undo, change)) undo = null;
    if (undo !== null) {
      if (isSelected(change)) firstUndone = change.modRevision;
    } else if (isSelected(change)) firstSelected = change.modRevision;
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
 */
export async function runFrom(target: Version, { back, past }: Search): Promise<Run> {
  const revision = target.modRevision;
  const last = past.lastChange(past.keyOf(target), past.revision);
  if (last === null || !isOfUndo(past.stampOf(last)) || !isSameState(past, target, last)) return { revision };
  const laterRevisions: number[] = [];
  for (
    let next: Version | null = last;
    next?.modRevision !== revision;
    next = await back(next, next.previous)
  )
    if (next === null || laterRevisions.push(next.modRevision) > LATER_MAX) return { revision };
  // Replay the later changes on a stack. A write is pushed. An undo pops back to the nearest equal state, which need
  // not be `target`: it may be a later, intended write of the same value.
  let stack = [revision];
  for (const at of laterRevisions.reverse()) {
    const change = await back(last, at);
    if (change === null) return { revision };
    const poppedStack = isOfUndo(past.stampOf(change)) ? stack.slice(0, -1) : [];
    for (let other: Version | null = change; poppedStack.length > 0; poppedStack.pop()) {
      other = await back(other, poppedStack.at(-1) ?? 0);
      if (other === null) return { revision };
      if (isSameState(past, other, change)) break;
    }
    if (poppedStack.length > 0) stack = poppedStack;
    else stack.push(at);
  }
  // If only `target` is left on the stack, all later changes have been taken back.
  return stack.length === 1 && laterRevisions.length > 0
    ? { revision, last: last.modRevision }
    : { revision };
}

function isSameState(past: Past, one: Version, other: Version): boolean {
  if (one.version === 0 || other.version === 0) return one.version === other.version;
  return one.lease === other.lease && past.valueOf(one).equals(past.valueOf(other));
}
