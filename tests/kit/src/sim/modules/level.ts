// Stands in for `level`. It keeps LevelDB's promises of order, atomicity and durability, but has none of its files.
import { constants } from "node:fs";
import type { Disk } from "../system/disk.js";
import { File } from "../system/inodes.js";
import { LevelRecords, bytesOf } from "../system/level-records.js";
import type { LevelRecord } from "../system/level-records.js";
import { contentsOf, promised } from "./descriptors.js";

/** The store checks that these files exist. An empty manifest names no tables. */
const FILES = { CURRENT: "MANIFEST-000001\n", "MANIFEST-000001": "" };

interface IteratorOptions {
  readonly gte: Buffer;
  readonly lt: Buffer;
  readonly reverse: boolean;
  readonly highWaterMarkBytes: number;
}

const textOf = (key: Buffer): string => key.toString("latin1");
const copyOf = (value: Buffer | undefined): Buffer | undefined => value && Buffer.from(value);

/** Returns one file that stands for the tables of the LevelDB at `location`. */
export function levelFile(location: string): Promise<Buffer> {
  return promised(({ machine: { disk } }) => (disk.directory(location).attachment as LevelRecords).encode());
}

export class Level {
  readonly location: string;
  status = "opening";
  readonly #options: { readonly createIfMissing: boolean };
  #opened: LevelRecords | null = null;

  constructor(location: string, options: { readonly createIfMissing: boolean }) {
    this.location = location;
    this.#options = options;
  }

  async open(): Promise<void> {
    const records = await promised(({ machine: { disk } }) => {
      if (this.#options.createIfMissing) this.#create(disk);
      const attachment = disk.directory(this.location).attachment ?? this.#takeCopy(disk);
      if (!(attachment instanceof LevelRecords)) throw new Error(`${this.location} holds no LevelDB`);
      // LevelDB writes its log files into a table when it opens.
      attachment.flush();
      return attachment;
    }, "sync");
    this.#opened = records;
    this.status = "open";
  }

  async close(): Promise<void> {
    this.status = "closed";
    await promised(() => undefined);
  }

  getSync(key: Buffer): Buffer | undefined {
    return copyOf(this.#records.get(textOf(key)));
  }

  /** Like an iterator, `getMany` reads the records as they are at the call. */
  async getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    const values = keys.map((key) => this.getSync(key));
    return promised(() => values);
  }

  iterator({ gte, highWaterMarkBytes, lt, reverse }: IteratorOptions): object {
    const records = this.#records.range(textOf(gte), textOf(lt));
    if (reverse) records.reverse();
    let at = 0;
    const take = (count: number): Buffer[][] => {
      const taken: Buffer[][] = [];
      for (
        let bytes = 0;
        at < records.length && taken.length < count && bytes <= highWaterMarkBytes;
        at += 1
      ) {
        const [key, value] = records[at] as LevelRecord;
        taken.push([Buffer.from(key, "latin1"), Buffer.from(value)]);
        bytes += key.length + value.length;
      }
      return taken;
    };
    return {
      seek: (target: Buffer) =>
        void (at = records.filter(([key]) => (reverse ? key > textOf(target) : key < textOf(target))).length),
      nextv: (count: number) => promised(() => take(count)),
      close: () => Promise.resolve(),
    };
  }

  batch(): object {
    const records = this.#records;
    const batch: [string, Buffer | null][] = [];
    return {
      put: (key: Buffer, value: Buffer) => batch.push([textOf(key), Buffer.from(value)]),
      del: (key: Buffer) => batch.push([textOf(key), null]),
      close: () => Promise.resolve(),
      write: async ({ sync }: { readonly sync: boolean }): Promise<void> => {
        if (batch.length === 0) return;
        const bytes = batch.reduce((sum, [key, value]) => sum + key.length + (value?.length ?? 0), 0);
        await promised(
          ({ machine: { disk }, random }) => {
            if (bytes > disk.freeBytes)
              throw Object.assign(new Error("IO error: No space left on device"), { code: "LEVEL_IO_ERROR" });
            records.write(batch, sync, random);
          },
          sync ? "sync" : "operation",
          this.location,
        );
      },
    };
  }

  async approximateSize(start: Buffer, end: Buffer): Promise<number> {
    const records = this.#records;
    return promised(() => bytesOf(records.range(textOf(start), textOf(end))));
  }

  async compactRange(): Promise<void> {
    const records = this.#records;
    await promised(() => records.flush(), "sync");
  }

  get #records(): LevelRecords {
    if (this.#opened !== null && this.status === "open") return this.#opened;
    throw Object.assign(new Error("Database is not open"), { code: "LEVEL_DATABASE_NOT_OPEN" });
  }

  /** Takes the records out of the file that `levelFile` has made at another member. */
  #takeCopy(disk: Disk): LevelRecords | null {
    const file = disk.find(`${this.location}/MANIFEST-000001`);
    if (!(file instanceof File) || file.size === 0) return null;
    const records = LevelRecords.decode(contentsOf(file) as Buffer);
    file.truncate(0);
    file.sync(file.version);
    return (disk.directory(this.location).attachment = records);
  }

  #create(disk: Disk): void {
    disk.makeDirectory(this.location, true);
    disk.directory(this.location).attachment = new LevelRecords();
    for (const [name, text] of Object.entries(FILES)) {
      const file = disk.open(`${this.location}/${name}`, constants.O_CREAT | constants.O_EXCL);
      disk.write(file, [Buffer.from(text)], 0);
      file.inode.sync(file.inode.version);
    }
  }
}
