import { isBlank } from "./read/blank-range.js";
import { listChanges } from "./read/change-list.js";
import type { ChangeList, ChangesLimit } from "./read/change-list.js";
import { EmptyRevisions } from "./check/empty-revisions.js";
import type { Checkpoint } from "./checkpoint/checkpoint-file.js";
import { EVERY_KEY, hashContents, hashSmallState, hashWhole } from "./read/contents-hash.js";
import type { HashedPart, KeysPart, Pace } from "./read/contents-hash.js";
import type { Database } from "./disk/database.js";
import { CompactedError, FutureRevisionError, StoreCorruptError } from "./bytes/errors.js";
import { History } from "./read/history.js";
import type { KeyRange } from "./bytes/key-range.js";
import type { KeyValue } from "./record/key-value.js";
import { LatestVersions } from "./memory/latest-versions.js";
import { keysOfLease, loadLease, loadRange } from "./read/loaded-range.js";
import type { LeaseKeys, LoadedRange } from "./read/loaded-range.js";
import { listLeaseMarks } from "./read/lease-marks.js";
import type { LeaseMarks, LeaseSpan } from "./read/lease-marks.js";
import type { ResolvedOptions } from "./options.js";
import { EMPTY_POSITION } from "./record/position.js";
import type { Position } from "./record/position.js";
import { readRange } from "./read/range.js";
import type { RangeList, RangeQuery, RangeResult } from "./read/range.js";
import { peekKey, readKey } from "./read/read-key.js";
import { RevisionPins } from "./read/revision-pins.js";
import { collectState } from "./checkpoint/small-state.js";
import type { SmallStateSlices } from "./checkpoint/small-state.js";
import { sizesOf } from "./disk/sizes.js";
import type { StoreSizes } from "./disk/sizes.js";
import { Memtables } from "./memory/memtable.js";
import { ValueSlabs } from "./memory/value-slabs.js";
import { WriteQueue } from "./disk/write-queue.js";

/** The last entry of the log that is in the store; 0 and 0 before the first. */
export interface Applied {
  readonly index: number;
  readonly term: number;
}

/** Equal on replicas that hold the same contents at `revision`. */
export interface ContentsHash {
  readonly revision: number;
  /** The applied index when the hash was asked for. */
  readonly appliedIndex: number;
  readonly hash: string;
}

/** Equal on replicas of which each is what the entries up to `appliedIndex` make of it. */
export interface StateHash {
  readonly appliedIndex: number;
  readonly revision: number;
  /** Of the contents at `revision`. */
  readonly contents: string;
  /** Of the small state and the compaction floor at `appliedIndex`. */
  readonly state: string;
  /** Of all of that. */
  readonly hash: string;
}

/** One revision, held for a read of many steps. It stays readable however far the floor is raised. */
export interface HeldRevision {
  readonly revision: number;
  /** As `Store.get`. */
  get(key: Uint8Array): KeyValue | null;
  /** As `get`, with an empty value. */
  peek(key: Uint8Array): KeyValue | null;
  /** As `Store.range` and `Store.rangeList`; the query's own revision does not count. */
  range(query: RangeQuery): Promise<RangeResult>;
  rangeList(query: RangeQuery): Promise<RangeList>;
  /** Ends the hold. Until then, history from this revision on is not collected. */
  release(): void;
}

/** The parts that reading and writing share. */
export interface StoreParts {
  readonly database: Database;
  readonly queue: WriteQueue;
  readonly memtables: Memtables;
  readonly latest: LatestVersions;
  readonly history: History;
  readonly pins: RevisionPins;
  readonly emptyRevisions: EmptyRevisions;
  readonly scanValueBytesMax: number;
  /** Moved on by each batch. */
  readonly position: { -readonly [Field in keyof Position]: Position[Field] };
}

