// The calls that list deletions, and take changes back. An "undo" takes back one revision, an "undelete" only its
// deletions, and a "revert" all changes of a period, which `period` first turns into a span of revisions.
//
// `from` is a cursor. Flags travel as counts: `writes` is 0 for a dry run, and `keepsUndos` is 1 if a revert should
// leave the writes of earlier undos alone.
import type { SkipReason } from "@raftkv/client/internal";
import { lacksChanges, readHistory, runUndo, tooEarly } from "@raftkv/client/internal";
import { QUEUES_PREFIX } from "@raftkv/client/queue-layout";
import {
  AHEAD_MS_MAX,
  agoMsOf,
  lastMsOf,
  meansYesterday,
  timestampOf,
} from "@raftkv/node/internal/timestamp";
import { prefixRange, singleKey } from "@raftkv/base";
import type { HistoryPage, HistoryQuery, KeyRange, RevisionSummary, UndoQuery } from "@raftkv/protocol";
import { byteString, defineCall } from "../call.js";
import { Refusal } from "../replies.js";
import type { ConsoleUser, View } from "../console-user.js";

export interface Skipped {
  readonly key: string;
  /** "partly" stands for a key of `RevertResult.partlyReverted`. */
  readonly reason: SkipReason | "partly";
}

const DELETIONS_PAGE = 30;
const KEYS_SHOWN = 10;
const PREVIEW_BYTES = 100;
const TIME_CHARACTERS_MAX = 100;

export function stampOf({ author, isTimeApproximate, timeMs }: RevisionSummary) {
  return { author, isTimeApproximate, timeMs };
}

/** Reads a page from the first part of the query's range that the user may read. The next page continues after it. */
async function readableHistory({ machine, rights, viewer }: View, query: HistoryQuery): Promise<HistoryPage> {
  const range = rights.readable.firstPartOf(query.range);
  if (range === null) return { floor: 0, revision: query.toRevision, revisions: [], next: null };
  const page = await machine.past.history({ ...query, range }, viewer);
  return { ...page, next: page.next ?? range.end };
}

/** Lists the newest revisions up to `revision` that deleted keys under a prefix which are still deleted. */
const deletions = defineCall({
  kind: "read",
  takes: { prefix: "place", revision: "count" },
  async run(user, { prefix, revision }) {
    const range = prefixRange(prefix);
    // The internal keys of queues are hidden, unless the user has opened a queue's own folder.
    const filter = { by: null, isFolded: !prefix.includes(QUEUES_PREFIX) };
    const { hasFolded = false, revisions } = await readHistory(
      (query) => user.read("login", (view) => readableHistory(view, query)),
      { range, fromRevision: 0, toRevision: revision, limit: DELETIONS_PAGE + 1, isDeleted: true, filter },
    );
    const rows = revisions.slice(0, DELETIONS_PAGE).map((summary) => ({
      revision: summary.revision,
      count: summary.deletes,
      keys: summary.keys.slice(0, 3).map(byteString),
      ...stampOf(summary),
    }));
    return { rows, hasFolded, next: revisions[DELETIONS_PAGE]?.revision ?? null };
  },
});

/**
 * Checks or reverts one batch of keys, so that the browser can show progress. Keys that cannot be reverted are skipped,
 * because the user has already seen them in the dry run.
 */
async function takeBack(user: ConsoleUser, query: UndoQuery, writes: number) {
  const isRevert = query.revision === 0 && query.runs !== undefined;
  const needs = isRevert ? query.range : "login";
  // `checkUndo` gives a verdict for each key of one page, and the client's own `runUndo` then writes what it allows.
  const page = await user.read(needs, ({ isWanted, machine, viewer }) =>
    machine.past.checkUndo(query, viewer, isWanted),
  );
  const run = await runUndo(
    {
      // The page is presented as the last one, so that the run stops after it.
      check: () => Promise.resolve({ ...page, next: null }),
      write: (command) => user.write(command, "undo"),
      limits: () => user.service.limits,
    },
    query,
    { isPartial: true, isDryRun: writes === 0, onProgress: null },
  );
  // A revert does not list skipped keys of queues and streams, which would drown out those that need attention.
  const skipped = [
    ...run.skipped.filter(({ reason }) => !isRevert || (reason !== "queue" && reason !== "stream")),
    ...(run.partlyReverted ?? []).map((key) => ({ key, reason: "partly" as const })),
  ];
  const preview = [];
  // `rest` has the changes that could be taken back but were not, as in a dry run.
  for (const { key, last, revision, verdict } of run.rest.slice(0, KEYS_SHOWN)) {
    const currentValue = await previewAt(user, key, last ?? revision);
    const restoredValue = verdict === "expired" ? null : await previewAt(user, key, revision - 1);
    preview.push({ key: byteString(key), values: [currentValue, restoredValue] });
  }
  return {
    restored: run.restored,
    unchanged: run.unchanged,
    preview,
    skippedCount: skipped.length,
    skipped: skipped
      .slice(0, KEYS_SHOWN)
      .map(({ key, reason }): Skipped => ({ key: byteString(key), reason })),
    next: page.next === null ? null : byteString(page.next),
  };
}

