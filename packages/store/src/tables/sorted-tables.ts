import { simulator } from "@raftkv/base";
import { nextTurn } from "@raftkv/base/timers";
import type {
  DatabaseBatch,
  DatabaseIterator,
  IteratorOptions,
  LatestOptions,
  Records,
} from "../disk/database.js";
import { StoreClosedError, StoreCorruptError, StoreOpenError, asError } from "../bytes/errors.js";
import type { FileSystem } from "../disk/file-system.js";
import { fileInMemory, heldFile } from "../disk/pinned-files.js";
import type { PinnedFiles } from "../disk/pinned-files.js";
import { briefPause } from "../bytes/brief-pause.js";
import { EntryList, ListedEntries } from "./entries.js";
import type { EntrySource } from "./entries.js";
import { GapCutter } from "./gaps/gap-cutter.js";
import { GapSweep } from "./gaps/gap-sweep.js";
import { Gaps } from "./gaps/gaps.js";
import { find, findMany } from "./look-up.js";
import { encodeManifest, isTableName, readManifest, tablePath, writeManifest } from "./manifest.js";
import type { Manifest } from "./manifest.js";
import { isMergeOfAllDue, planMerge } from "./merge-plan.js";
import type { MergePlan } from "./merge-plan.js";
import { mergeTables } from "./merge-tables.js";
import { Pruner } from "./prune-table.js";
import { ScanWaste } from "./scan-waste.js";
import { Table } from "./table.js";
import { writeTable } from "./table-writer.js";
import type { TableSize } from "./table-writer.js";
import { TableIterator } from "./table-iterator.js";
import { TableScan } from "./table-scan.js";
import type { TablesView } from "./table-scan.js";
import type { TablesOptions } from "./tables-options.js";

/** With more tables than this, writers wait for merges. */
const TABLES_MAX = 64;
/**
 * A merge pauses for up to 4 ms between slices of work. The pause is 1 ms shorter for every 12 live tables, so that
 * merging speeds up when tables pile up.
 */
const REST_MS_MAX = 4;
const TABLES_PER_REST_MS = 12;
/**
 * A merge may copy values from LevelDB into its output table, using up to this share of `#spareBytes`. The share is
 * small because the copies keep using disk space after the merge.
 */
const FILLING_SHARE = 1 / 8;

type NumberedTable = TableSize & { readonly number: number };

interface Opened {
  readonly tables: readonly Table[];
  readonly next: number;
  readonly revision: number | null;
}

/**
 * A log-structured merge tree (O'Neil et al., 1996). Writes are buffered in memory and flushed as immutable sorted
 * tables, and tables of similar size are merged. There is no write-ahead log, so a crash loses unflushed writes.
 * Flushes become durable in order. docs/internals/storage-format.md describes the format.
 *
 * LevelDB's leveled compaction is a poor fit for random keys. With 10 million keys, LevelDB rewrites each key about
 * twenty times, which costs 10 µs of CPU per put. This class rewrites each key about three times.
 *
 * A write moves from `#writeBuffer` through `#flushing` into `#tables`. In the background, `#merge` shortens that list.
 * `add` writes a whole table directly. A key has two kinds of tombstone. A *deletion* is the store's record that the
 * key was deleted, and is an ordinary value here. A *removal* is this tree's own tombstone, which hides older entries.
 *
 * Besides merges of tables of similar size, there are three kinds of background work:
 *   - Once scans have wasted enough work (`#waste`), or removals have piled up, all tables are merged. A merge for scans
 *     may also *fill* entries, which means copying in the values that the scans had to fetch from LevelDB.
 *   - If the disk has no space to merge all tables, `#pruner` rewrites them one by one without their hidden entries.
 *   - After many deletions, `#sweep` looks for the ranges that scans can jump over.
 */
export class SortedTables implements Records {
  readonly location: string;
  readonly #fileSystem: FileSystem;
  readonly #writeBufferBytes: number;
  readonly #betweenTurns: () => Promise<void>;

