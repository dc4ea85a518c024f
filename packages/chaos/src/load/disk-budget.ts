import { formatSize } from "@raftkv/base";
import type { NodeStatus } from "@raftkv/node";

const MIB = 1024 * 1024;
/** With its default settings, a node begins to give things up a little below this much free space. */
const FREE_BYTES_MIN = 160 * MIB;
/** A value lies in the log and in the store, which also copies it while it merges files. */
const COPIES = 3;

/** Limits the history that the bench adds, so that each member keeps half of the free space that it had at first. */
export class DiskBudget {
  spentBytes = 0;
  #limit = { bytes: 32 * MIB, why: "this client may not see how much disk space is free" };
  /** A member that is down keeps its last limit, because it gets all the writes when it returns. */
  readonly #limits = new Map<string, { bytes: number; why: string }>();
  readonly #reservedBytes = new Map<string, number>();

  /** Counts a write, or returns why it must not be sent. */
  spend(bytes: number): string | null {
    if (this.spentBytes + bytes > this.#limit.bytes) return this.#limit.why;
    this.spentBytes += bytes;
    return null;
  }

  async refresh(
    ask: () => Promise<readonly Pick<NodeStatus, "name" | "diskFreeBytes" | "diskLow">[]>,
  ): Promise<void> {
    const { spentBytes } = this;
    const members = await ask();
    for (const { diskFreeBytes, diskLow, name } of members) {
      const reservedBytes = this.#reservedBytes.get(name) ?? Math.max(FREE_BYTES_MIN, diskFreeBytes / 2);
      this.#reservedBytes.set(name, reservedBytes);
      // The members may share one disk, as those of a local cluster do.
      const bytes = diskLow ? 0 : spentBytes + (diskFreeBytes - reservedBytes) / COPIES / members.length;
      this.#limits.set(name, {
        bytes,
        why: `the disk of ${name} has only ${formatSize(diskFreeBytes)} free`,
      });
    }
    this.#limit = [...this.#limits.values()].sort((a, b) => a.bytes - b.bytes)[0] ?? this.#limit;
  }
}
