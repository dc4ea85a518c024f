// Builds the transaction of a release, which commits only if the settings are still those that its plan has seen.
//
// One compare of the whole prefix notices every put, but no deletion. So each key that the plan keeps gets a compare of
// its own. A "large" prefix has too many keys for that. There, a release that only deletes also writes one key again,
// which the compare of the prefix then notices.
import { compare } from "@raftkv/client";
import { NAMESPACED_QUEUE } from "@raftkv/client/internal";
import type { Compare } from "@raftkv/client/internal";
import { spanOf } from "../export/chunks.js";
import type { Change, Plan } from "./plan.js";
import { idOf, isOfQueue, keyOf } from "./stored.js";
import type { Stored } from "./stored.js";

/**
 * The compares avoid at most this many busy ranges, and beyond that none. Each range adds a compare, which counts
 * towards `--max-txn-operations` as the writes do. More ranges also suggest that another release is writing,
 * which the compares must notice.
 */
const BUSY_PARTS_MAX = 100;
/** This matches a stream's name with its zero byte, or a lock's name with the digits that its lease ids share. */
const STREAM_OR_LOCK = /^[^\0]*\0|^.*\/0[\da-f]{6}(?=[\da-f]{7}$)/s;

export interface Guarded {
  readonly compares: readonly Compare[];
  readonly writes: readonly Change[];
}

interface Surroundings {
  readonly prefix: Buffer;
  readonly stored: Stored;
  /** These keys have spoilt earlier attempts. The compares avoid those that the plan does not depend on. */
  readonly busyKeys: ReadonlySet<string>;
  readonly operationsMax: number;
}

export function guarded(plan: Plan, { busyKeys, operationsMax, prefix, stored }: Surroundings): Guarded {
  const { changes, kept } = plan;
  const settings = [...stored.keys.values()].filter(({ kind }) => kind === "setting" || kind === "types");
  const isLarge = settings.length > operationsMax / 2;
  const isUnnoticed = isLarge && changes.every(({ value }) => value === null);
  const writes = isUnnoticed ? [...changes, ...oldestOf(kept, stored)] : changes;
  const parts = busyParts(plan, prefix, busyKeys);
  const unwritten = spansAround(prefix, parts.length > BUSY_PARTS_MAX ? [] : parts).map((span) =>
    compare(span).modRevision.lessThan(stored.revision + 1),
  );
  const comparesMax = isLarge ? Math.max(0, operationsMax - writes.length - unwritten.length) : kept.length;
  const undeleted = kept.slice(0, comparesMax).map(({ key }) => compare(key).version.greaterThan(0));
  return { compares: [...unwritten, ...undeleted], writes };
}

/** A rewritten key blocks the undo of its last change, so the key whose change lies furthest back is chosen. */
function oldestOf(kept: readonly Change[], stored: Stored): Change[] {
  const revisionOf = ({ key }: Change): number => stored.keys.get(idOf(key))?.kv.modRevision ?? 0;
  return kept.toSorted((one, other) => revisionOf(one) - revisionOf(other)).slice(0, 1);
}

/**
 * Returns the start and end of what the compares avoid for each busy key. A stream, a queue or a lock makes new keys all
 * the time, so their whole ranges are avoided. A wider range could hide another release's key.
 */
function busyParts(
  { changes, kept }: Plan,
  prefix: Buffer,
  busyKeys: ReadonlySet<string>,
): [string, string][] {
  if (busyKeys.size === 0) return [];
  const ids = new Set([...changes, ...kept].map(({ key }) => idOf(key)));
  const ends = new Map<string, string>();
  for (const id of busyKeys) {
    const common = (isOfQueue(id) ? NAMESPACED_QUEUE : STREAM_OR_LOCK).exec(id)?.[0] ?? "";
    if (ends.has(common) || ids.has(id)) continue;
    const isOwn = common.length <= prefix.length || [...ids].some((one) => one.startsWith(common));
    if (isOwn) ends.set(id, `${id}\0`);
    else ends.set(common, `${common}\xff`);
  }
  return [...ends].toSorted(([one], [other]) => (one < other ? -1 : 1));
}

function spansAround(prefix: Buffer, parts: readonly [string, string][]): { start: Buffer; end: Buffer }[] {
  const spans = [];
  let from = idOf(prefix);
  // A prefix is text, so its range has an end.
  const last = idOf(spanOf({ prefix }).end as Uint8Array);
  for (const [start, end] of [...parts, [last, last] as const]) {
    if (from < start) spans.push({ start: keyOf(from), end: keyOf(start) });
    if (from < end) from = end;
  }
  return spans;
}
