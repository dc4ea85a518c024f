import type { HistoryQuery, KeyRange } from "@raftkv/protocol/model";
import type { Past, Version } from "@raftkv/store";
import { isSingleKey, tunable } from "@raftkv/base";
import type { QueryBookmarks } from "./bookmarks.js";

/** A summary names this many of its revision's keys. */
const KEYS_SHOWN = 10;
/** A page ends after it has visited this many versions, even within a key. */
const PAGE_VERSIONS = tunable(20_000, [3, 50]);

/** The summary of one revision's changes within the queried range. */
export interface Tally {
  /** Any change of the revision, without its value. All of them have the same stamp, which gives time and author. */
  readonly change: Version;
  readonly keys: Uint8Array[];
  puts: number;
  deletes: number;
}

/** The revisions of one key that are to be listed so far. Those up to `upTo` are yet to be visited. */
export interface KeyListing {
  readonly upTo: number;
  readonly listed: readonly number[];
}

/**
 * Summarizes the newest `limit` revisions that changed one page of a range's keys, newest first. `next` is the first
 * key of the next page. The search follows each key's own versions, so changes outside the range cost nothing.
 *
 * `choose` says whether to list a change, to skip it, or to skip it along with the key's older changes. With
 * `isDeleted`, only the keys whose last change is a deletion count.
 */
export async function tallyRevisions(
  past: Past,
  { fromRevision, isDeleted, limit, range, toRevision }: HistoryQuery,
  bookmarks: QueryBookmarks<KeyListing>,
  choose: (change: Version) => "list" | "skip" | "skipKey",
): Promise<{ readonly tallies: readonly Tally[]; readonly next: Uint8Array | null }> {
  const page = await latestIn(past, range, fromRevision);
  let byRevision = new Map<number, Tally>();
  /** Older changes are ignored. It rises once `limit` newer revisions are known. */
  let from = fromRevision;
  let visited = 0;
  for (const latest of page.versions) {
    const key = past.keyOf(latest);
    if (visited >= PAGE_VERSIONS) return { tallies: newest(byRevision, limit), next: key };
    const saved = isDeleted ? undefined : bookmarks.get(latest.key);
    // A compaction may have overtaken the bookmark.
    const bookmark = saved !== undefined && saved.upTo >= past.floor ? saved : undefined;
    const listed = (bookmark?.listed ?? []).flatMap((revision) => {
      const version = past.back(latest, revision);
      return version === null ? [] : past.withoutValue(version);
    });
    // `back` finds the key's last change up to a revision, which must not be below the compaction floor. Below the
    // floor a key has only its live version, which is listed if it is old enough.
    const upTo = bookmark?.upTo ?? (isDeleted ? past.revision : Math.max(toRevision, past.floor));
    let change = past.back(latest, upTo);
    for (;;) {
      visited += 1;
      await past.pause();
      if (change === null || change.modRevision < from || change.modRevision > toRevision) break;
      if (visited > PAGE_VERSIONS) {
        const revisions = listed.map(({ modRevision }) => modRevision);
        bookmarks.set(latest.key, { upTo: Math.max(change.modRevision, past.floor), listed: revisions });
        return { tallies: newest(byRevision, limit), next: key };
      }
      // A change whose `version` is 0 is a deletion.
      const choice = isDeleted && change.version !== 0 ? "skip" : choose(change);
      if (choice === "list") listed.push(past.withoutValue(change));
      const wantsOlderChanges = !isDeleted && choice !== "skipKey" && change.previous >= from;
      if (!wantsOlderChanges || listed.length === limit) break;
      change = past.back(change, change.modRevision - 1);
    }
    if (saved !== undefined) bookmarks.set(latest.key, null);
    for (const one of listed) addToTally(byRevision, one, key);
    // To bound memory, keep only the newest `limit` revisions.
    if (byRevision.size < 2 * limit) continue;
    byRevision = new Map(newest(byRevision, limit).map((tally) => [tally.change.modRevision, tally]));
    from = Math.min(...byRevision.keys());
  }
  return { tallies: newest(byRevision, limit), next: page.next };
}

/** Like `Past.latestIn`, but looks a single key up directly, because a scan must first sort recently written keys. */
export function latestIn(past: Past, range: KeyRange, fromRevision: number): ReturnType<Past["latestIn"]> {
  if (!isSingleKey(range)) return past.latestIn(range, fromRevision);
  const last = past.lastChange(range.start, past.revision);
  return Promise.resolve({ versions: last === null ? [] : [last], next: null });
}

function addToTally(byRevision: Map<number, Tally>, change: Version, key: Uint8Array): void {
  const tally = byRevision.get(change.modRevision) ?? { change, keys: [], puts: 0, deletes: 0 };
  byRevision.set(change.modRevision, tally);
  if (tally.keys.length < KEYS_SHOWN) tally.keys.push(key);
  if (change.version === 0) tally.deletes += 1;
  else tally.puts += 1;
}

function newest(byRevision: ReadonlyMap<number, Tally>, limit: number): Tally[] {
  return [...byRevision.values()].sort((a, b) => b.change.modRevision - a.change.modRevision).slice(0, limit);
}
