import { join } from "node:path";
import { latestPath } from "./database.js";
import type { FileSystem } from "./file-system.js";
import { briefPause } from "../bytes/turns.js";

export interface OldGenerationsOptions {
  /** The directories of the generations that were replaced. */
  readonly locations: readonly string[];
  readonly fileSystem: FileSystem;
  /** Called when a directory could not be removed. */
  readonly onNotRemoved: (error: Error) => void;
}

/**
 * Removes replaced generations in the background. It pauses after each file, because deleting thousands at once would
 * make the log's syncs wait for the disk and for libuv's threads. Files left by a close or a crash are harmless, since
 * the checkpoint names the new generation, and are removed after the next open (S3, S10).
 */
export class OldGenerations {
  readonly #options: OldGenerationsOptions;
  readonly #removal: Promise<void>;
  #stopped = false;

  constructor(options: OldGenerationsOptions) {
    this.#options = options;
    this.#removal = this.#removeAll();
  }

  /** Waits for the current file to be removed, and leaves the rest. */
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
      await briefPause();
      if (this.#stopped) return;
      const path = join(directory, name);
      if (path === latestPath(directory)) await this.#remove(path);
      else await fileSystem.remove(path);
    }
    if (!this.#stopped) await fileSystem.remove(directory);
  }
}
