import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";

/** The versions next to a cut are those that the return to the checkpoint touches, so the newest are enough. */
const VERSIONS_MAX = 300;

interface Version {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** Remembers overwritten versions and reads them back, because the replay of the log compares only live keys (S3, S8). */
export class OldVersions {
  readonly #versions: Version[] = [];
  /** The highest revision to which a compaction was asked for, whatever its outcome. */
  #floor = 0;

  async put(client: Client, key: string, value: string): Promise<void> {
    const { revision } = await client.put(key, value);
    if (this.#versions.push({ key, value, revision }) > VERSIONS_MAX) this.#versions.shift();
  }

  async compact(client: Client, revision: number): Promise<void> {
    this.#floor = Math.max(this.#floor, revision);
    await client.compact(revision);
  }

  /** Returns a message for each version that is no longer what was acknowledged. */
  async check(client: Client): Promise<string[]> {
    const wrong: string[] = [];
    for (const { key, revision, value } of this.#versions.slice()) {
      try {
        const found = await client.get(key, { revision });
        if (found?.modRevision !== revision || found.text() !== value)
          wrong.push(`past: ${key} has lost its version of revision ${revision}`);
      } catch (error) {
        if (!(error instanceof RaftKvError && error.code === "COMPACTED")) throw error;
        if (revision >= this.#floor) wrong.push(`past: revision ${revision} is compacted, but nobody asked`);
      }
    }
    return wrong;
  }
}
