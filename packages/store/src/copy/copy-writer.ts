import { join } from "node:path";
import { invariant } from "../bytes/errors.js";
import { decodeCheckpoint, writeIncoming } from "../checkpoint/checkpoint-file.js";
import { nodeFileSystem as fileSystem } from "../disk/file-system.js";
import type { WritableFile } from "../disk/file-system.js";
import { databasePath, nextGeneration } from "../disk/generations.js";
import { latestPath } from "../disk/open-database.js";
import { levelTableBlocks } from "../leveldb/level-files.js";
import type { StoreOptions } from "../options.js";
import { SnapshotDamagedError } from "../snapshot/snapshot-chunk.js";
import { withCapacity } from "../tables/entries.js";
import { CHECKPOINT_NAME, decodeCopyChunk } from "./copy-chunk.js";
import { verifyRecords } from "./verify-copy.js";

/** Finished files are synced while the next ones arrive. More syncs at once would take the log's threads. */
const SYNCS_MAX = 2;

/**
 * Writes the chunks of a copy into a new generation, next to the store in `directory` (S22). It is used like a
 * `SnapshotWriter`, and the copy is installed in the same way (S10). Calls must not overlap.
 */
export class CopyWriter {
  readonly #directory: string;
  readonly #generation: number;
  readonly #location: string;
  readonly #options: Partial<StoreOptions>;
  /** The file that has begun and not ended. */
  #file: WritableFile | null = null;
  readonly #syncs: Promise<void>[] = [];
  /** The first `#tableBytes` hold what has arrived of a LevelDB table, so that its check need not read the file. */
  #table: Buffer = Buffer.alloc(0);
  #tableBytes = 0;
  #manifestName = "";
  readonly #checkpointPieces: Buffer[] = [];
  #next = 0;
  #isComplete = false;

  private constructor(directory: string, generation: number, options: Partial<StoreOptions>) {
    this.#directory = directory;
    this.#generation = generation;
    this.#location = databasePath(directory, generation);
    this.#options = options;
  }

  static async create(directory: string, options: Partial<StoreOptions> = {}): Promise<CopyWriter> {
    const writer = new CopyWriter(directory, await nextGeneration(directory, fileSystem), options);
    await fileSystem.makeDirectory(latestPath(writer.#location));
    return writer;
  }

  /** The number of the next expected chunk, at which an interrupted transfer resumes. */
  get next(): number {
    return this.#next;
  }

  get complete(): boolean {
    return this.#isComplete;
  }

  /** @throws {StoreError} the chunk or its file is corrupt, or the chunk is out of order. Call `abort` then. */
  async add(chunk: Buffer): Promise<void> {
    invariant(!this.#isComplete, "no chunk is added to a complete copy");
    const { endsFile, name, number, piece } = decodeCopyChunk(chunk);
    if (number !== this.#next) throw new SnapshotDamagedError(`chunk ${this.#next}`, `chunk ${number}`);
    if (name.startsWith("MANIFEST")) this.#manifestName = name;
    if (name.endsWith(".ldb")) this.#verifyTable(name, piece, endsFile);
    if (name === CHECKPOINT_NAME) this.#checkpointPieces.push(piece);
    else await this.#write(name, piece, endsFile);
    this.#isComplete = name === CHECKPOINT_NAME && endsFile;
    this.#next += 1;
  }

  /** Verifies the copy, makes it durable, and writes `checkpoint.incoming`. @throws {StoreCorruptError} it is damaged. */
  async finish(): Promise<void> {
    invariant(this.#isComplete, "a copy is finished only after its last chunk");
    const location = this.#location;
    const checkpoint = decodeCheckpoint(Buffer.concat(this.#checkpointPieces), "the copy's checkpoint");
    // LevelDB would follow any path that CURRENT holds, so that file is not taken from the peer.
    await fileSystem.writeFile(join(location, "CURRENT"), Buffer.from(`${this.#manifestName}\n`));
    await Promise.all(this.#syncs);
    await verifyRecords(location, checkpoint, this.#options);
    await fileSystem.syncDirectory(latestPath(location));
    await fileSystem.syncDirectory(location);
    await writeIncoming(fileSystem, this.#directory, { ...checkpoint, generation: this.#generation });
  }

  async abort(): Promise<void> {
    await Promise.allSettled([...this.#syncs, this.#file?.close()]);
    await fileSystem.remove(this.#location);
  }

  #verifyTable(name: string, piece: Buffer, endsFile: boolean): void {
    this.#table = withCapacity(this.#table, this.#tableBytes, piece.length);
    this.#tableBytes += piece.copy(this.#table, this.#tableBytes);
    if (!endsFile) return;
    levelTableBlocks(this.#table.subarray(0, this.#tableBytes), join(this.#location, name));
    this.#tableBytes = 0;
  }

  async #write(name: string, piece: Buffer, endsFile: boolean): Promise<void> {
    const file = (this.#file ??= await fileSystem.createFile(join(this.#location, name)));
    await file.write(piece);
    if (!endsFile) return;
    this.#file = null;
    const synced = (async () => {
      try {
        await file.sync();
      } finally {
        await file.close();
      }
    })();
    // A later call reports the error.
    synced.catch(() => undefined);
    if (this.#syncs.push(synced) > SYNCS_MAX) await this.#syncs.shift();
  }
}
