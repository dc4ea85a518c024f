import type { GroupId, LogWriter, StorageWrite } from "raft-ts";
import { STALLED_TICKS } from "../../data-dir/disks/hung-disks.js";
import type { ArrivingWrites } from "./arriving-writes.js";
import type { EntryBodies } from "./entry-bodies.js";

export interface LogWritesOptions {
  readonly group: GroupId;
  readonly log: Pick<LogWriter, "append"> & { readonly durability: Pick<LogWriter["durability"], "wait"> };
  readonly bodies: EntryBodies;
  readonly arriving: ArrivingWrites;
  /** Called when this write and all earlier ones are durable. */
  readonly onPersisted: (write: StorageWrite) => void;
  /** Called when the log fails, which is fatal (R17, W1). */
  readonly onFailed: (error: unknown) => void;
}

/** Passes the Raft core's storage writes to the log, and reports when they are durable (R1). */
export class LogWrites {
  readonly #options: LogWritesOptions;
  #lastSeq = 0;
  #unsyncedWrites = 0;
  /** The ticks spent waiting since the disk last completed a write. */
  #waitedTicks = 0;

  constructor(options: LogWritesOptions) {
    this.#options = options;
  }

  /** The sequence number of the last batch appended to the log. Once that batch is durable, all writes are durable. */
  get lastSeq(): number {
    return this.#lastSeq;
  }

  /** Whether writes are pending and the disk has completed none for several seconds. */
  get isStalled(): boolean {
    return this.#waitedTicks > STALLED_TICKS;
  }

  tick(): void {
    if (this.#unsyncedWrites > 0) this.#waitedTicks += 1;
  }

  write(write: StorageWrite): void {
    const { arriving, bodies, group, log, onFailed, onPersisted } = this.#options;
    if (write.hardState !== null || write.base !== null || write.entries.length > 0) {
      this.#lastSeq = log.append({
        group,
        hardState: write.hardState,
        base: write.base,
        entries: bodies.collect(write.entries),
      });
    }
    const hasEntries = write.entries.length > 0;
    if (hasEntries) arriving.writing();
    this.#unsyncedWrites += 1;
    log.durability.wait(this.#lastSeq, (error) => {
      this.#unsyncedWrites -= 1;
      this.#waitedTicks = 0;
      if (hasEntries) arriving.synced();
      if (error === null) onPersisted(write);
      else onFailed(error);
    });
  }
}
