// Builds the transaction of a release, which commits only if the settings are still those that its plan has seen.
//
// One compare of the whole prefix notices every put, but no deletion. So each key that the plan keeps gets a compare of
// its own. A "large" prefix has too many keys for that. There, a release that only deletes also writes one key again,
// which the compare of the prefix then notices.
import { compare } from "@raftkv/client";
import type { Compare } from "@raftkv/client/internal";
import { spanOf } from "../export/chunks.js";
import type { Change, Plan } from "./plan.js";
import { idOf, keyOf } from "./stored.js";
import type { Stored } from "./stored.js";

/** More parts would take the room of the writes, and are rather the work of another release. */
const BUSY_PARTS_MAX = 100;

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
  const settings = [...stored.keys.values()].filter(({ kind }) => kind === "setting");
  const isLarge = settings.length > operationsMax / 2;
  const isUnnoticed = isLarge && changes.every(({ value }) => value === null);
  const writes = isUnnoticed ? [...changes, ...kept.slice(0, 1)] : changes;
  const parts = busyParts(plan, prefix, busyKeys);
  const unwritten = spansAround(prefix, parts.length > BUSY_PARTS_MAX ? [] : parts).map((span) =>
    compare(span).modRevision.lessThan(stored.revision + 1),
  );
  const room = isLarge ? Math.max(0, operationsMax - writes.length - unwritten.length) : kept.length;
  const undeleted = kept.slice(0, room).map(({ key }) => compare(key).version.greaterThan(0));
  return { compares: [...unwritten, ...undeleted], writes };
}

/** Returns the folders of an id below the prefix, the widest first. A zero byte ends the name of a stream. */
function foldersOf(id: string, prefix: Buffer): string[] {
  return [...id.matchAll(/[/\0]/g)]
    .filter(({ index }) => index >= prefix.length)
    .map(({ index }) => id.slice(0, index + 1));
}

/**
 * Returns the start and end of the widest folder around each busy key that has no key of the plan, or else of the key
 * itself. A lock, a queue or a stream makes new keys all the time, so that avoiding the known ones would not help.
 */
function busyParts(
  { changes, kept }: Plan,
  prefix: Buffer,
  busyKeys: ReadonlySet<string>,
): [string, string][] {
  if (busyKeys.size === 0) return [];
  const ids = new Set([...changes, ...kept].map(({ key }) => idOf(key)));
  const folders = new Set([...ids].flatMap((id) => foldersOf(id, prefix)));
  const ends = new Map<string, string>();
  for (const id of busyKeys) {
    const folder = foldersOf(id, prefix).find((candidate) => !folders.has(candidate));
    if (folder !== undefined && !ids.has(id))
      ends.set(folder, folder.slice(0, -1) + (folder.endsWith("/") ? "0" : "\x01"));
    else if (!ids.has(id)) ends.set(id, `${id}\0`);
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
