import { join } from "node:path";
import type { FileSystem } from "./file-system.js";
import { briefPause } from "../bytes/brief-pause.js";
import { latestPath } from "./open-database.js";

export interface OldGenerationsOptions {
  readonly locations: readonly string[];
  readonly fileSystem: FileSystem;
  readonly onNotRemoved: (error: Error) => void;
}

/**
 * Removes the directories of replaced databases in the background. It pauses after each file, because deleting
 * thousands of files at once would delay the Raft log's syncs. Any files left by a shutdown or a crash are harmless,
 * since the checkpoint does not refer to them. They are removed after the next open (S3, S10).
 */
export class OldGenerations {
  readonly #options: OldGenerationsOptions;
  readonly removal: Promise<void>;
  #stopped = false;

  constructor(options: OldGenerationsOptions) {
    this.#options = options;
    this.removal = this.#removeAll();
  }

  /** Waits for the current file to be removed, and leaves the rest. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.removal;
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
