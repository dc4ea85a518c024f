import { nextTurn, performance } from "@raftkv/base/timers";
import { prefixRange, simulator, tunable } from "@raftkv/base";
import type { AttachedGroup } from "./attached-group.js";
import { encodeCheckpoint } from "./checkpoint/checkpoint-file.js";
import type { Checkpoint } from "./checkpoint/checkpoint-file.js";
import { Checkpointer } from "./checkpoint/checkpointer.js";
import type { WhenDurable } from "./checkpoint/checkpointer.js";
import { Collector } from "./collection/collector.js";
import { CHECKPOINT_NAME } from "./copy/copy-chunk.js";
import { CopyReader } from "./copy/copy-reader.js";
import {
  GroupAttachedError,
  StoreClosedError,
  StoreCorruptError,
  StoreFailedError,
  invariant,
} from "./bytes/errors.js";
import { levelFailure } from "./disk/level/level-failure.js";
import { fileInMemory } from "./disk/pinned-files.js";
import type { Change } from "./record/key-value.js";
import type { LoadedRange } from "./read/loaded-range.js";
import { MutationBatch } from "./mutation-batch.js";
import { mutate } from "./mutations.js";
import type { Mutation, PrefixDeletion } from "./mutations.js";
import { OldGenerations } from "./disk/old-generations.js";
import { openAtCheckpoint } from "./open.js";
import type { OpenedStore } from "./open.js";
import { REAL_DISK, storeOptions } from "./options.js";
import type { StoreDisk, StoreOptions } from "./options.js";
import { ReadableStore } from "./readable-store.js";
import type { Applied } from "./readable-store.js";
import { Flusher } from "./checkpoint/flusher.js";
import { collectState } from "./checkpoint/metadata.js";
import type { MetadataSlices } from "./checkpoint/metadata.js";
import { SnapshotReader } from "./snapshot/snapshot-reader.js";

/** The time that `writeAhead` may use per event-loop turn. Scans have a separate budget. */
const WRITING_TURN_MS = tunable(4, [0]);
const ALREADY_DURABLE: WhenDurable = () => Promise.resolve();

/**
 * The multi-version key-value store of one Raft group. See docs/internals/storage-format.md for its files.
 *
 * Writes come in two ways. Before `attachGroup`, they are *direct*: each is synced and checkpointed. Afterwards they
 * come only from the log, in batches from `beginBatch` to `applyMutationsRaft`. The store serves until `#failure` or
 * `#closing` is set.
 */
export class Store extends ReadableStore {
  /** @internal Resolves once the databases that this one has replaced are deleted. */
  readonly oldRemoved: Promise<void>;
  readonly #options: StoreOptions;
  readonly #fileSystem: StoreDisk["fileSystem"];
  readonly #flusher: Flusher;
  readonly #checkpointer: Checkpointer;
  readonly #collector: Collector;
  readonly #oldGenerations: OldGenerations;
  readonly #batch: MutationBatch;
  /** The pieces of state that `setState` mutations have written. They are stored in each checkpoint. */
  readonly #directState: Map<string, Uint8Array>;
  readonly #undoneChanges: number;
  /**
   * Called in order with each batch's changes, once the batch's results may be sent to clients. Reads may see the
   * changes earlier. The call is skipped if an entry in the batch changed thousands of keys (C5). The listener must
   * then notice the gap in the revisions and read the missing changes with `changes`.
   */
  onChanges: ((changes: readonly Change[]) => void) | null = null;
  #group: AttachedGroup | null = null;
  #batchOpen = false;
  #failure: StoreFailedError | StoreCorruptError | null = null;
  #closing: Promise<void> | null = null;
  /** Set while a snapshot is being opened. It resolves when entries may be applied again. */
  #snapshotOpening: Promise<void> | null = null;

