// This module reads the data that survives when a cluster has lost its majority (R37). The preview without --yes and
// the recovery both read it here, so the recovery keeps what the preview has promised.
import { SnapshotFileParser } from "@raftkv/store";
import type { Checkpoint } from "@raftkv/store";
import type { Frame } from "raft-ts";
import { isDamage } from "../backup/errors.js";
import type { Folder } from "../backup/format/folder.js";
import type { Stored } from "../backup/format/names.js";
import { entriesAfter } from "../backup/replay/entries.js";
import { isNewer } from "./survivor-log.js";
import type { Position, SurvivorLog } from "./survivor-log.js";

/** A committed state from which the walk can begin. */
export interface Start extends Position {
  /** Null for the survivor's own store. */
  readonly snapshot: Stored | null;
  /** Null if the store has had no checkpoint yet. */
  readonly head: Checkpoint | null;
}

export interface Remains {
  /** The survivor's store, or null if it cannot be used. */
  readonly store: Start | null;
  readonly logs: readonly SurvivorLog[];
  readonly backup: {
    readonly folder: Folder;
    readonly snapshots: readonly Stored[];
    readonly logs: readonly Stored[];
  } | null;
}

/** Yields the survivor's store and the backup's snapshots whose beginning can be read, the newest first. */
export async function* startsIn({ backup, store }: Remains): AsyncGenerator<Start> {
  let own = store;
  for (const snapshot of backup?.snapshots.toReversed() ?? []) {
    if (own !== null && own.index >= snapshot.index) {
      yield own;
      own = null;
    }
    const head = await headOf(backup?.folder as Folder, snapshot).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
    });
    if (head) yield { index: head.index, term: head.term, snapshot, head };
  }
  if (own !== null) yield own;
}

async function headOf(folder: Folder, snapshot: Stored): Promise<Checkpoint | null> {
  const parser = new SnapshotFileParser(snapshot.name, { chunk: () => undefined });
  for await (const part of folder.snapshotFile(snapshot)) {
    parser.push(part);
    if (parser.head !== null) break;
  }
  return parser.head;
}

/** The source is an object of the backup, or a survivor's log. */
export type Take = (frames: readonly Frame[], source: Stored | SurvivorLog) => Promise<void> | void;

/**
 * Passes every entry that continues `start` to `take`, and returns where they end. The backup holds only committed
 * entries, so it goes first. A log continues it only if it holds the same last entry, and may bridge its gaps.
 */
export async function walk({ backup, logs }: Remains, start: Position, take: Take): Promise<Position> {
  let at: Position = { index: start.index, term: start.term };
  const step: Take = async (frames, source) => {
    const { index, term } = frames.at(-1) ?? at;
    await take(frames, source);
    at = { index, term };
  };
  const newestFirst = logs.toSorted((one, other) => (isNewer(one.end, other.end) ? -1 : 1));
  for (let from = -1; at.index > from;) {
    from = at.index;
    // A damaged object is a gap like any other, and the survey reports the entries that stay out of reach.
    const batches = backup === null ? [] : entriesAfter(backup.folder, backup.logs, at, () => undefined);
    for await (const { frames, object } of batches) await step(frames, object);
    const log = newestFirst.find((one) => one.holds(at));
    const bridge = backup?.logs.find(({ first }) => first > at.index)?.first ?? Infinity;
    if (log !== undefined && log.end.index > at.index)
      await log.entries(at.index, bridge, (frames) => step(frames, log));
  }
  return at;
}