export function storeParts(
  database: Database,
  checkpoint: Checkpoint | null,
  options: ResolvedOptions,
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

/** The reading half of a store. */
export abstract class ReadableStore {
  protected readonly parts: StoreParts;
  #lastHash: { readonly revision: number; readonly hash: Promise<string> } | null = null;

  protected constructor(parts: StoreParts) {
    this.parts = parts;
  }

  /** Throws when the store is closed or has failed. */
  protected abstract assertServing(): void;

  /** Fails the store if the error of a read tells of damage (S14). Returns what the reader is to get. */
  protected abstract noticed(error: unknown): unknown;

  /** Returns how many keys the group counts for a lease; null if it does not count them. */
  protected abstract countedKeys(lease: number): number | null;

  /** Returns the small state of this moment. It is called between two batches, and always read to the end. */
  protected abstract sampleState(): SmallStateSlices;

  /** Counts the transactions that changed a key, as in etcd; 0 in an empty store. */
  get revision(): number {
    return this.parts.position.revision;
  }

  /** Keys that are there at the latest revision. */
  get keys(): number {
    return this.parts.position.keys;
  }

  get applied(): Applied {
    return { index: this.parts.position.index, term: this.parts.position.term };
  }

  /** Reads of a revision before it fail, a read at it works, as in etcd; 0 before the first compaction (S8). */
  get compactionFloor(): number {
    return this.parts.position.floor;
  }

  /** Bytes of changes that are in memory and in the log, but not in LevelDB yet. */
  get unwrittenBytes(): number {
    return this.parts.queue.unwrittenBytes;
  }

  /** Bytes that the latest versions take in memory. */
  get cachedBytes(): number {
    return this.parts.latest.bytes;
  }

  /**
   * Reads a key as it stood at `revision`, by default the current one; null when it was not there. The value is a copy.
   * @throws {FutureRevisionError} `revision` is above the current one (S8).
   * @throws {CompactedError} `revision` is below the compaction floor (S8).
   * @throws {StoreFailedError} a write failed before (S9).
   */
  get(key: Uint8Array, options?: { readonly revision?: number }): KeyValue | null {
    return this.#readOne(readKey, key, this.#readable(options?.revision));
  }

  /**
   * Reads a range of keys as it stood at `query.revision`, in short turns; writes may go on meanwhile.
   * @throws {FutureRevisionError} the revision is above the current one (S8).
   * @throws {CompactedError} the revision was below the compaction floor at the call (S8).
   */
  async range(query: RangeQuery): Promise<RangeResult> {
    return withArray(await this.rangeList(query));
  }

  /** As `range`, without an object for each entry, for callers that only encode them. */
  async rangeList(query: RangeQuery): Promise<RangeList> {
    const revision = this.#readable(query.revision);
    return this.#reading(revision, () => readRange(this.parts, query, revision));
  }

  /**
   * Reads a range at the current revision for the next entry to be applied. The versions found, and with
   * `needsValues` their values, stay in memory until that entry is handed over, so it need not read them
   * again (C5). Nothing may be applied until this resolves.
   */
  async rangeForEntry(query: Omit<RangeQuery, "revision">, needsValues = false): Promise<RangeList> {
    this.assertServing();
    const { latest, position } = this.parts;
    const { revision } = position;
    return this.#reading(revision, () =>
      readRange(this.parts, query, revision, (found) => latest.holdFound(found, needsValues)),
    );
  }

  /**
   * Tells the next entry whether the store knows of no key in a range, not even a deleted one. Replicas may
   * differ, since they collect at their own pace.
   */
  async isBlank(range: KeyRange): Promise<boolean> {
    return this.#reading(this.#readable(undefined), () => isBlank(this.parts, range));
  }

  /**
   * Holds a revision. The holder can read it as long as the store is open; other readers lose it once it is
   * compacted (S8).
   * @throws {FutureRevisionError} the revision is above the current one.
   * @throws {CompactedError} the revision is below the compaction floor.
   */
  hold(asked: number): HeldRevision {
    const revision = this.#readable(asked);
    const rangeList = async (query: RangeQuery): Promise<RangeList> => {
      this.assertServing();
      return this.#reading(revision, () => readRange(this.parts, query, revision));
    };
    return {
      revision,
      get: (key) => {
        this.assertServing();
        return this.#readOne(readKey, key, revision);
      },
      peek: (key) => {
        this.assertServing();
        return this.#readOne(peekKey, key, revision);
      },
      range: async (query) => withArray(await rangeList(query)),
      rangeList,
      release: this.parts.pins.hold(revision),
    };
  }

  /**
   * Lists what was changed from `fromRevision` on, whole revisions, up to the current one at most; the caller goes on at
   * `nextRevision`. At least one revision is listed when there is one.
   * @throws {CompactedError} `fromRevision` is below the compaction floor, or at it without `limit.fromFloor`.
   */
  async changes(fromRevision: number, limit: ChangesLimit): Promise<ChangeList> {
    this.assertServing();
    const { floor, revision } = this.parts.position;
    const first = limit.fromFloor === true && floor > 0 ? floor : floor + 1;
    if (fromRevision < first) throw new CompactedError(fromRevision, floor);
    const source = { ...this.parts, floor };
    return this.#reading(fromRevision - 1, () => listChanges(source, fromRevision, revision, limit));
  }

  /**
   * Loads the live keys of a range for an entry that reads it. Nothing may be applied until this resolves.
   */
  async loadRange(range: KeyRange): Promise<LoadedRange> {
    this.assertServing();
    const { revision } = this.parts.position;
    return this.#reading(revision, () => loadRange(this.parts, range, revision));
  }

  /** The keys that are attached to a lease now, in their order. Nothing may be applied until it resolves. */
  async loadLease(lease: number): Promise<LoadedRange> {
    this.assertServing();
    const counted = this.countedKeys(lease);
    return this.#reading(this.parts.position.revision, async () => {
      const loaded = await loadLease(this.parts, lease);
      this.#expectMarks(lease, counted, loaded.length);
      return loaded;
    });
  }

  /** The keys that are attached to a lease at the call, in their order, up to the first limit that is met. Writes may go on meanwhile. */
  async keysOfLease(
    lease: number,
    limit: { readonly maxKeys: number; readonly maxBytes: number },
  ): Promise<LeaseKeys> {
    this.assertServing();
    const counted = this.countedKeys(lease);
    const position = { ...this.parts.position };
    return this.#reading(position.revision, async () => {
      const found = await keysOfLease({ ...this.parts, position }, lease, limit);
      if (!found.more) this.#expectMarks(lease, counted, found.keys.length);
      return found;
    });
  }

  /** Lists the keys that are attached to the leases in [from, to). Writes may go on meanwhile. */
  async leaseMarks(leases: LeaseSpan, { maxKeys }: { readonly maxKeys: number }): Promise<LeaseMarks> {
    this.assertServing();
    const { revision } = this.parts.position;
    return this.#reading(revision, () => listLeaseMarks(this.parts, leases, { maxKeys, revision }));
  }

  /**
   * Hashes the contents at `revision`, by default the current one; see `hashContents`. Reads everything, in short turns,
   * while writes go on; the last result is kept.
   * @throws {FutureRevisionError} `revision` is above the current one.
   * @throws {CompactedError} `revision` is below the compaction floor.
   */
  async hash(asked?: number): Promise<ContentsHash> {
    const revision = this.#readable(asked);
    const { index: appliedIndex } = this.parts.position;
    if (this.#lastHash?.revision !== revision) {
      this.#lastHash = { revision, hash: this.#hashAt(revision) };
    }
    return { revision, appliedIndex, hash: await this.#lastHash.hash };
  }

  /**
   * Hashes a part of the contents at `revision`, at the caller's pace, and does not cache the result. It
   * holds back the collection of all history from that revision on, so small parts are better.
   * @throws {CompactedError} `revision` is below the compaction floor.
   */
  async hashSlowly(asked: number, part: KeysPart, pace: Pace): Promise<HashedPart> {
    const revision = this.#readable(asked);
    return this.#reading(revision, () => hashContents(this.parts, revision, part, pace));
  }

  /** Hashes contents, small state and floor as of one moment: to compare replicas that have applied the same entries. */
  async hashState(): Promise<StateHash> {
    this.assertServing();
    const position = { ...this.parts.position };
    const [state, { hash: contents, appliedIndex, revision }] = await Promise.all([
      collectState(this.sampleState()).then((pieces) => hashSmallState(pieces, position.floor)),
      this.hash(),
    ]);
    return { appliedIndex, revision, contents, state, hash: hashWhole(position, contents, state) };
  }

  /** What the store takes in memory and on disk. */
  async sizes(): Promise<StoreSizes> {
    this.assertServing();
    return this.#reading(this.parts.position.revision, async () => ({
      ...(await sizesOf(this.parts.database)),
      keys: this.parts.position.keys,
      unwrittenBytes: this.unwrittenBytes,
      cachedBytes: this.cachedBytes,
      headerBytes: this.parts.latest.headerBytes,
    }));
  }

  async #hashAt(revision: number): Promise<string> {
    try {
      const { hash } = await this.#reading(revision, () => hashContents(this.parts, revision, EVERY_KEY));
      return hash;
    } catch (error) {
      this.#lastHash = null;
      throw error;
    }
  }

  /** The group counts the keys of each lease, so a mark that has vanished is noticed (S13). */
  #expectMarks(lease: number, counted: number | null, found: number): void {
    if (counted === null || found >= counted) return;
    const expected = `the marks of ${counted} keys of lease ${lease}`;
    throw new StoreCorruptError(this.parts.database.location, expected, `${found}`);
  }

  #readOne(read: typeof readKey, key: Uint8Array, revision: number): KeyValue | null {
    try {
      return read(this.parts, key, revision);
    } catch (error) {
      throw this.noticed(error);
    }
  }

  /** Runs a read of several turns, and keeps `revision` from being collected meanwhile. */
  async #reading<Result>(revision: number, read: () => Promise<Result>): Promise<Result> {
    try {
      return await this.parts.pins.during(revision, read);
    } catch (error) {
      // If LevelDB was closed during the read, the caller gets the reason for that instead.
      this.assertServing();
      throw this.noticed(error);
    }
  }

  /** Returns the revision to read, by default the current one. Throws if it cannot be read (S8). */
  #readable(asked: number | undefined): number {
    this.assertServing();
    const { revision, floor } = this.parts.position;
    if (asked === undefined) return revision;
    if (asked > revision) throw new FutureRevisionError(asked, revision);
    if (asked < floor) throw new CompactedError(asked, floor);
    return asked;
  }
}

function withArray(found: RangeList): RangeResult {
  return { ...found, entries: found.entries.toArray() };
}
