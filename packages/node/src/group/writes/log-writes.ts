import type { GroupId, LogWriter, StorageWrite } from "raft-ts";
import type { ArrivingWrites } from "./arriving-writes.js";
import type { EntryBodies } from "./entry-bodies.js";

/** Disks take their time now and then: to hand over for each would be worse. Ticks, since none are counted while the process stands still. */
const STALLED_TICKS = 500;

export interface LogWritesOptions {
  readonly group: GroupId;
  readonly log: LogWriter;
  readonly bodies: EntryBodies;
  readonly arriving: ArrivingWrites;
  /** The write, and every one before it, is on disk. */
  readonly onPersisted: (write: StorageWrite) => void;
  /** The log failed: the end of this server (R17, W1). */
  readonly onFailed: (error: unknown) => void;
}

/** What the core wants on disk, on its way there (R1). */
export class LogWrites {
  readonly #options: LogWritesOptions;
  #lastSeq = 0;
  #unsynced = 0;
  /** Since the disk has finished anything. */
  #ticks = 0;

  constructor(options: LogWritesOptions) {
    this.#options = options;
  }

  /** The log's number of the last batch that was appended; a barrier waits for it. */
  get lastSeq(): number {
    return this.#lastSeq;
  }

  /** The disk has finished nothing for seconds, though there is something to finish. */
  get isStalled(): boolean {
    return this.#ticks > STALLED_TICKS;
  }

  tick(): void {
    if (this.#unsynced > 0) this.#ticks += 1;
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
    this.#unsynced += 1;
    log.durability.wait(this.#lastSeq, (error) => {
      this.#unsynced -= 1;
      this.#ticks = 0;
      if (hasEntries) arriving.synced();
      if (error === null) onPersisted(write);
      else onFailed(error);
    });
  }
}
