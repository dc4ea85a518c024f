import type { HistoryPage, HistoryQuery, RevisionSummary } from "@raftkv/protocol";

/** A summary names this many of its revision's keys. */
export const KEYS_SHOWN = 10;

/**
 * Reads a range's history, and returns a summary of each of the newest `limit` revisions. Each page covers a part of
 * the key range, so the summaries of one revision from several pages are merged.
 *
 * In the result, `floor` is the revision up to which the history is compacted. `hasFolded` is set if the query's filter
 * has left out a key of a queue or lock.
 */
export async function readHistory(
  read: (query: HistoryQuery) => Promise<HistoryPage>,
  firstQuery: HistoryQuery,
): Promise<Pick<HistoryPage, "floor" | "hasFolded" | "revisions">> {
  let revisions: RevisionSummary[] = [];
  let hasFolded = false;
  for (let query = firstQuery; ;) {
    const page = await read(query);
    const merged = new Map(revisions.map((summary) => [summary.revision, summary]));
    for (const summary of page.revisions)
      merged.set(summary.revision, joined(merged.get(summary.revision), summary));
    revisions = [...merged.values()].sort((a, b) => b.revision - a.revision).slice(0, firstQuery.limit);
    hasFolded ||= page.hasFolded === true;
    if (page.next === null) return { floor: page.floor, revisions, ...(hasFolded && { hasFolded }) };
    // Once `limit` revisions are known, later pages need not report older ones.
    const fromRevision = revisions[firstQuery.limit - 1]?.revision ?? firstQuery.fromRevision;
    query = {
      ...firstQuery,
      range: { ...firstQuery.range, start: page.next },
      fromRevision,
      // All pages end at the same revision, so that a write between two of them is not reported in part.
      toRevision: page.revision,
    };
  }
}

function joined(earlier: RevisionSummary | undefined, later: RevisionSummary): RevisionSummary {
  if (earlier === undefined) return later;
  const keys = [...earlier.keys, ...later.keys].slice(0, KEYS_SHOWN);
  return { ...later, puts: earlier.puts + later.puts, deletes: earlier.deletes + later.deletes, keys };
}