  #writeBuffer = new EntryList();
  /** The previous write buffer, while it is being flushed. */
  #flushing: EntryList | null = null;
  /** The live tables, newest first. */
  #tables: readonly Table[];
  #nextTableNumber: number;
  #revision: number | null;
  /** Changes to the table list and the manifest run one at a time, as steps. This promise is the last queued step. */
  #lastStep: Promise<unknown> = Promise.resolve();

  #merging: Promise<void> | null = null;
  readonly #waste: ScanWaste;
  /** The key ranges with only deleted keys, which scans jump over (S21). `#sweep` finds them in the background. */
  #gaps = new Gaps();
  readonly #sweep: GapSweep;
  /** Its `hidden` estimates the entries that it could drop (W15). This class adds to that estimate. */
  readonly #pruner: Pruner;

  #isClosed = false;
  /** Set when a step fails. The state of the disk is then unknown, so all further writes are rejected (S9). */
  #failure: Error | null = null;

  private constructor(location: string, fileSystem: FileSystem, options: TablesOptions, opened: Opened) {
    this.location = location;
    this.#fileSystem = fileSystem;
    this.#writeBufferBytes = options.writeBufferBytes;
    this.#betweenTurns = options.betweenTurns ?? briefPause;
    this.#waste = new ScanWaste(options.scanStepsPerEntry);
    this.#tables = opened.tables;
    this.#nextTableNumber = opened.next;
    this.#revision = opened.revision;
    this.#sweep = new GapSweep(this, (error) => (this.#failure ??= error));
    const entries = opened.tables.reduce((sum, { size }) => sum + size.entries, 0);
    this.#pruner = new Pruner({
      fileSystem,
      location,
      takeNumber: () => this.#takeNumber(),
      replace: (table, by) => this.#step(() => this.#replace([table], by)),
      isStopped: () => this.#isStopped,
    });
    this.#pruner.hidden = Math.max(0, entries - (options.liveKeys ?? entries));
    this.#sweep.added({ entries, deletions: this.#pruner.hidden });
  }

  /** The revision passed to the last `add`, or null if there was none. It survives restarts. */
  get revision(): number | null {
    return this.#revision;
  }

  /**
   * @throws {StoreCorruptError} the tables are corrupt, or are missing although `create` is false.
   * @throws {StoreOpenError} tables exist although `create` is true.
   */
  static async open(location: string, options: TablesOptions, fileSystem: FileSystem): Promise<SortedTables> {
    await fileSystem.makeDirectory(location);
    const manifest = await readManifest(fileSystem, location);
    if (manifest === null && !options.create)
      throw new StoreCorruptError(location, "the tables that the checkpoint names", "none");
    if (manifest !== null && options.create) throw new StoreOpenError(location, "it already contains tables");
    // Sync the directory, because the previous process may have been killed after renaming the manifest but before
    // making the rename durable (W11).
    await fileSystem.syncDirectory(location);
    const listedTables = manifest?.tables ?? [];
    const livePaths = new Set(listedTables.map(({ number }) => tablePath(location, number)));
    // A crash can leave tables that the manifest does not list.
    for (const name of await fileSystem.list(location)) {
      const number = Number.parseInt(name, 10);
      simulator?.mark(
        "a start removes a table that the manifest does not list",
        isTableName(name) && !livePaths.has(tablePath(location, number)),
      );
      if (isTableName(name) && !livePaths.has(tablePath(location, number)))
        await fileSystem.remove(tablePath(location, number));
    }
    const tables: Table[] = [];
    try {
      for (const table of listedTables)
        tables.unshift(await Table.open(fileSystem, tablePath(location, table.number), table));
      const opened = { tables, next: manifest?.next ?? 1, revision: manifest?.revision ?? null };
      const instance = new SortedTables(location, fileSystem, options, opened);
      if (manifest === null) await writeManifest(fileSystem, location, instance.#manifestOf(tables));
      instance.#mergeWhatIsDue();
      return instance;
    } catch (error) {
      for (const table of tables) await table.release();
      throw error;
    }
  }

  batch(): DatabaseBatch {
    const list = new EntryList();
    return {
      put: (key, value) => list.put(key, value),
      del: (key) => list.put(key, null),
      write: ({ sync }) => this.#write(list, sync),
      close: () => Promise.resolve(),
    };
  }

  getSync(key: Buffer): Buffer | undefined {
    return find(this.#view(), key);
  }

  async getMany(keys: Buffer[]): Promise<(Buffer | undefined)[]> {
    const view = this.#retainedView();
    try {
      return await findMany(view, keys);
    } finally {
      await releaseView(view);
    }
  }

  iterator(options: IteratorOptions): DatabaseIterator {
    return new TableIterator(this.scan({ ...options, isLong: false }), options.highWaterMarkBytes);
  }

  scan(options: LatestOptions): TableScan {
    const view = this.#retainedView();
    return new TableScan(view, options, this.#waste, () => {
      if (!this.#isStopped && this.#waste.isWorthMerging(this.#tables.map(({ size }) => size)))
        this.#mergeWhatIsDue();
      return releaseView(view);
    });
  }

  /** Pins the tables and their manifest (S22). */
  pinFiles(): PinnedFiles {
    const view = this.#retainedView();
    const tables = view.tables.map((table) =>
      heldFile(`tables/${table.number}.table`, table.size.bytes, table.read.bind(table)),
    );
    const manifest = fileInMemory("tables/manifest", encodeManifest(this.#manifestOf(view.tables)));
    return { files: [...tables, manifest], release: () => releaseView(view) };
  }

  approximateSize(start: Buffer, end: Buffer): Promise<number> {
    let bytes = 0;
    for (const table of this.#tables) {
      const from = Math.max(0, table.blockOf(start));
      const to = table.blockOf(end) + 1;
      if (from < to) bytes += table.blockStart(to) - table.blockStart(from);
    }
    return Promise.resolve(bytes);
  }

  async flush(): Promise<void> {
    // After `close`, the directory may have been reopened or removed.
    if (this.#isClosed) throw new StoreClosedError();
    await this.#step(() => this.#flush());
    await this.#waitForMerges();
  }

  /**
   * Durably writes `entries` as a new table. The table takes precedence even over batches written during the call, so
   * such batches must not use the same keys. No record in this or any earlier table may be newer than `revision`.
   */
  async add(entries: EntrySource, revision: number): Promise<void> {
    this.#assertWritable();
    const number = this.#takeNumber();
    const cutter = new GapCutter(entries, this.#view());
    this.#sweep.pause();
    let size: TableSize;
    try {
      size = await writeTable(this.#fileSystem, tablePath(this.location, number), cutter);
    } catch (error) {
      this.#failure ??= asError(error);
      throw error;
    }
    await this.#step(async () => {
      this.#assertWritable();
      await this.#flush();
      this.#revision = revision;
      await this.#installTable({ number, ...size }, (table) => [table, ...this.#tables], cutter);
    });
    this.#sweep.added({ entries: size.entries, deletions: cutter.deletions });
    this.#pruner.hidden += cutter.deletions;
    this.#mergeWhatIsDue();
    await this.#waitForMerges();
  }

  /** Aborts any merge, waits for the current step, and discards unflushed writes. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#sweep.stop();
    await this.#merging;
    await this.#lastStep.catch(() => undefined);
    for (const table of this.#tables) await table.release();
  }

  get #isStopped(): boolean {
    return this.#isClosed || this.#failure !== null;
  }

  /** Waits until there are at most TABLES_MAX tables. It does not wait for all merges, which could take minutes. */
  async #waitForMerges(): Promise<void> {
    while (this.#tables.length > TABLES_MAX && this.#merging !== null) await briefPause();
  }

  #assertWritable(): void {
    if (this.#isClosed) throw new StoreClosedError();
    if (this.#failure !== null) throw this.#failure;
  }

  async #write(list: EntryList, sync: boolean): Promise<void> {
    this.#assertWritable();
    list.sort();
    this.#writeBuffer.addAll(list);
    // Only a rollback and a snapshot write values this way, and neither has readers to serve.
    if (list.hasValues) this.#gaps = new Gaps();
    if (sync || this.#writeBuffer.byteLength > this.#writeBufferBytes) await this.flush();
  }

  /** Runs `step` after all earlier steps. Once a step has failed, all later steps are rejected. */
  #step<Result>(step: () => Promise<Result>): Promise<Result> {
    const outcome = this.#lastStep.then(async () => {
      if (this.#failure !== null) throw this.#failure;
      try {
        return await step();
      } catch (error) {
        this.#failure = asError(error);
        throw this.#failure;
      }
    });
    this.#lastStep = outcome.catch(() => undefined);
    return outcome;
  }

  async #flush(): Promise<void> {
    if (this.#writeBuffer.count === 0) return;
    const list = this.#writeBuffer;
    this.#flushing = list;
    this.#writeBuffer = new EntryList();
    const number = this.#takeNumber();
    const size = await writeTable(
      this.#fileSystem,
      tablePath(this.location, number),
      new ListedEntries(list.view()),
      this.#betweenTurns,
    );
    await this.#installTable({ number, ...size }, (table) => [table, ...this.#tables]);
    this.#flushing = null;
    // Each removal makes two entries prunable: itself, and the deletion record that it hides.
    this.#pruner.hidden += 2 * (size.removals ?? 0);
    this.#mergeWhatIsDue();
  }

  #mergeWhatIsDue(): void {
    this.#merging ??= this.#merge(null)
      // The next write reports the error.
      .catch((error: unknown) => void (this.#failure ??= asError(error)))
      .finally(() => void (this.#merging = null));
  }

  /**
   * Runs merges until none is due. `newerThan` is null in the outermost call, which alone may prune or merge all
   * tables. A nested call from `#pause` considers only the tables newer than `newerThan`.
   */
  async #merge(newerThan: Table | null): Promise<void> {
    const isOutermost = newerThan === null;
    for (;;) {
      // Pruning frees space and shrinks tables, so after it the loop tries again rather than give up.
      const hasPruned = isOutermost && this.#pruner.hidden > 0 && (await this.#pruner.pass(this.#tables));

      const tables = isOutermost ? this.#tables : this.#tables.slice(0, this.#tables.indexOf(newerThan));
      const sizes = tables.map(({ size }) => size);
      const isForScans = isOutermost && this.#waste.isWorthMerging(sizes);
      const plan = isOutermost ? planAmongAllTables(sizes, { isForScans }) : planMerge(sizes);
      if (plan === null && hasPruned) continue;
      if (plan === null || this.#isStopped) return;

      const inputs = tables.slice(plan.from, plan.to);
      // A merge that includes the oldest table can drop its removals.
      const isLast = newerThan === null && plan.to === tables.length;
      const fillRequest = isForScans ? this.#waste.take() : null;
      const spareBytes = await this.#spareBytes(inputs);
      if (spareBytes < 0 && hasPruned) continue;
      if (spareBytes < 0) return;

      simulator?.mark(
        "a merge of tables drops removals",
        isLast && sizes.some(({ removals = 0 }) => removals > 0),
      );
      const filling = fillRequest === null ? null : { ...fillRequest, bytesMax: spareBytes * FILLING_SHARE };
      simulator?.mark("a merge of tables leaves out the oldest table", !isLast);
      const number = this.#takeNumber();
      const path = tablePath(this.location, number);
      const pause = (): Promise<boolean> => this.#pause(inputs[0] ?? null, isForScans);
      const size = await mergeTables(this.#fileSystem, { tables: inputs, path, isLast, filling, pause });
      if (size === null) await this.#fileSystem.remove(path);
      else await this.#step(() => this.#replace(inputs, { number, ...size }));
    }
  }

  /**
   * Pauses a merge, so that it uses about a twentieth of the event loop's time, or more if tables pile up or scans
   * wait for it. A large merge takes minutes, and the tables added meanwhile could exceed TABLES_MAX and stall writers.
   * This method therefore also merges the tables that are newer than `newest`, the paused merge's newest input.
   */
  async #pause(newest: Table | null, isForScans: boolean): Promise<boolean> {
    const restMs = REST_MS_MAX - Math.floor(this.#tables.length / TABLES_PER_REST_MS);
    // Scans waste more time during a long rest than their merge would take. Without any, each turn of a put would wait.
    await (restMs > 0 ? briefPause(isForScans ? 1 : restMs) : nextTurn());
    if (this.#tables[0] !== newest) await this.#merge(newest);
    return !this.#isStopped;
  }

  /**
   * Returns the disk space that would be left over in a merge of `tables`. A merge may use only half of the free space,
   * because a full disk would stop the node (W12). A negative result means that `tables` exceed that half, and the
   * merge is postponed until after the next flush.
   */
  async #spareBytes(tables: readonly Table[]): Promise<number> {
    const bytes = tables.reduce((sum, { size }) => sum + size.bytes, 0);
    return (await this.#fileSystem.freeBytes(this.location)) / 2 - bytes;
  }

  async #replace(inputs: readonly Table[], by: NumberedTable): Promise<void> {
    const from = this.#tables.findIndex((table) => table === inputs[0]);
    await this.#installTable(by, (table) => this.#tables.toSpliced(from, inputs.length, table));
    for (const input of inputs) await input.release();
    for (const input of inputs) await this.#fileSystem.remove(input.path);
  }

  /**
   * Makes a newly written table live: syncs its directory entry, opens it and adds it to the manifest. `listWith`
   * returns the new list of tables. `cutter` has seen the table's entries, and knows which gaps remain after them.
   */
  async #installTable(
    newTable: NumberedTable,
    listWith: (table: Table) => readonly Table[],
    cutter?: GapCutter,
  ): Promise<void> {
    await this.#fileSystem.syncDirectory(this.location);
    const table = await Table.open(this.#fileSystem, tablePath(this.location, newTable.number), newTable);
    try {
      const tables = listWith(table);
      await writeManifest(this.#fileSystem, this.location, this.#manifestOf(tables));
      this.#tables = tables;
      this.#gaps = cutter?.remainderOf(this.#gaps) ?? this.#gaps;
    } catch (error) {
      await table.release();
      throw error;
    }
  }

  #takeNumber(): number {
    this.#nextTableNumber += 1;
    return this.#nextTableNumber - 1;
  }

  #manifestOf(tables: readonly Table[]): Manifest {
    return {
      next: this.#nextTableNumber,
      revision: this.#revision,
      tables: tables.map(({ number, size }) => ({ number, ...size })).reverse(),
    };
  }

  #view(): TablesView {
    if (this.#isClosed) throw new StoreClosedError();
    const memory = [this.#writeBuffer.view()];
    if (this.#flushing !== null) memory.push(this.#flushing.view());
    return { memory, tables: this.#tables, gaps: this.#gaps };
  }

  /** Returns a view whose tables stay open, even after a merge, until the caller passes it to `releaseView`. */
  #retainedView(): TablesView {
    const view = this.#view();
    for (const table of view.tables) table.retain();
    return view;
  }
}

/** A merge for the sake of scans comes first, then one of tables of similar size, then any other merge of all. */
function planAmongAllTables(
  sizes: readonly TableSize[],
  { isForScans }: { readonly isForScans: boolean },
): MergePlan | null {
  const mergeOfAll = { from: 0, to: sizes.length };
  if (isForScans) return mergeOfAll;
  return planMerge(sizes) ?? (isMergeOfAllDue(sizes) ? mergeOfAll : null);
}

async function releaseView({ tables }: TablesView): Promise<void> {
  for (const table of tables) await table.release();
}
