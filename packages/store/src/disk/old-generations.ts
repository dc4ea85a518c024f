import { join } from "node:path";
import { latestPath } from "./database.js";
import type { FileSystem } from "./file-system.js";
import { rested } from "../bytes/turns.js";

export interface OldGenerationsOptions {
  /** Directories of LevelDBs whose place another one has taken. */
  readonly locations: readonly string[];
  readonly fileSystem: FileSystem;
  /** One could not be removed. */
  readonly onNotRemoved: (error: Error) => void;
}

/**
 * Removes LevelDBs whose place another one has taken while that one is in use: many gibibytes take their time. They go file after
 * file with a rest behind each, since thousands at once would keep the log's syncs waiting for the disk and for libuv's threads.
 * What a close or a crash leaves of them goes behind the next opening. Until then it counts for nobody: the D file names the other one (S3, S10).
 */
export class OldGenerations {
  readonly #options: OldGenerationsOptions;
  readonly #removal: Promise<void>;
  #stopped = false;

  constructor(options: OldGenerationsOptions) {
    this.#options = options;
    this.#removal = this.#removeAll();
  }

  /** Waits for the file that is being removed, and leaves the others. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#removal;
  }

  async #removeAll(): Promise<void> {
    const { locations, onNotRemoved } = this.#options;
    for (const location of locations) {
      try {
        await this.#remove(location);
      } catch (error) {
        onNotRemoved(error as Error);
      }
    }
  }

  async #remove(directory: string): Promise<void> {
    const { fileSystem } = this.#options;
    for (const name of await fileSystem.list(directory)) {
      await rested();
      if (this.#stopped) return;
      const path = join(directory, name);
      if (path === latestPath(directory)) await this.#remove(path);
      else await fileSystem.remove(path);
    }
    if (!this.#stopped) await fileSystem.remove(directory);
  }
}
