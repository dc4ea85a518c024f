// Finds the revision that was current at a time, from the stamps of the history's changes.
import type { Moment } from "@raftkv/protocol/model";
import type { Past, Version } from "@raftkv/store";
import type { Origins } from "../time/origins.js";
import { ambiguityText, readingsOf, soundEras } from "../time/readings.js";
import type { Era } from "../time/readings.js";
import type { Viewer } from "./stamps.js";

/** The refusal of a time that clock errors have given several meanings. Every released client knows its code. */
export interface AmbiguousTime {
  readonly code: "INVALID_ARGUMENT";
  readonly message: string;
}

/** Returns the moment on which all readings of the time agree (F20). */
export async function timestampOf(
  past: Past,
  origins: Origins,
  timeMs: number,
  viewer: Viewer,
): Promise<Moment | AmbiguousTime> {
  const { agreed } = origins;
  const moments: Moment[] = [];
  for (const reading of readingsOf(await erasOf(past, agreed), timeMs)) {
    const dateOf = (change: Version): number | null => {
      const stamp = past.stampOf(change);
      const era = agreed.findLastIndex(({ first }) => first <= change.modRevision);
      const isDated = era !== -1 && origins.of(change.modRevision) !== 0;
      return stamp && Math.max(0, stamp.logTimeMs + (isDated ? reading(era) : viewer.originMs));
    };
    moments.push(await search(past, timeMs, dateOf));
  }
  const revisions = moments.map(({ revision }) => revision);
  if (new Set(revisions).size === 1) return moments[0] as Moment;
  return { code: "INVALID_ARGUMENT", message: ambiguityText(revisions) };
}

/** Only the wrong eras need their log times. The last era lasts until now, because the present time counts as right. */
async function erasOf(past: Past, agreed: Origins["agreed"]): Promise<Era[]> {
  const sound = new Set(soundEras(agreed.map(({ originMs }) => originMs)));
  const logTimeFrom = async (revision: number): Promise<number> => {
    const change = await past.firstChangeFrom(Math.max(revision, past.floor));
    return (change && past.stampOf(change))?.logTimeMs ?? -Infinity;
  };
  const eras: Era[] = [];
  for (const [at, { first, originMs }] of agreed.entries()) {
    const last = (agreed[at + 1]?.first ?? Infinity) - 1;
    const span =
      sound.has(at) || last < past.floor
        ? { fromMs: -Infinity, toMs: last === Infinity ? Infinity : -Infinity }
        : { fromMs: await logTimeFrom(first), toMs: await logTimeFrom(last) };
    eras.push({ originMs, ...span, isInTerm: false });
  }
  return eras;
}

/**
 * Searches the changes by halving. Changes without a stamp are older than all others, and their time is unknown.
 * `isTooEarly` means that no dated change is that old.
 */
async function search(
  past: Past,
  timeMs: number,
  dateOf: (change: Version) => number | null,
): Promise<Moment> {
  // The changes below `low` are not later than `timeMs`, and those from `high` on are later.
  let low = Math.max(1, past.floor);
  let high = past.revision + 1;
  let isTooEarly = true;
  let firstLaterChange = { revision: high, timeMs: null as number | null };
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2);
    const change = await past.firstChangeFrom(middle);
    const changedMs = change === null ? null : dateOf(change);
    const isAtOrBefore = change !== null && (changedMs ?? 0) <= timeMs;
    if (isAtOrBefore) {
      low = change.modRevision + 1;
      isTooEarly = changedMs === null;
    } else {
      high = middle;
      if (change !== null) firstLaterChange = { revision: change.modRevision, timeMs: changedMs };
    }
  }
  return {
    revision: (isTooEarly ? firstLaterChange.revision : low) - 1,
    isTooEarly,
    nextMs: firstLaterChange.timeMs,
  };
}