async function previewAt(user: ConsoleUser, key: Uint8Array, revision: number) {
  const kv = await user.read(singleKey(key), ({ store }) => store.get(key, { revision }));
  return kv && { start: byteString(kv.value.subarray(0, PREVIEW_BYTES)), bytes: kv.value.length };
}

/** Returns the keys under a prefix that a cursor has not passed. */
function restOf(prefix: Buffer, from: Buffer): KeyRange {
  return { start: from.compare(prefix) > 0 ? from : prefix, end: prefixRange(prefix).end };
}

/** Brings back the keys under a prefix that one revision has deleted. The revision's other changes stay. */
const undelete = defineCall({
  kind: "write",
  takes: { prefix: "place", revision: "count", from: "place", writes: "count" },
  run(user, { from, prefix, revision, writes }) {
    // A revision of 0 would select every deletion in the history.
    const span = { revision: 0, fromRevision: Math.max(1, revision), toRevision: Math.max(1, revision) };
    return takeBack(user, { range: restOf(prefix, from), ...span, by: null }, writes);
  },
});

const undoKey = defineCall({
  kind: "write",
  takes: { revision: "count", key: "key", writes: "count" },
  run(user, { key, revision, writes }) {
    const one = { revision: Math.max(1, revision), fromRevision: 0, toRevision: 0 };
    return takeBack(user, { range: singleKey(key), ...one, by: null, runs: { keepsUndos: false } }, writes);
  },
});

/** Turns two typed times into revisions, so that a revert writes what its check has shown. The zones are the browser's. */
const period = defineCall({
  kind: "read",
  takes: { since: "text", until: "text", sinceZone: "text", untilZone: "text" },
  async run(user, { since, sinceZone, until, untilZone }) {
    const sinceMs = parsePastTime(since, sinceZone);
    // `lastMsOf` extends a time that ends at whole seconds to the end of that second.
    const untilMs = until === "" ? null : parsePastTime(until, untilZone) + lastMsOf(until);
    if (untilMs !== null && untilMs < sinceMs)
      throw new Refusal("INVALID_ARGUMENT", "the period ends before it begins");
    const momentAt = async (timeMs: number) => {
      const moment = await user.read("login", ({ machine, viewer }) =>
        machine.past.timestampOf(timeMs, viewer),
      );
      if ("code" in moment) throw new Refusal(moment.code, moment.message);
      return moment;
    };
    // The millisecond `sinceMs` belongs to the period, so the period starts after the one before it.
    const start = await momentAt(sinceMs - 1);
    const end = await momentAt(untilMs ?? Infinity);
    if (lacksChanges(start)) throw new Refusal("COMPACTED", tooEarly(start, 1).message);
    // A time ago, such as `15m`, never selects the writes of undos, or a repeated revert would take back the first one.
    const keepsUndos = Number(agoMsOf(since) !== null);
    const span = { fromRevision: start.revision + 1, toRevision: end.revision, keepsUndos };
    return { sinceMs, untilMs: untilMs ?? Date.now(), span };
  },
});

/** `timestampOf` returns NaN for a text that is no time, and NaN fails the comparison. */
function parsePastTime(text: string, zone: string): number {
  const timeMs = text.length > TIME_CHARACTERS_MAX ? Number.NaN : timestampOf(text, Date.now(), zone);
  if (timeMs <= Date.now() + AHEAD_MS_MAX && !meansYesterday(text, Date.now(), zone)) return timeMs;
  const message = `"${text}" is not a past time, such as 10m, 09:41 or 2026-01-31 09:41`;
  throw new Refusal("INVALID_ARGUMENT", message);
}

const revert = defineCall({
  kind: "write",
  takes: {
    prefix: "place",
    by: "text",
    fromRevision: "count",
    toRevision: "count",
    keepsUndos: "count",
    from: "place",
    writes: "count",
  },
  run(user, { by, from, fromRevision, keepsUndos, prefix, toRevision, writes }) {
    const range = restOf(prefix, from);
    const span = { revision: 0, fromRevision: Math.max(1, fromRevision), toRevision };
    return takeBack(user, { range, ...span, by: by || null, runs: { keepsUndos: keepsUndos > 0 } }, writes);
  },
});

export const PAST_CALLS = { deletions, period, revert, undelete, undoKey };
