import { REAL_DISK } from "../../dist/options.js";
import type { StoreDisk } from "../../dist/options.js";

/** A real disk that counts the store's synchronous lookups of single records. */
export class LookupCountingDisk implements StoreDisk {
  readonly fileSystem = REAL_DISK.fileSystem;
  #lookups = 0;

  readonly openDatabase: StoreDisk["openDatabase"] = async (...args) => {
    const database = await REAL_DISK.openDatabase(...args);
    const getSync = database.getSync.bind(database);
    database.getSync = (key) => {
      this.#lookups += 1;
      return getSync(key);
    };
    return database;
  };

  lookupsDuring(work: () => void): number {
    const before = this.#lookups;
    work();
    return this.#lookups - before;
  }
}
