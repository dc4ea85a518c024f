import { decodeRecord } from "../record/record.js";
import { changesIn, userKeyOf } from "../record/record-keys.js";
import { isDeletion } from "../record/version.js";
import type { Version } from "../record/version.js";
import type { ScanSource } from "../memory/latest-scan.js";
import type { LatestVersions } from "../memory/latest-versions.js";
import { sampleSpans } from "./old-versions.js";
import { isTimeLeft, scanTurn } from "./scan-turns.js";

const SLASH = 0x2f;
const CHANGES_PER_READ = 256;
const READ_AHEAD_BYTES = 256 * 1024;
/** These two limits bound the memory of a count. A folder with a longer name counts only in the total. */
const TRACKED_FOLDERS_MAX = 8_192;
const NAME_BYTES_MAX = 256;
const LISTED_FOLDERS_MAX = 1_000;

type UsageSource = ScanSource & { readonly latest: LatestVersions };

export interface UsageQuery {
  readonly prefix: Uint8Array;
  /** A store whose changes take more than this is sampled. Infinity reads all changes. */
  readonly sampleBytes: number;
  /** Returning false ends the read with an incomplete result. */
  readonly isWanted: () => boolean;
}

/** Counts and sizes (of keys plus values). Old versions are the replaced versions and deletions still on disk. */
interface Figures {
  keys: number;
  liveBytes: number;
  oldVersions: number;
  oldBytes: number;
}

export interface FolderUsage {
  readonly revision: number;
  readonly isEstimate: boolean;
  readonly total: Figures;
  /**
   * Largest first. A name is the latin1 text after the prefix, including its slash, or "" for the keys in no folder.
   */
  readonly folders: readonly (Figures & { readonly name: string })[];
}

/** Adds up the changes until `revision` by folder, which is the part of a key between the prefix and the next slash. */
export async function folderUsage(
  source: UsageSource,
  query: UsageQuery,
  revision: number,
): Promise<FolderUsage> {
  const { database, queue } = source;
  const tally = new Tally(source, Buffer.from(query.prefix), revision);
  if (queue.writtenRevision < revision) await queue.drained();
  const spans = await sampleSpans(database, revision, query.sampleBytes);
  for (const { from, to, weight } of spans) {
    if (!query.isWanted()) break;
    const range = { ...changesIn(from, to), reverse: false, highWaterMarkBytes: READ_AHEAD_BYTES };
    const iterator = database.iterator(range);
    try {
      while (query.isWanted()) {
        const changes = await iterator.nextv(CHANGES_PER_READ);
        if (changes.length === 0) break;
        for (const [recordKey, record] of changes) {
          if (!isTimeLeft()) await scanTurn(false);
          tally.addChange(userKeyOf(recordKey), record, weight);
        }
      }
    } finally {
      await iterator.close();
    }
  }
  const largestFolders = tally.folders.largest();
  return {
    revision,
    isEstimate: spans.length > 1 || largestFolders.some(([, { missedMax }]) => missedMax > 0),
    total: rounded(tally.total),
    folders: largestFolders.map(([name, figures]) => ({ name, ...rounded(figures) })),
  };
}

/** The figures of the keys under one prefix, in total and by folder. */
class Tally {
  readonly total = noFigures();
  readonly folders = new LargestFolders();
  readonly #source: UsageSource;
  readonly #prefix: Buffer;
  readonly #revision: number;

  constructor(source: UsageSource, prefix: Buffer, revision: number) {
    this.#source = source;
    this.#prefix = prefix;
    this.#revision = revision;
  }

  /** `weight` is the number of changes for which a sampled change stands. It is 1 if all changes are read. */
  addChange(key: Buffer, record: Buffer, weight: number): void {
    const prefix = this.#prefix;
    if (!prefix.equals(key.subarray(0, prefix.length))) return;
    const change = decodeRecord("", record, this.#source.database.location);
    const addTo = this.#isLive(key, change) ? addLive : addOld;
    const bytes = weight * (key.length + change.valueEnd - change.valueStart);
    addTo(this.total, weight, bytes);
    // Without a slash after the prefix, the folder's name is empty.
    const nameEnd = Math.max(key.indexOf(SLASH, prefix.length) + 1, prefix.length);
    if (nameEnd - prefix.length > NAME_BYTES_MAX) return;
    addTo(this.folders.of(key.toString("latin1", prefix.length, nameEnd)), weight, bytes);
  }

  #isLive(key: Buffer, change: Version): boolean {
    if (isDeletion(change)) return false;
    const { history, latest } = this.#source;
    // Unlike `get`, `peek` does not move the key's value to the front of the cache.
    const newest = latest.peek(key) ?? latest.get(key);
    return newest !== null && history.at(newest, key, this.#revision)?.modRevision === change.modRevision;
  }
}

/** `missedMax` is an upper bound on the folder's bytes that were lost because `LargestFolders` evicted it earlier. */
type TrackedFolder = Figures & { readonly missedMax: number };

/**
 * Finds the largest of any number of folders in bounded memory, by evicting the smaller half when it is full. A folder
 * that is added may have been evicted before, so it is credited with the most that an evicted folder had. A large
 * folder therefore stays even if its changes come late and one by one (lossy counting: Manku and Motwani, 2002).
 */
class LargestFolders {
  readonly #folders = new Map<string, TrackedFolder>();
  #missedMax = 0;

  of(name: string): Figures {
    let folder = this.#folders.get(name);
    if (folder !== undefined) return folder;
    if (this.#folders.size >= TRACKED_FOLDERS_MAX) this.#evictSmallerHalf();
    folder = { keys: 0, liveBytes: 0, oldVersions: 0, oldBytes: 0, missedMax: this.#missedMax };
    this.#folders.set(name, folder);
    return folder;
  }

  largest(): [string, TrackedFolder][] {
    return [...this.#folders]
      .sort(([, one], [, other]) => bytesOf(other) - bytesOf(one))
      .slice(0, LISTED_FOLDERS_MAX);
  }

  #evictSmallerHalf(): void {
    const boundOf = (folder: TrackedFolder): number => bytesOf(folder) + folder.missedMax;
    const sortedBounds = Float64Array.from(this.#folders.values(), boundOf).sort();
    this.#missedMax = sortedBounds[TRACKED_FOLDERS_MAX / 2] ?? 0;
    for (const [name, folder] of this.#folders)
      if (boundOf(folder) <= this.#missedMax) this.#folders.delete(name);
  }
}

function noFigures(): Figures {
  return { keys: 0, liveBytes: 0, oldVersions: 0, oldBytes: 0 };
}

function bytesOf({ liveBytes, oldBytes }: Figures): number {
  return liveBytes + oldBytes;
}

function addLive(figures: Figures, changes: number, bytes: number): void {
  figures.keys += changes;
  figures.liveBytes += bytes;
}

function addOld(figures: Figures, changes: number, bytes: number): void {
  figures.oldVersions += changes;
  figures.oldBytes += bytes;
}

function rounded({ keys, liveBytes, oldBytes, oldVersions }: Figures): Figures {
  return {
    keys: Math.round(keys),
    liveBytes: Math.round(liveBytes),
    oldVersions: Math.round(oldVersions),
    oldBytes: Math.round(oldBytes),
  };
}
