import type { KeyRange } from "@raftkv/base";
import { isBlank } from "./read/blank-range.js";
import { listChanges } from "./read/change-list.js";
import type { ChangeList, ChangesLimit } from "./read/change-list.js";
import { EVERY_KEY, hashContents, hashMetadata, hashWhole } from "./read/contents-hash.js";
import type { HashedPart, KeysPart, Pace } from "./read/contents-hash.js";
import { CompactedError, FutureRevisionError, StoreCorruptError } from "./bytes/errors.js";
import { folderUsage } from "./read/folder-usage.js";
import type { FolderUsage, UsageQuery } from "./read/folder-usage.js";
import type { KeyValue } from "./record/key-value.js";
import { keysOfLease, loadLease, loadRange } from "./read/loaded-range.js";
import type { LeaseKeys, LoadedRange } from "./read/loaded-range.js";
import { listLeaseMarks } from "./read/lease-marks.js";
import type { LeaseMarks, LeaseSpan } from "./read/lease-marks.js";
import { oldVersionsShare } from "./read/old-versions.js";
import { Past } from "./read/past.js";
import { KeyCounts } from "./read/key-counts.js";
import { isPlainCount, readRange } from "./read/range.js";
import type { RangeList, RangeQuery, RangeResult } from "./read/range.js";
import { peekKey, readKey, viewKey } from "./read/read-key.js";
import { collectState } from "./checkpoint/metadata.js";
import type { MetadataSlices } from "./checkpoint/metadata.js";
import { sizesOf } from "./disk/sizes.js";
import type { StoreSizes } from "./disk/sizes.js";
import type { StoreParts } from "./store-parts.js";

/** The last log entry applied to the store. Both fields are 0 before the first entry. */
export interface Applied {
  readonly index: number;
  readonly term: number;
}

/** A hash that is equal on all replicas with the same contents at `revision`. */
export interface ContentsHash {
  readonly revision: number;
  /** The applied index at the time of the request. */
  readonly appliedIndex: number;
  readonly hash: string;
}

/** Hashes that are equal on all replicas that have correctly applied the entries up to `appliedIndex`. */
export interface StateHash {
  readonly appliedIndex: number;
  readonly revision: number;
  /** The hash of the contents at `revision`. */
  readonly contents: string;
  /** The hash of the compaction floor and of the state other than keys, such as leases, at `appliedIndex`. */
  readonly state: string;
  /** The hash of all other fields. */
  readonly hash: string;
}

/** A pinned revision for a multi-step read. It stays readable even if the compaction floor passes it. */
export interface HeldRevision {
  readonly revision: number;
  /** Like `Store.get`. */
  get(key: Uint8Array): KeyValue | null;
  /** Like `get`, but returns an empty value. */
  peek(key: Uint8Array): KeyValue | null;
  /** Like `Store.range`, but ignores the query's revision. */
  range(query: RangeQuery): Promise<RangeResult>;
  rangeList(query: RangeQuery): Promise<RangeList>;
  /** Returns the number of keys in the range, if a recent count at this revision or `keepCount` has left it. */
  knownCount(range: KeyRange): number | null;
  keepCount(range: KeyRange, count: number): void;
  /** Releases the pin, which allows history from this revision on to be garbage-collected. */
  release(): void;
}

/** @internal The history from `floor` on. It stays readable when a compaction passes it, until `raise` or `release`. */
export interface HeldHistory extends Pick<ReadableStore, "changes"> {
  readonly floor: number;
  get(key: Uint8Array, options: { readonly revision: number }): KeyValue | null;
  /** Gives up the history below `floor`, which must not be above the compaction floor. */
  raise(floor: number): void;
  release(): void;
}

/** The read methods of `Store`. */
export abstract class ReadableStore {
  protected readonly parts: StoreParts;
  readonly #counts: KeyCounts;
  #lastHash: { readonly revision: number; readonly hash: Promise<string> } | null = null;

  protected constructor(parts: StoreParts) {
    this.parts = parts;
    this.#counts = new KeyCounts(parts);
  }

  protected abstract assertServing(): void;

  /** Fails the store if a read error indicates corruption (S14). Returns the error to throw to the reader. */
  protected abstract noticed(error: unknown): unknown;

  /** Returns the state machine's key count for a lease, or null if the count is not tracked. */
  protected abstract countedKeys(lease: number): number | null;

  /** Returns the current state other than keys. It is called between batches, and all slices are always read. */
  protected abstract sampleState(): MetadataSlices;

