import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import type { Random } from "@raftkv/kit";

/** A check reads the versions next to the cut, and a sample of the others. */
const READS = { newest: 200, random: 100 };

interface Version {
  readonly key: string;
  readonly revision: number;
  /** The size of the value, or null for a deletion. */
  readonly bytes: number | null;
}

/** Remembers overwritten versions and reads them back, because the replay of the log compares only live keys (S3, S8). */
export class OldVersions {
  readonly #versions: Version[] = [];
  /** The highest revisions to which a compaction was asked for, and was acknowledged. */
  readonly #floor = { asked: 0, acknowledged: 0 };

  async put(client: Client, key: string, bytes: number): Promise<void> {
    const { revision } = await client.put(key, "x".repeat(bytes));
    this.#versions.push({ key, revision, bytes });
  }

  async delete(client: Client, key: string): Promise<void> {
    const { deleted, revision } = await client.delete(key);
    if (deleted > 0) this.#versions.push({ key, revision, bytes: null });
  }

  async compact(client: Client, revision: number): Promise<void> {
    const floor = this.#floor;
    floor.asked = Math.max(floor.asked, revision);
    await client.compact(revision);
    floor.acknowledged = Math.max(floor.acknowledged, revision);
  }

  /** Returns a message for the first version that is no longer what was acknowledged. */
  async check(client: Client, random: Random): Promise<string[]> {
    const older = random.shuffled(this.#versions.slice(0, -READS.newest)).slice(0, READS.random);
    for (const version of [...this.#versions.slice(-READS.newest), ...older]) {
      const fault = await this.#faultOf(client, version);
      if (fault !== null) return [`past: ${version.key} at revision ${version.revision} ${fault}`];
    }
    return [];
  }

  async #faultOf(client: Client, { bytes, key, revision }: Version): Promise<string | null> {
    const isCompacted = revision < this.#floor.acknowledged;
    try {
      const found = await client.get(key, { revision });
      if (isCompacted) return "can be read, although its compaction was acknowledged";
      const isKept =
        found === null
          ? bytes === null
          : found.modRevision === revision && found.text() === "x".repeat(bytes ?? 0);
      return isKept ? null : "is not what was acknowledged";
    } catch (error) {
      if (!(error instanceof RaftKvError) || error.retryable) throw error;
      return error.code === "COMPACTED" && revision < this.#floor.asked ? null : `fails with ${error.code}`;
    }
  }
}
