import { linkSync, mkdirSync, mkdtempSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { inspectLog } from "raft-ts";
import type { InspectedRecord } from "raft-ts";

const SEGMENT = /^\d{16}\.wal$/;
const ENTRY_TYPES = new Set(["command", "noop", "configuration"]);

/** An entry's term and its location in a segment file. */
export interface EntryPlace {
  readonly term: number;
  readonly file: string;
  readonly offset: number;
  readonly length: number;
}

/** A run of consecutive entries in one node's log, after any overwrites. A snapshot starts a new run. */
interface Stretch {
  /** The position just before the first entry. */
  readonly base: { readonly index: number; readonly term: number };
  readonly entries: Map<number, EntryPlace>;
}

/**
 * Reconstructs the complete log up to entry `index` of the first log. Where a snapshot left a gap, another node's
 * entries fill it, because logs that agree on an entry's index and term are identical up to that entry (thesis §3.5).
 * @param logs for each node, the directories of its current and its removed segments.
 * @param workDir a directory on the same file system, which receives hard links to the segments.
 * @throws {Error} if no log has a required entry.
 */
export async function wholeLog(
  logs: readonly (readonly string[])[],
  index: number,
  workDir: string,
): Promise<ReadonlyMap<number, EntryPlace>> {
  const stretches: Stretch[] = [];
  for (const folders of logs) stretches.push(...(await stretchesOf(folders, workDir)));
  const whole = new Map<number, EntryPlace>();
  let current = stretches[0];
  for (let at = index; at > 0; at -= 1) {
    if (current?.entries.has(at) !== true) {
      const next = whole.get(at + 1);
      const base = current?.base;
      current = stretches.find(({ entries }) =>
        next === undefined
          ? entries.get(at)?.term === base?.term
          : entries.has(at) && entries.get(at + 1)?.term === next.term,
      );
    }
    const place = current?.entries.get(at);
    if (place === undefined) throw new Error(`no log has entry ${at}`);
    whole.set(at, place);
  }
  return whole;
}

/** Returns one node's stretches, newest first. */
async function stretchesOf(folders: readonly string[], workDir: string): Promise<Stretch[]> {
  mkdirSync(workDir, { recursive: true });
  const dir = mkdtempSync(join(workDir, "wal-"));
  const names = new Set<string>();
  for (const folder of folders) {
    for (const name of readdirSync(folder)) {
      // A cut may have restored a removed segment, or its number may have been reused. The current segment wins.
      if (!SEGMENT.test(name) || names.has(name)) continue;
      names.add(name);
      linkSync(join(folder, name), join(dir, name));
    }
  }
  const stretches: Stretch[] = [{ base: { index: 0, term: 0 }, entries: new Map() }];
  await inspectLog({
    dir,
    onRecords: (records) => {
      for (const record of records) add(stretches, record);
    },
  });
  return stretches;
}

function add(stretches: Stretch[], { file, index, length, offset, term, type }: InspectedRecord): void {
  const [current] = stretches;
  if (current === undefined || index === null || term === null) return;
  const { base, entries } = current;
  if (ENTRY_TYPES.has(type)) {
    // A later record overwrites the entry at its index and truncates the entries after it.
    for (let at: number = index; entries.delete(at); at += 1);
    entries.set(index, { term, file, offset, length });
  } else if (type === "base" && index > base.index && entries.get(index)?.term !== term) {
    stretches.unshift({ base: { index, term }, entries: new Map() });
  }
}
