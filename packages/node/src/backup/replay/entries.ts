import { simulator } from "@raftkv/base";
import { frameChecksum, readFrames } from "raft-ts";
import type { Frame } from "raft-ts";
import { BackupError, isDamage } from "../errors.js";
import type { Folder } from "../format/folder.js";
import type { Stored } from "../format/names.js";
import { inReplayOrder } from "../format/periods.js";

/** A day's log has thousands of small objects, so this many are fetched ahead. */
const READ_AHEAD = 12;

export interface Batch {
  readonly object: Stored;
  /** The object's entries that no earlier batch had. */
  readonly frames: readonly Frame[];
}

/**
 * Reads a backup's log objects, and yields the entries after the snapshot at `start` in order. It stops at the first
 * entry that no intact object contains.
 * @param onDamage is called for each damaged object. Another object may still supply its entries.
 * @param onLocked is called for each object with an unknown key, which cannot be compared with the others (B2).
 * @throws {BackupError} BACKUP_DIVERGED if two objects differ where they overlap (B2), and BACKUP_KEY if only an object
 * with an unknown key has the next entry.
 */
export async function* entriesAfter(
  folder: Folder,
  logs: readonly Stored[],
  start: { readonly index: number; readonly term: number },
  onDamage: (error: BackupError) => void,
  onLocked: (text: string, object: Stored) => void = () => undefined,
): AsyncGenerator<Batch, void, void> {
  const objects = inReplayOrder(logs, start.index);
  const reads = new ReadAhead(folder, objects);
  /** The checksums of the last entries that were yielded, as far back as a later object can reach. */
  let checksums: number[] = [];
  let lastIndex = start.index;
  /** The cluster counts an object with a stray key as absent, and so promises what the others hold (B13). */
  const locked: { readonly index: number; readonly error: Error }[] = [];
  for (const [at, object] of objects.entries()) {
    if (object.first > lastIndex + 1) break;
    const contents = await reads.take(at);
    if (contents instanceof Error) {
      if (isDamage(contents)) onDamage(contents);
      else if ((contents as BackupError).code === "BACKUP_KEY") {
        locked.push({ index: object.index, error: contents });
        onLocked(`${object.name} is left out, because --backup-key-file lacks its key`, object);
      } else throw contents;
      continue;
    }
    const objectFrames = readFrames(contents);
    // Objects overlap. The first `overlap` entries were seen before, and must match what was seen.
    const overlap = lastIndex + 1 - object.first;
    checksums = checksums.slice(Math.max(0, checksums.length - overlap));
    const firstChecksumIndex = lastIndex + 1 - checksums.length;
    for (const frame of objectFrames.slice(0, overlap)) {
      const earlierChecksum = checksums[frame.index - firstChecksumIndex];
      const isOtherTerm = frame.index === start.index && frame.term !== start.term;
      if (isOtherTerm || (earlierChecksum !== undefined && earlierChecksum !== frameChecksum(frame)))
        throw new BackupError(
          "BACKUP_DIVERGED",
          `${folder.clusterId}/${object.name} holds another entry ${frame.index} than the object before it: two copies of the cluster have written here`,
        );
    }
    const frames = objectFrames.slice(overlap);
    simulator?.mark("a replay meets objects of two shippers that overlap", overlap > 1 && at > 0);
    for (const frame of frames) checksums.push(frameChecksum(frame));
    lastIndex += frames.length;
    yield { object, frames };
  }
  const needed = locked.find(({ index }) => index > lastIndex);
  if (needed !== undefined) throw needed.error;
}

/** Fetches objects before they are needed. A failure becomes the result, since a read may never be taken. */
class ReadAhead {
  readonly #folder: Folder;
  readonly #objects: readonly Stored[];
  /** The reads of the objects from the next one on, in order. */
  readonly #started: Promise<Buffer | Error>[] = [];

  constructor(folder: Folder, objects: readonly Stored[]) {
    this.#folder = folder;
    this.#objects = objects;
  }

  /** Returns the contents of `objects[at]`. The objects must be taken in order. */
  take(at: number): Promise<Buffer | Error> {
    for (const { name } of this.#objects.slice(at + this.#started.length, at + READ_AHEAD))
      this.#started.push(this.#folder.read(name).catch((error: Error) => error));
    return this.#started.shift() as Promise<Buffer | Error>;
  }
}