  /** The current revision. As in etcd, it counts the transactions that changed a key. It is 0 in an empty store. */
  get revision(): number {
    return this.parts.position.revision;
  }

  /** The number of live keys. */
  get keys(): number {
    return this.parts.position.keys;
  }

  get applied(): Applied {
    return { index: this.parts.position.index, term: this.parts.position.term };
  }

  /** The oldest readable revision, as in etcd. It is 0 before the first compaction (S8). */
  get compactionFloor(): number {
    return this.parts.position.floor;
  }

  /**
   * @internal Returns the revision to which a restore has jumped if it skipped `revision`, and otherwise `revision`. In
   * a node's store, only such a jump leaves revisions without a change (S8).
   */
  afterJump(revision: number): number {
    if (revision <= this.compactionFloor) return revision;
    return Math.max(revision, this.parts.emptyRevisions.skip(revision) - 1);
  }

  /**
   * @internal Checks and returns a revision that a client reads. Log entries skip this, as they must replay as before.
   * @throws {CompactedError} a restore has skipped it.
   */
  unlessSkipped(revision: number): number {
    const next = this.afterJump(revision);
    if (next === revision) return revision;
    const message = `revision ${revision} is compacted, because a restore has skipped to ${next}`;
    throw Object.assign(new CompactedError(revision, next), { message });
  }

  /** The size of the changes that are in memory and in the log, but not in LevelDB yet. */
  get unwrittenBytes(): number {
    return this.parts.queue.unwrittenBytes;
  }

  /** The memory used by the cache of latest values. */
  get cachedBytes(): number {
    return this.parts.latest.bytes;
  }

  /**
   * Reads a key at `revision` (default: current). Returns null if the key did not exist then. The value is a copy.
   * @throws {FutureRevisionError} `revision` is above the current one (S8).
   * @throws {CompactedError} `revision` is below the compaction floor (S8).
   * @throws {StoreFailedError} an earlier write failed (S9).
   */
  get(key: Uint8Array, options?: { readonly revision?: number }): KeyValue | null {
    return this.#readOne(readKey, key, this.#resolveRevision(options?.revision));
  }

  /** @internal Like `get`, but the value is a view of the store's memory, which the caller must not change. */
  view(key: Uint8Array, revision: number | undefined): KeyValue | null {
    return this.#readOne(viewKey, key, this.#resolveRevision(revision));
  }

  /**
   * Reads a range of keys at `query.revision`. It yields to the event loop and does not block writes.
   * @throws {FutureRevisionError} the revision is above the current one (S8).
   * @throws {CompactedError} the revision was below the compaction floor at the time of the call (S8).
   */
  async range(query: RangeQuery): Promise<RangeResult> {
    return withArray(await this.rangeList(query));
  }

  /** Like `range`, but without an object per entry, for callers that only encode the result. */
  async rangeList(query: RangeQuery): Promise<RangeList> {
    const revision = this.#resolveRevision(query.revision);
    return this.#rangeList(query, revision);
  }

