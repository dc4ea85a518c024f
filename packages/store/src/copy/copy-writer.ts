import { join } from "node:path";
import { invariant } from "../bytes/errors.js";
import { decodeCheckpoint, writeIncoming } from "../checkpoint/checkpoint-file.js";
import { latestPath } from "../disk/database.js";
import { nodeFileSystem } from "../disk/file-system.js";
import type { FileSystem, WritableFile } from "../disk/file-system.js";
import { databasePath, nextGeneration, unverifiedPath } from "../disk/generations.js";
import { SnapshotDamagedError } from "../snapshot/snapshot-chunk.js";
import { CHECKPOINT_NAME, decodeCopyChunk } from "./copy-chunk.js";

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
  readonly #fileSystem: FileSystem;
  /** The file that has begun and not ended. */
  #file: WritableFile | null = null;
  readonly #syncs: Promise<void>[] = [];
  #manifestName = "";
  readonly #checkpointPieces: Buffer[] = [];
  #next = 0;
  #isComplete = false;

  private constructor(directory: string, generation: number, fileSystem: FileSystem) {
    this.#directory = directory;
    this.#generation = generation;
    this.#location = databasePath(directory, generation);
    this.#fileSystem = fileSystem;
  }

  static async create(directory: string, fileSystem = nodeFileSystem): Promise<CopyWriter> {
    const writer = new CopyWriter(directory, await nextGeneration(directory, fileSystem), fileSystem);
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

  /** @throws {SnapshotDamagedError} the chunk is corrupt or out of order. Call `abort` and start again. */
  async add(chunk: Buffer): Promise<void> {
    invariant(!this.#isComplete, "no chunk is added to a complete copy");
    const { endsFile, name, number, piece } = decodeCopyChunk(chunk);
    if (number !== this.#next) throw new SnapshotDamagedError(`chunk ${this.#next}`, `chunk ${number}`);
    if (name.startsWith("MANIFEST")) this.#manifestName = name;
    if (name === CHECKPOINT_NAME) this.#checkpointPieces.push(piece);
    else await this.#write(name, piece, endsFile);
    this.#isComplete = name === CHECKPOINT_NAME && endsFile;
    this.#next += 1;
  }

  /** Makes the copy durable, marked as unverified, and writes `checkpoint.incoming`. */
  async finish(): Promise<void> {
    invariant(this.#isComplete, "a copy is finished only after its last chunk");
    const [fileSystem, location] = [this.#fileSystem, this.#location];
    const checkpoint = decodeCheckpoint(Buffer.concat(this.#checkpointPieces), "the copy's checkpoint");
    // LevelDB would follow any path that CURRENT holds, so that file is not taken from the peer.
    await fileSystem.writeFile(join(location, "CURRENT"), Buffer.from(`${this.#manifestName}\n`));
    await fileSystem.writeFile(unverifiedPath(location), Buffer.alloc(0));
    await Promise.all(this.#syncs);
    await fileSystem.syncDirectory(latestPath(location));
    await fileSystem.syncDirectory(location);
    await writeIncoming(fileSystem, this.#directory, { ...checkpoint, generation: this.#generation });
  }

  async abort(): Promise<void> {
    await Promise.allSettled([...this.#syncs, this.#file?.close()]);
    await this.#fileSystem.remove(this.#location);
  }

  async #write(name: string, piece: Buffer, endsFile: boolean): Promise<void> {
    const file = (this.#file ??= await this.#fileSystem.createFile(join(this.#location, name)));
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
