// Decides which changes of one key are taken back (F17). An undo takes back one revision (`runFrom`), an undelete the
// last matching deletion (`lastDeletion`), and a revert the last run of matching changes (`lastRun`). A change is
// "selected" if it matches the query's author and revisions. A `Version` whose `version` is 0 is a deletion.
import type { KeyChange } from "@raftkv/protocol/model";
import type { Past, Version } from "@raftkv/store";
import { compareBytes } from "@raftkv/base";
import { isDueMark } from "../state/lease-numbers.js";
import { isOfLock } from "./bookkeeping.js";
import { isOfExpiry, isOfUndo, mayUndoFrom } from "./stamps.js";

/** `runFrom` gives up if the key has changed more often than this since. A revert has no such limit. */
const LATER_MAX = 1_024;

/** The key's changes from `revision` to `last`. Taking them back restores the version before `revision`. */
export interface Run extends Omit<KeyChange, "key"> {
  /** It is set if somebody else has renewed the key's time to live during the run, or after it. */
  readonly wasTouched?: true;
  /** A selected change before the run, which stays because somebody else's write lies between the two. */
  readonly remaining?: number;
}

/** A search walks from a key's latest version back to the first revision of the query. */
export interface Search {
  readonly past: Past;
  readonly toRevision: number;
  readonly isSelected: (change: Version) => boolean;
  /** Like `Past.back`, but it yields, and returns null below the query's first revision or once it is stopped. */
  readonly back: (from: Version, revision: number) => Promise<Version | null>;
  readonly valueOf: (change: Version) => Uint8Array;
}

/** What a search has found in one key so far. A stopped search can go on from it. Revisions are 0 for none. */
export class Walk {
  /** The walk goes from new to old, and has yet to visit the changes up to this revision. */
  upTo = Infinity;
  /** The key's last change. */
  last = 0;
  /** The oldest selected change so far that still stands. */
  firstSelected = 0;
  /** The oldest selected change so far that an undo has taken back. */
  firstUndone = 0;
  /** The undo whose reverted changes the walk is passing. They end at the state that the undo restored. */
  undo = 0;
  /** Whether a change that is not selected came after the run. */
  isOverwritten = false;
  /** Whether the walk has passed the run, and only looks for a selected change that remains. */
  isBeforeRun = false;
  lastTouch = 0;
}

/** Returns the key's last selected deletion. The key may have changed since. */
export async function lastDeletion(
  latest: Version,
  { back, isSelected, toRevision }: Search,
  walk = new Walk(),
): Promise<Run | null> {
  let change = await back(latest, Math.min(walk.upTo, toRevision));
  while (change !== null) {
    const isDeletion: boolean = change.version === 0;
    if (isDeletion && isSelected(change)) return { revision: change.modRevision };
    // No deletion lies between a key's creation and its later versions.
    walk.upTo = (isDeletion ? change.modRevision : change.createRevision) - 1;
    change = await back(change, walk.upTo);
  }
  return null;
}

/**
 * Returns the key's last run of selected changes. A change that is not selected ends a run, unless it is an expiry, a
 * touch, an undo, or a change that an undo took back. If the run was overwritten or wholly undone, the result has no
 * `last`, so a revert will not write the key.
 *
 * In these examples the oldest change comes first, and the selected changes are in capitals:
 *
 *   a B C                  { revision: B, last: C }
 *   a B C d                { revision: B }                              the run was overwritten
 *   a B c D                { revision: D, last: D, remaining: B }       c may build on B
 *   a B c (undo of c)      { revision: B, last: undo }                  c does not count
 *   a B (undo of B)        { revision: B }                              the run was wholly undone
 */
export async function lastRun(latest: Version, search: Search, walk = new Walk()): Promise<Run | null> {
  const { back, isSelected, past } = search;
  let change = await back(latest, Math.min(walk.upTo, past.revision));
  if (walk.last === 0 && (change === null || isOfLock(past, change))) return null;
  walk.last ||= change?.modRevision ?? 0;
  let undo = walk.undo === 0 ? null : past.back(latest, walk.undo);
  for (; change !== null; change = await back(change, walk.upTo)) {
    const revision = change.modRevision;
    if (undo !== null && isSameState(search, undo, change)) undo = null;
    const wasTakenBack: boolean = undo !== null;
    if (wasTakenBack) {
      if (!walk.isBeforeRun && isSelected(change)) walk.firstUndone = revision;
    } else if (isSelected(change)) {
      if (walk.isBeforeRun) return { ...runOf(walk), remaining: revision };
      walk.firstSelected = revision;
    } else if (isOfUndo(past.stampOf(change))) undo = change;
    else if (isTouch(search, change)) walk.lastTouch ||= revision;
    else if (!isOfExpiry(past.stampOf(change))) {
      if (walk.firstSelected + walk.firstUndone > 0) walk.isBeforeRun = true;
      else walk.isOverwritten = true;
    }
    walk.undo = undo?.modRevision ?? 0;
    walk.upTo = revision - 1;
  }
  return walk.firstSelected + walk.firstUndone === 0 ? null : runOf(walk);
}

function runOf({ firstSelected, firstUndone, isOverwritten, last, lastTouch }: Walk): Run {
  if (firstSelected === 0 || isOverwritten) return { revision: firstSelected || firstUndone };
  return { revision: firstSelected, last, ...(lastTouch > firstSelected && { wasTouched: true }) };
}

/** The history does not mark a touch, so any write counts that leaves a key with a time to live its value. */
function isTouch({ past, valueOf }: Search, change: Version): boolean {
  const before = isDueMark(change.lease) ? past.back(change, change.modRevision - 1) : null;
  return before !== null && isDueMark(before.lease) && compareBytes(valueOf(before), valueOf(change)) === 0;
}

/**
 * Returns the run for undoing the change `target`. It is that change alone, unless undos have since returned the key to
 * it. The run then extends to the key's last change, so that `target` can still be undone.
 *
 * To find out, it follows each undo back to the version that it restored. That may be a later write of an equal value,
 * which must not be overwritten. An undo without a trace counts as a return to the nearest equal version.
 */
export async function runFrom(target: Version, search: Search): Promise<Run> {
  const { back, past } = search;
  const revision = target.modRevision;
  const last = past.lastChange(past.keyOf(target), past.revision);
  if (last === null || !isOfUndo(past.stampOf(last)) || last.modRevision === revision) return { revision };
  /** The undo whose reverted changes the walk is passing. */
  let undo = last;
  for (let later = last, count = 0; later.modRevision > revision && count < LATER_MAX; count += 1) {
    const change = await back(later, later.previous);
    if (change === null) break;
    if (mayUndoFrom(past.stampOf(undo), later.modRevision) && isSameState(search, undo, change)) {
      if (change.modRevision === revision) return { revision, last: last.modRevision };
      if (!isOfUndo(past.stampOf(change))) break;
      undo = change;
    }
    later = change;
  }
  return { revision };
}

function isSameState({ valueOf }: Search, one: Version, other: Version): boolean {
  if (one.version === 0 || other.version === 0) return one.version === other.version;
  return one.lease === other.lease && compareBytes(valueOf(one), valueOf(other)) === 0;
}
