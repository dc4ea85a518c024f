import { basename } from "node:path";
import type { Database } from "../../dist/disk/database.js";
import { nodeFileSystem } from "../../dist/disk/file-system.js";
import type { FileSystem } from "../../dist/disk/file-system.js";
import { openDatabase } from "../../dist/disk/open-database.js";
import type { StoreDisk } from "../../dist/options.js";

/**
 * A real disk with fault injection. Each write, rename, sync or flush is a step, numbered from 0. Step `failAt` and all
 * later steps fail without taking effect. With `late`, step `failAt` takes effect before it fails.
 */
export class FailingDisk implements StoreDisk {
  failAt = Number.POSITIVE_INFINITY;
  late = false;
  /** The names of the steps attempted since `reset`, in order. */
  steps: string[] = [];
  readonly #open = new Set<Database>();

  reset(failAt: number, late: boolean): void {
    this.steps = [];
    this.failAt = failAt;
    this.late = late;
  }

  /** Closes the databases that are still open and leaves their files, as the end of the process would. */
  async closeDatabases(): Promise<void> {
    for (const database of this.#open) await database.close();
    this.#open.clear();
  }

  async #step(name: string, effect: () => Promise<void>): Promise<void> {
    const number = this.steps.push(name) - 1;
    const fails = number >= this.failAt;
    if (!fails || (number === this.failAt && this.late)) await effect();
    if (fails) throw new Error(`${name} failed`);
  }

  readonly fileSystem: FileSystem = {
    ...nodeFileSystem,
    writeFile: (path, bytes) =>
      this.#step(`write ${basename(path)}`, () => nodeFileSystem.writeFile(path, bytes)),
    rename: (from, to) =>
      this.#step(`rename ${basename(from)} ${basename(to)}`, () => nodeFileSystem.rename(from, to)),
    syncDirectory: (path) => this.#step(`sync ${basename(path)}`, () => nodeFileSystem.syncDirectory(path)),
  };

  readonly openDatabase: StoreDisk["openDatabase"] = async (location, options) => {
    this.steps.push(`open ${basename(location)}`);
    const database = await openDatabase(location, options);
    this.#open.add(database);
    const failing: Database = {
      location,
      batch: () => {
        const batch = database.batch();
        return {
          put: (key, value) => batch.put(key, value),
          del: (key) => batch.del(key),
          write: (writeOptions) =>
            this.#step(`batch sync: ${writeOptions.sync}`, () => batch.write(writeOptions)),
          close: () => batch.close(),
        };
      },
      getSync: (key) => database.getSync(key),
      getMany: (keys) => database.getMany(keys),
      iterator: (range) => database.iterator(range),
      latest: (range) => database.latest(range),
      storedChanges: (range) => database.storedChanges(range),
      approximateSize: (start, end) => database.approximateSize(start, end),
      // LevelDB does not report the error of a flush, so the injected error is swallowed too.
      flushChanges: () => this.#step("flush", () => database.flushChanges()).catch(() => undefined),
      flushLatest: () => this.#step("flush latest", () => database.flushLatest()),
      get latestRevision() {
        return database.latestRevision;
      },
      addLatest: (entries, revision) => this.#step("add latest", () => database.addLatest(entries, revision)),
      repackedChanges: (start, end, newBatch) => database.repackedChanges(start, end, newBatch),
      mergeChanges: (start, end) => database.mergeChanges(start, end),
      close: () => {
        this.#open.delete(database);
        return database.close();
      },
    };
    return failing;
  };
}