  private constructor(directory: string, opened: OpenedStore, options: StoreOptions, disk: StoreDisk) {
    const { parts, checkpoint, generation, old } = opened;
    super(parts);
    const { queue, position } = parts;
    const onFailure = (error: Error): void => this.fail(error);
    queue.onFailure = onFailure;
    // The revisions of the durable checkpoint and of the one being written. The checkpointer updates them, and the
    // batch stores undo data for both (S3).
    const marks = { recorded: position.revision, pending: null };
    this.#options = options;
    this.#directState = new Map(checkpoint?.state);
    this.#undoneChanges = opened.undoneChanges;
    const { fileSystem } = disk;
    this.#fileSystem = fileSystem;
    const sample = (): Omit<Checkpoint, "generation" | "state"> => ({
      ...position,
      ...parts.emptyRevisions.ofCheckpoint(position.floor),
      collected: this.#collector.collected,
    });
    const state = (): MetadataSlices => this.sampleState();
    const { inlineValueBytesMax, collectedPerStep, tableBytes, memtableBytesMax } = options;
    this.#flusher = new Flusher({
      ...parts,
      fileSystem,
      inlineValueBytesMax,
      memtableBytesMax,
      onFailure,
    });
    parts.memtables.onWasteful = () => {
      if (this.#closing === null && this.#failure === null) this.#flusher.start();
    };
    this.#checkpointer = new Checkpointer(
      { flusher: this.#flusher, directory, fileSystem, generation, sample, state, marks, onFailure },
      checkpoint,
    );
    // The deleted keys whose tombstones the collector is about to remove. The batch takes out any key that it writes.
    const collectable = new Set<string>();
    const recorded = (): Checkpoint | null => this.checkpointed;
    this.#collector = new Collector({
      ...parts,
      fileSystem,
      collectable,
      collectedPerStep,
      tableBytes,
      recorded,
      onFailure,
    });
    const onLeaseKeys = (lease: number, change: number): void => this.#group?.leaseKeys?.(lease, change);
    this.#batch = new MutationBatch({ ...parts, marks, collectable, onLeaseKeys });
    this.#collector.wake();
    const { onNotRemoved } = options;
    this.#oldGenerations = new OldGenerations({ locations: old, fileSystem, onNotRemoved });
    this.oldRemoved = this.#oldGenerations.removal;
  }

  /**
   * Opens the store in `directory`, or creates an empty one, and rolls it back to its last checkpoint (S3). The caller
   * must then reapply the log entries after `applied`.
   * @throws {StoreCorruptError} the data on disk is corrupt.
   * @throws {StoreOpenError} LevelDB cannot be opened for another reason.
   */
  static async open(
    directory: string,
    options: Partial<StoreOptions> = {},
    disk: StoreDisk = REAL_DISK,
  ): Promise<Store> {
    const resolvedOptions = storeOptions(options);
    return new Store(
      directory,
      await openAtCheckpoint(directory, resolvedOptions, disk),
      resolvedOptions,
      disk,
    );
  }

  /** The last durable checkpoint, or null if there is none. The log entries after it must be kept (S4). */
  get checkpointed(): Checkpoint | null {
    return this.#checkpointer.recorded;
  }

  /** @internal Whether garbage arrives faster than it is collected (C29). */
  get isCollectionBehind(): boolean {
    return this.#collector.isBehind;
  }

  /** The revision up to which compacted history has been garbage-collected. It trails the compaction floor. */
  get collected(): number {
    return this.#collector.collected;
  }

  /** The corruption that the store has detected, or null (S14). */
  get damage(): StoreCorruptError | null {
    return this.#failure instanceof StoreCorruptError ? this.#failure : null;
  }

  get mode(): StoreOptions["mode"] {
    return this.#options.mode;
  }

  /** The number of changes that were rolled back when the store was opened. */
  get undoneChanges(): number {
    return this.#undoneChanges;
  }

  /** Returns a named piece of state from the last checkpoint, or null. The result must not be modified. */
  state(name: string): Uint8Array | null {
    this.assertServing();
    return this.checkpointed?.state.get(name) ?? null;
  }

  /** Attaches the Raft group's state machine. From then on, all writes must come from its log (S6). */
  attachGroup(group: AttachedGroup): void {
    invariant(this.#group === null, "one group is attached to a store");
    this.#group = group;
  }

  get isStamped(): boolean {
    return this.#checkpointer.isStamped;
  }

  /**
   * Prepares the store for changes with stamps (their time and author), after which older versions refuse it (S16). No
   * batch may be open.
   */
  allowStamps(): Promise<void> {
    this.assertServing();
    return this.#checkpointer.allowStamps();
  }

  /** Begins a batch of log entries. Until `applyMutationsRaft` ends it, the caller may await only `writeAhead`. */
  beginBatch(): MutationBatch {
    this.assertServing();
    invariant(this.#group !== null, "entries come from the group that is attached");
    return this.#begin();
  }

  /**
   * Writes the next entry's changes over several event-loop turns (C5). Each step of `changes` adds one change to the
   * batch. Readers do not see the changes until `beginEntry`. Checkpoints and snapshots wait for the whole entry (S5).
   */
  async writeAhead(batch: MutationBatch, changes: Iterator<unknown>): Promise<void> {
    batch.writeAhead();
    let beganMs = performance.now();
    while (changes.next().done !== true) {
      const lag = simulator?.lag("applying a change");
      if (lag !== undefined) await lag;
      else if (performance.now() - beganMs < WRITING_TURN_MS) continue;
      await nextTurn();
      if (this.#failure !== null) throw this.#failure;
      beganMs = performance.now();
    }
  }

  /**
   * Ends the batch from `beginBatch`, whose changes are already visible to readers. In `sync` mode, the call resolves
   * once the batch is synced. In `nosync` mode, it resolves once LevelDB's backlog is within `unwrittenBytesMax`. Only
   * the state machine may call this method (S6).
   */
  async applyMutationsRaft(batch: MutationBatch): Promise<void> {
    invariant(
      batch === this.#batch && this.#batchOpen,
      "the batch that is handed over is the one that was begun",
    );
    await this.#endBatch(this.#options.mode === "sync");
  }

  /**
   * Applies a log entry that deletes every key with `prefix` at one revision. No other entry may be applied until it
   * resolves. Only the state machine may call it (S6).
   */
  async deletePrefixAtRaft(entry: Applied, prefix: Uint8Array): Promise<PrefixDeletion> {
    const loadedKeys = await this.loadRange(prefixRange(prefix));
    const batch = this.beginBatch();
    batch.beginEntry(entry.index, entry.term);
    return this.#deleteLoaded(batch, loadedKeys, this.#options.mode === "sync");
  }

  /**
   * Writes one transaction directly, without a log, as the catalog's bootstrap does. It uses exactly one
   * revision, and the last mutation of a key wins. It is synced and checkpointed in either sync mode (S6).
   * @throws {GroupAttachedError} a group is attached, so all writes must come from its log.
   */
  async applyMutations(mutations: readonly Mutation[]): Promise<{ readonly revision: number }> {
    const batch = this.#beginDirect();
    try {
      mutate(batch, this.#directState, mutations);
    } catch (error) {
      throw this.noticed(error);
    }
    const { revision } = batch;
    await this.#endBatch(true);
    await this.checkpoint(ALREADY_DURABLE);
    return { revision };
  }

  /**
   * Deletes every key with `prefix` at one revision, without a log. It is synced and checkpointed in either sync mode
   * (S6). Direct writes must not overlap.
   * @throws {GroupAttachedError} a group is attached, so all writes must come from its log.
   */
  async deletePrefixAt(prefix: Uint8Array): Promise<PrefixDeletion> {
    this.#assertDirect();
    const loadedKeys = await this.loadRange(prefixRange(prefix));
    const deletion = await this.#deleteLoaded(this.#beginDirect(), loadedKeys, true);
    await this.checkpoint(ALREADY_DURABLE);
    return deletion;
  }

  /**
   * Makes all applied entries durable and records a checkpoint (S2), without blocking writes. Calls are queued.
   * @param whenDurable must resolve only when this node's log is durable up to the given index. If it rejects, the
   * previous checkpoint remains and the store keeps running.
   * @throws {StoreFailedError} a step failed, and the store rejects all further requests (S9).
   */
  async checkpoint(whenDurable: WhenDurable): Promise<Checkpoint> {
    this.assertServing();
    try {
      const newCheckpoint = await this.#checkpointer.make(whenDurable);
      this.#collector.checkpointed();
      return newCheckpoint;
    } catch (error) {
      throw this.#failure ?? error;
    }
  }

  /**
   * Opens a snapshot stream at the current applied index or slightly later (S10). Writes pause briefly while the write
   * queue drains, and LevelDB then takes none until it is flushed (S18). The reader must be closed, because an open
   * snapshot keeps disk space from being freed.
   */
  async openSnapshot({ withStamps = true } = {}): Promise<SnapshotReader> {
    while (this.#snapshotOpening !== null) await this.#snapshotOpening;
    this.assertServing();
    let resumeWrites = (): void => undefined;
    this.#snapshotOpening = new Promise((resolve) => (resumeWrites = resolve));
    try {
      do await this.parts.queue.settled();
      while (!this.parts.queue.isSettled);
      this.assertServing();
      const { inlineValueBytesMax } = this.#options;
      const isStamped = withStamps && this.isStamped;
      const source = { ...this.parts, fileSystem: this.#fileSystem, inlineValueBytesMax, isStamped };
      const state = collectState(this.sampleState());
      const { collected } = this.#collector;
      const onClosed = this.parts.pins.snapshotOpened();
      const onError = (error: unknown): unknown => this.noticed(error);
      const position = { ...this.parts.position, collected };
      return new SnapshotReader({ source, position, state, onClosed, onError });
    } finally {
      this.#snapshotOpening = null;
      resumeWrites();
    }
  }

  /**
   * @internal Takes a checkpoint, and opens a snapshot that copies the files (S22). The reader must be closed, because
   * it keeps disk space from being freed.
   */
  async openCopy(whenDurable: WhenDurable): Promise<CopyReader> {
    await this.checkpoint(whenDurable);
    // The files can be rolled back only to the recorded checkpoint, so no other is recorded until they are pinned.
    return this.#checkpointer.queue(async () => {
      this.assertServing();
      const position = this.checkpointed;
      invariant(position !== null, "a checkpoint was taken");
      const checkpoint = fileInMemory(CHECKPOINT_NAME, await encodeCheckpoint(position));
      const pinned = await this.parts.database.pinFiles?.();
      invariant(pinned !== undefined, "a database that is copied has files");
      const onClosed = this.parts.pins.snapshotOpened();
      return new CopyReader({
        position,
        files: [...pinned.files, checkpoint],
        release: () => pinned.release().finally(onClosed),
        onUnreadable: (error) => void this.noticed(error),
      });
    });
  }

  /**
   * Reads and verifies every record while writes go on.
   * @throws {StoreCorruptError} a record is corrupt or missing (S14).
   */
  async verify(): Promise<void> {
    await (await this.openSnapshot()).verify();
  }

  /** Fails the store permanently, so that reads and writes throw (S9). Calls `onFailure` or `onDamage` once. */
  fail(cause: unknown): void {
    if (this.#failure !== null) return;
    const diagnosis = levelFailure(this.parts.database.location, cause);
    const failure = new StoreFailedError(cause);
    this.#failure = diagnosis instanceof StoreCorruptError ? diagnosis : failure;
    this.parts.queue.fail(this.#failure);
    const { onDamage, onFailure } = this.#options;
    if (diagnosis instanceof StoreCorruptError && onDamage !== undefined) onDamage(diagnosis);
    else onFailure(failure);
  }

  /**
   * Closes the store. If `checkpoint` is set and the store has not failed, it first writes a checkpoint, so that the
   * next open has nothing to undo (S3).
   */
  close(options: { readonly checkpoint: WhenDurable | null } = { checkpoint: null }): Promise<void> {
    this.#closing ??= this.#close(options.checkpoint);
    return this.#closing;
  }

  async #close(whenDurable: WhenDurable | null): Promise<void> {
    const removalStopped = this.#oldGenerations.stop();
    try {
      await this.#collector.stop();
      if (this.#failure === null && whenDurable !== null) await this.#checkpointer.make(whenDurable);
      if (this.#failure === null) await this.parts.queue.drained();
    } finally {
      await this.#checkpointer.idle();
      await this.#flusher.idle();
      await this.parts.queue.close();
      await this.parts.database.close();
      await removalStopped;
    }
  }

  #begin(): MutationBatch {
    invariant(!this.#batchOpen, "one batch at a time");
    this.#batchOpen = true;
    this.parts.queue.open();
    this.#batch.noteChanges(this.onChanges !== null);
    return this.#batch;
  }

  #beginDirect(): MutationBatch {
    this.#assertDirect();
    const batch = this.#begin();
    batch.beginTransaction();
    return batch;
  }

  async #deleteLoaded(batch: MutationBatch, loadedKeys: LoadedRange, sync: boolean): Promise<PrefixDeletion> {
    for (const { key } of loadedKeys) batch.delete(key);
    const { revision } = batch;
    await this.#endBatch(sync);
    return { revision, deleted: loadedKeys.length };
  }

  async #endBatch(sync: boolean): Promise<void> {
    this.#batchOpen = false;
    this.parts.latest.release();
    const changes = this.#batch.takeChanges();
    const queueReady = this.parts.queue.handOver(sync);
    if (queueReady !== null) await queueReady;
    if (changes !== null && changes.length > 0) this.onChanges?.(changes);
    const memoryFreed = this.#flusher.relieve();
    if (memoryFreed !== null) await memoryFreed;
    if (this.#snapshotOpening !== null) await this.#snapshotOpening;
  }

  protected override sampleState(): MetadataSlices {
    return this.#group?.metadata() ?? new Map(this.#directState);
  }

  /** Fails the store if the error shows corruption (S14). Returns the error that the caller should throw. */
  protected override noticed(error: unknown): unknown {
    const diagnosis = levelFailure(this.parts.database.location, error);
    if (!(diagnosis instanceof StoreCorruptError)) return error;
    this.fail(diagnosis);
    return diagnosis;
  }

  protected override countedKeys(lease: number): number | null {
    return this.#group?.keysOfLease?.(lease) ?? null;
  }

  #assertDirect(): void {
    this.assertServing();
    if (this.#group !== null) throw new GroupAttachedError();
  }

  protected override assertServing(): void {
    if (this.#failure !== null) throw this.#failure;
    if (this.#closing !== null) throw new StoreClosedError();
  }
}
