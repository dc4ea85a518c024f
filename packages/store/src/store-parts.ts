import { EmptyRevisions } from "./check/empty-revisions.js";
import type { Checkpoint } from "./checkpoint/checkpoint-file.js";
import type { Database } from "./disk/database.js";
import { History } from "./read/history.js";
import { LatestVersions } from "./memory/latest-versions.js";
import type { StoreOptions } from "./options.js";
import { EMPTY_POSITION } from "./record/position.js";
import type { Position } from "./record/position.js";
import { RevisionPins } from "./read/revision-pins.js";
import { Memtables } from "./memory/memtable.js";
import { ValueSlabs } from "./memory/value-slabs.js";
import { WriteQueue } from "./disk/write-queue.js";

/** The components that the store's read and write paths share. */
export interface StoreParts {
  readonly database: Database;
  /** The queue holds the changes on their way to LevelDB, which stores the history. */
  readonly queue: WriteQueue;
  /** The memtables hold the latest versions that have not been flushed to the sorted tables. */
  readonly memtables: Memtables;
  readonly latest: LatestVersions;
  readonly history: History;
  /** Reads pin their revisions here, so that the garbage collector keeps what they need. */
  readonly pins: RevisionPins;
  /** These revisions have no change, so a gap there in the history is not a loss (S13). */
  readonly emptyRevisions: EmptyRevisions;
  readonly scanValueBytesMax: number;
  /** Each batch advances the position: the applied index and term, the revision, the floor and the key count. */
  readonly position: { -readonly [Field in keyof Position]: Position[Field] };
}

export function storeParts(
  database: Database,
  checkpoint: Checkpoint | null,
  options: StoreOptions,
): StoreParts {
  const { index, term, revision, floor, keys } = checkpoint ?? EMPTY_POSITION;
  const { unwrittenBytesMax } = options;
  const queue = new WriteQueue(database, { revision, unwrittenBytesMax });
  const slabs = new ValueSlabs(options.cacheBytes);
  const memtables = new Memtables(revision, slabs, database.location);
  const latest = new LatestVersions(database, options, { slabs, memtables });
  return {
    database,
    queue,
    memtables,
    latest,
    history: new History(database, memtables, queue, latest),
    pins: new RevisionPins(),
    emptyRevisions: new EmptyRevisions(checkpoint?.emptyRevisions),
    scanValueBytesMax: options.scanValueBytesMax,
    position: { index, term, revision, floor, keys },
  };
}