  #rangeList(query: RangeQuery, revision: number): Promise<RangeList> {
    return this.#readPinned(revision, () =>
      isPlainCount(query)
        ? this.#counts.count(query.range, revision, (range) =>
            readRange(this.parts, { ...query, range }, revision),
          )
        : readRange(this.parts, query, revision),
    );
  }

  /**
   * Reads a range at the current revision on behalf of the next log entry. The versions found stay in memory until that
   * entry has been applied, so that applying it does not read the disk (C5). With `needsValues`, their values stay in
   * memory too. No entry may be applied until this resolves.
   */
  async rangeForEntry(query: Omit<RangeQuery, "revision">, needsValues = false): Promise<RangeList> {
    this.assertServing();
    const { latest, position } = this.parts;
    const { revision } = position;
    return this.#readPinned(revision, () =>
      readRange(this.parts, query, revision, (found) => latest.holdFound(found, needsValues)),
    );
  }

  /**
   * Returns true if the store has no record of any key in the range, not even a deletion. The result may differ between
   * replicas, because each replica garbage-collects at its own pace.
   */
  async isBlank(range: KeyRange): Promise<boolean> {
    return this.#readPinned(this.#resolveRevision(undefined), () => isBlank(this.parts, range));
  }

  /**
   * Pins a revision, so that the caller can read it even after it is compacted (S8).
   * @throws {FutureRevisionError} the revision is above the current one.
   * @throws {CompactedError} the revision is below the compaction floor.
   */
  hold(requestedRevision: number): HeldRevision {
    const revision = this.#resolveRevision(requestedRevision);
    const rangeList = async (query: RangeQuery): Promise<RangeList> => {
      this.assertServing();
      return this.#rangeList(query, revision);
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
      knownCount: (range) => this.#counts.known(range, revision),
      keepCount: (range, count) => this.#counts.keep(range, revision, count),
      release: this.parts.pins.pin(revision),
    };
  }

  /**
   * Lists the changes of whole revisions from `fromRevision` on. `ChangesLimit` says where a list ends.
   * The caller continues at `nextRevision`.
   * @throws {CompactedError} `fromRevision` is below the compaction floor, or at it without `limit.fromFloor`.
   */
  changes(fromRevision: number, limit: ChangesLimit): Promise<ChangeList> {
    return this.#changes(fromRevision, limit, this.compactionFloor);
  }

  /** @internal Holds the history from the present compaction floor on. */
  holdHistory(): HeldHistory {
    const { emptyRevisions, pins } = this.parts;
    // A raise compacts in order to end the watches that came with another cluster's revisions, so it is never delayed.
    const floorOfRaise = (): number => Math.min(emptyRevisions.raisedTo, this.compactionFloor);
    const held = {
      floor: this.compactionFloor,
      release: pins.pin(this.compactionFloor),
      changes: (from: number, limit: ChangesLimit) =>
        this.#changes(from, limit, Math.max(held.floor, floorOfRaise())),
      get: (key: Uint8Array, { revision }: { readonly revision: number }): KeyValue | null =>
        this.#readOne(readKey, key, this.#resolveRevision(revision, held.floor)),
      raise(floor: number): void {
        const { release } = held;
        Object.assign(held, { floor, release: pins.pin(floor) });
        release();
      },
    };
    return held;
  }

  async #changes(fromRevision: number, limit: ChangesLimit, floor: number): Promise<ChangeList> {
    this.assertServing();
    const { revision } = this.parts.position;
    const firstAllowed = limit.fromFloor === true && floor > 0 ? floor : floor + 1;
    if (fromRevision < firstAllowed) throw new CompactedError(fromRevision, floor);
    const source = { ...this.parts, floor };
    return this.#readPinned(fromRevision - 1, () => listChanges(source, fromRevision, revision, limit));
  }

  /** Lets `read` see all history from the compaction floor to the current revision. It does not block writes. */
  async readPast<Result>(read: (past: Past) => Promise<Result>): Promise<Result> {
    this.assertServing();
    return this.#readPinned(this.parts.position.floor, () => read(new Past(this.parts)));
  }

  /** Loads the live keys of a range for the next log entry. No entry may be applied until this resolves. */
  async loadRange(range: KeyRange): Promise<LoadedRange> {
    this.assertServing();
    const { revision } = this.parts.position;
    return this.#readPinned(revision, () => loadRange(this.parts, range, revision));
  }

  /** Loads the keys attached to a lease, in key order. No entry may be applied until this resolves. */
  async loadLease(lease: number): Promise<LoadedRange> {
    this.assertServing();
    const expectedKeys = this.countedKeys(lease);
    return this.#readPinned(this.parts.position.revision, async () => {
      const loaded = await loadLease(this.parts, lease);
      this.#requireLeaseKeys(lease, expectedKeys, loaded.length);
      return loaded;
    });
  }

  /** Lists the keys attached to a lease in key order, up to the limits. It does not block writes. */
  async keysOfLease(
    lease: number,
    limit: { readonly maxKeys: number; readonly maxBytes: number },
  ): Promise<LeaseKeys> {
    this.assertServing();
    const expectedKeys = this.countedKeys(lease);
    const position = { ...this.parts.position };
    return this.#readPinned(position.revision, async () => {
      const found = await keysOfLease({ ...this.parts, position }, lease, limit);
      if (!found.more) this.#requireLeaseKeys(lease, expectedKeys, found.keys.length);
      return found;
    });
  }

  /** Lists the keys attached to the leases in [from, to). It does not block writes. */
  async leaseMarks(leases: LeaseSpan, { maxKeys }: { readonly maxKeys: number }): Promise<LeaseMarks> {
    this.assertServing();
    const { revision } = this.parts.position;
    return this.#readPinned(revision, () => listLeaseMarks(this.parts, leases, { maxKeys, revision }));
  }

  /**
   * Hashes all contents at a revision (default: current) without blocking writes. The last result is cached.
   * @throws {FutureRevisionError} the revision is above the current one.
   * @throws {CompactedError} the revision is below the compaction floor.
   */
  async hash(requestedRevision?: number): Promise<ContentsHash> {
    const revision = this.#resolveRevision(requestedRevision);
    const { index: appliedIndex } = this.parts.position;
    if (this.#lastHash?.revision !== revision) {
      this.#lastHash = { revision, hash: this.#hashAt(revision) };
    }
    return { revision, appliedIndex, hash: await this.#lastHash.hash };
  }

  /**
   * Hashes part of the contents at a revision, pausing as `pace` dictates. The revision cannot be garbage-collected
   * until the hash is done, so prefer small parts.
   * @throws {CompactedError} the revision is below the compaction floor.
   */
  async hashSlowly(requestedRevision: number, part: KeysPart, pace: Pace): Promise<HashedPart> {
    const revision = this.#resolveRevision(requestedRevision);
    return this.#readPinned(revision, () => hashContents(this.parts, revision, part, pace));
  }

  /** Hashes the whole replicated state at one applied index, so that replicas can be compared. */
  async hashState(onProgress?: (keys: number) => void): Promise<StateHash> {
    this.assertServing();
    const position = { ...this.parts.position };
    const { index: appliedIndex, revision } = position;
    const [state, { hash: contents }] = await Promise.all([
      collectState(this.sampleState()).then((pieces) => hashMetadata(pieces, position.floor)),
      onProgress === undefined
        ? this.hash()
        : this.hashSlowly(revision, EVERY_KEY, async (_tookMs, keys = 0) => onProgress(keys)),
    ]);
    return { appliedIndex, revision, contents, state, hash: hashWhole(position, contents, state) };
  }

  /** Returns the store's memory and disk usage. */
  async sizes(): Promise<StoreSizes> {
    this.assertServing();
    return this.#readPinned(this.parts.position.revision, async () => ({
      ...(await sizesOf(this.parts.database)),
      keys: this.parts.position.keys,
      unwrittenBytes: this.unwrittenBytes,
      cachedBytes: this.cachedBytes,
      headerBytes: this.parts.latest.headerBytes,
    }));
  }

  /** Estimates the fraction of `historyBytes` that a compaction up to the current revision would free. */
  async oldVersionsShare(): Promise<number> {
    const revision = this.#resolveRevision(undefined);
    return this.#readPinned(revision, () => oldVersionsShare(this.parts, revision));
  }

  /** Adds up the live and the old versions under a prefix by folder. It does not block writes. */
  async usage(query: UsageQuery): Promise<FolderUsage> {
    const revision = this.#resolveRevision(undefined);
    return this.#readPinned(revision, () => folderUsage(this.parts, query, revision));
  }

  async #hashAt(revision: number): Promise<string> {
    try {
      const { hash } = await this.#readPinned(revision, () => hashContents(this.parts, revision, EVERY_KEY));
      return hash;
    } catch (error) {
      this.#lastHash = null;
      throw error;
    }
  }

  /** Throws if the lease index has fewer keys for the lease than the state machine counted (S13). */
  #requireLeaseKeys(lease: number, expectedKeys: number | null, found: number): void {
    if (expectedKeys === null || found >= expectedKeys) return;
    const expected = `the marks of ${expectedKeys} keys of lease ${lease}`;
    throw new StoreCorruptError(this.parts.database.location, expected, `${found}`);
  }

  #readOne(read: typeof readKey, key: Uint8Array, revision: number): KeyValue | null {
    try {
      return read(this.parts, key, revision);
    } catch (error) {
      throw this.noticed(error);
    }
  }

  /** Runs `read` with `revision` pinned, so that the garbage collector keeps the history that it needs. */
  async #readPinned<Result>(revision: number, read: () => Promise<Result>): Promise<Result> {
    try {
      return await this.parts.pins.during(revision, read);
    } catch (error) {
      // If the store was closed or failed during the read, report that instead of the read's own error.
      this.assertServing();
      throw this.noticed(error);
    }
  }

  /** Returns the revision to read, by default the current one. Throws if it cannot be read (S8). */
  #resolveRevision(requestedRevision: number | undefined, floor = this.compactionFloor): number {
    this.assertServing();
    const { revision } = this.parts.position;
    if (requestedRevision === undefined) return revision;
    if (requestedRevision > revision) throw new FutureRevisionError(requestedRevision, revision);
    if (requestedRevision < floor) throw new CompactedError(requestedRevision, floor);
    return requestedRevision;
  }
}

function withArray(found: RangeList): RangeResult {
  return { ...found, entries: found.entries.toArray() };
}
