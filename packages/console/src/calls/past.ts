import type { SkipReason } from "@raftkv/client/internal";
import { readHistory, runUndo } from "@raftkv/client/internal";
import { prefixRange } from "@raftkv/protocol";
import type { RevisionSummary } from "@raftkv/protocol";
import { byteString, defineCall } from "../call.js";

export interface Skipped {
  readonly key: string;
  readonly reason: SkipReason;
}

const DELETIONS_PAGE = 30;
const SKIPPED_SHOWN = 10;

export function stampOf({ author, isTimeApproximate, timeMs }: RevisionSummary) {
  return { author, isTimeApproximate, timeMs };
}

/** Lists the newest revisions up to `revision` that deleted keys under a prefix which are still deleted. */
const deletions = defineCall({
  kind: "read",
  takes: { prefix: "place", revision: "count" },
  async run(visitor, { prefix, revision }) {
    const range = prefixRange(prefix);
    const { revisions } = await readHistory(
      (query) => visitor.read(range, ({ machine, viewer }) => machine.past.history(query, viewer)),
      { range, fromRevision: 0, toRevision: revision, limit: DELETIONS_PAGE + 1, isDeleted: true },
    );
    const rows = revisions.slice(0, DELETIONS_PAGE).map((summary) => ({
      revision: summary.revision,
      count: summary.deletes,
      keys: summary.keys.slice(0, 3).map(byteString),
      ...stampOf(summary),
    }));
    return { rows, next: revisions[DELETIONS_PAGE]?.revision ?? null };
  },
});

/**
 * Checks or reverts one page of a revision's keys, so that the page can show progress. It skips what it must, because
 * the user has seen those keys in the check.
 */
const undo = defineCall({
  kind: "write",
  takes: { revision: "count", from: "place", writes: "count" },
  async run(visitor, { from, revision, writes }) {
    // Revision 0 would select every deletion in the history.
    const query = {
      range: { start: from, end: null },
      revision: Math.max(1, revision),
      fromRevision: 0,
      toRevision: 0,
      by: null,
    };
    const page = await visitor.read("login", ({ machine, viewer }) => machine.past.checkUndo(query, viewer));
    const { keys, restored, skipped, unchanged } = await runUndo(
      {
        check: () => Promise.resolve({ ...page, next: null }),
        write: (command) => visitor.write(command, "undo"),
        limits: () => visitor.service.limits,
      },
      query,
      { isPartial: true, isDryRun: writes === 0, onProgress: null },
    );
    return {
      restored,
      unchanged,
      keys: keys.map(byteString),
      skippedCount: skipped.length,
      skipped: skipped
        .slice(0, SKIPPED_SHOWN)
        .map(({ key, reason }): Skipped => ({ key: byteString(key), reason })),
      next: page.next === null ? null : byteString(page.next),
    };
  },
});

export const PAST_CALLS = { deletions, undo };
