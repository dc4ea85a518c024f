import { latestKey } from "../../dist/record/record-keys.js";
import { RecordingDisk } from "./recording-disk.js";

const FIRST_LATEST = latestKey(Buffer.alloc(0));

/**
 * A disk that can pause full scans of the latest versions, multi-key lookups, or writes. Each `hold…` method pauses one
 * kind of call, and returns a function that resumes it.
 */
export class HeldDisk extends RecordingDisk {
  #scans: Promise<void> = Promise.resolve();
  #writes: Promise<void> = Promise.resolve();
  #lookups: Promise<void> = Promise.resolve();
  /** The number of `getMany` calls so far. */
  lookups = 0;
  /** The number of writes that have been paused. */
  writesHeld = 0;
  #holdsWrites = false;

  /** Pauses the scans that start at the first key. */
  holdScans(): () => void {
    let release = (): void => undefined;
    this.#scans = new Promise((resolve) => (release = resolve));
    return release;
  }

  /** A held lookup still returns the data as of the time it was started. */
  holdLookups(): () => void {
    let release = (): void => undefined;
    this.#lookups = new Promise((resolve) => (release = resolve));
    return release;
  }

  holdWrites(): () => void {
    let release = (): void => undefined;
    this.#writes = new Promise((resolve) => (release = resolve));
    this.#holdsWrites = true;
    return () => {
      this.#holdsWrites = false;
      release();
    };
  }

  override readonly openDatabase: RecordingDisk["openDatabase"] = async (location, options) => {
    const database = await this.openRecorded(location, options);
    return {
      ...database,
      getMany: async (keys) => {
        const found = await database.getMany(keys);
        this.lookups += 1;
        await this.#lookups;
        return found;
      },
      batch: () => {
        const batch = database.batch();
        return {
          ...batch,
          write: async (writeOptions) => {
            if (this.#holdsWrites) this.writesHeld += 1;
            await this.#writes;
            await batch.write(writeOptions);
          },
        };
      },
      latest: (range) => {
        const records = database.latest(range);
        if (range.gte.equals(FIRST_LATEST)) {
          const load = records.load.bind(records);
          records.load = async () => {
            await this.#scans;
            await load();
          };
        }
        return records;
      },
    };
  };
}
