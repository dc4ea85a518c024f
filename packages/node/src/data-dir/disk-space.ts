import { fileSystemSpace } from "@raftkv/store";
import type { FileSystemSpace } from "@raftkv/store";
import { Periodic } from "../pace/periodic.js";
import type { Logger } from "../log-lines/logger.js";

export type { FileSystemSpace } from "@raftkv/store";

export interface DiskSpaceOptions {
  readonly directory: string;
  readonly segmentBytes: number;
  readonly reserveBytes: number;
  readonly checkIntervalMs: number;
  /** The interval while the node writes nothing and has space to spare. Defaults to `checkIntervalMs`. */
  readonly idleIntervalMs?: number;
  /** Returns the bytes of accepted writes that have not reached the disk yet. */
  readonly inflightBytes: () => number;
  readonly logger: Logger;
  /** Called when the node starts rejecting client writes. */
  readonly onFull: () => void;
  readonly statfs?: ((path: string) => Promise<FileSystemSpace>) | undefined;
}

/** Each written byte may be stored three times at once: in the Raft log, in LevelDB's log and in a table. */
const COPIES = 3;

/** To prevent flapping, recovery requires free space to exceed the threshold by this fraction. */
const HYSTERESIS = 1 / 16;

/**
 * Free-space thresholds in bytes. Below `spare`, optional data is deleted. Below `admit`, client writes are rejected.
 * Below `append`, a follower stops accepting entries from the leader.
 */
export interface SpaceThresholds {
  readonly spare: number;
  readonly admit: number;
  readonly append: number;
}

/**
 * Computes the thresholds. The node needs one whole log segment to store its term and vote, and a reserve for one
 * checkpoint. The reserve is capped at half of the file system, because with half of the disk free, LevelDB can rewrite
 * all of its data.
 *
 * `admit` is above `append`, so that followers with disks of the same size can store whatever the leader accepted.
 * `spare` is higher still, which leaves time for a checkpoint to free space before writes are rejected.
 */
export function watermarks(
  totalBytes: number,
  { reserveBytes, segmentBytes }: Pick<DiskSpaceOptions, "reserveBytes" | "segmentBytes">,
): SpaceThresholds {
  const reserve = Math.min(reserveBytes, totalBytes / 2);
  const admit = reserve + segmentBytes;
  return {
    spare: admit + Math.min(reserveBytes, totalBytes / 8),
    admit,
    append: reserve * 0.75 + segmentBytes,
  };
}

/**
 * Monitors free space in the data directory (W12), because an ENOSPC in the log or LevelDB would be fatal (W1). It
 * checks periodically, and also as soon as recent writes may have crossed a threshold.
 */
export class DiskSpace {
  readonly #options: DiskSpaceOptions;
  readonly #statfs: (path: string) => Promise<FileSystemSpace>;
  #freeBytes = 0;
  /** The estimated space used since the last check. */
  #spentBytes = 0;
  #thresholds: SpaceThresholds = { spare: 0, admit: 0, append: 0 };
  #admits = true;
  #takesEntries = true;
  #hasSpare = true;
  #isChecking = false;
  #warnedOfFailure = false;
  #warnedOfGuess = false;
  #timer: Periodic | null = null;
  #isIdle = false;
  #hasWritten = false;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
    this.#statfs = options.statfs ?? fileSystemSpace;
  }

  /** Resolves after the first check, and keeps checking until `close`. */
  async watch(): Promise<void> {
    await this.#check();
    this.#checkEvery(false);
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** Whether client writes are accepted. */
  get admits(): boolean {
    return this.#admits;
  }

  /** Whether entries from the leader are accepted and acknowledged. */
  get takesEntries(): boolean {
    return this.#takesEntries;
  }

  /** Whether there is enough space to keep optional data, such as spare log segments. */
  get hasSpare(): boolean {
    return this.#hasSpare;
  }

  /** The free space required to accept client writes. */
  get neededBytes(): number {
    return Math.ceil(this.#thresholds.admit * (this.#admits ? 1 : 1 + HYSTERESIS));
  }

  spend(bytes: number): void {
    this.#spentBytes += bytes * COPIES;
    this.#hasWritten = true;
    if (this.#isIdle) this.#checkEvery(false);
    const { admit, append } = this.#thresholds;
    // Check at once if the estimated free space falls below the next threshold: first `admit`, then `append`.
    const next = this.#admits ? admit : this.#takesEntries ? append : -Infinity;
    if (this.#freeBytes - this.#spentBytes < next) void this.#check();
  }

  close(): void {
    this.#isIdle = false;
    this.#timer?.stop();
  }

  #checkEvery(isIdle: boolean): void {
    const { checkIntervalMs, idleIntervalMs = checkIntervalMs } = this.#options;
    this.#isIdle = isIdle;
    this.#timer?.stop();
    this.#timer = new Periodic(this.#due, isIdle ? idleIntervalMs : checkIntervalMs);
  }

  readonly #due = (): void => {
    const isIdle = !this.#hasWritten && this.#hasSpare;
    this.#hasWritten = false;
    if (isIdle !== this.#isIdle) this.#checkEvery(isIdle);
    void this.#check();
  };

  async #check(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#spentBytes = 0;
    try {
      this.#update(await this.#statfs(this.#options.directory));
    } catch (error) {
      this.#warnOfFailure(error as Error);
    } finally {
      this.#isChecking = false;
    }
  }

  #update({ bsize, blocks, bavail, isGuessed }: FileSystemSpace): void {
    if (isGuessed === true) this.#warnOfGuess(bsize);
    this.#thresholds = watermarks(bsize * blocks, this.#options);
    this.#freeBytes = bsize * bavail;
    const left = this.#freeBytes - COPIES * this.#options.inflightBytes();
    this.#hasSpare = passes(left, this.#thresholds.spare, this.#hasSpare);
    this.#takesEntries = passes(left, this.#thresholds.append, this.#takesEntries);
    const admits = passes(left, this.#thresholds.admit, this.#admits);
    if (admits === this.#admits) return;
    this.#admits = admits;
    const { directory, logger, onFull } = this.#options;
    const facts = { directory, freeBytes: this.#freeBytes, neededBytes: this.neededBytes };
    if (admits) {
      logger.info(facts, `writes are accepted again: ${this.#freeBytes} bytes are free in ${directory}`);
      return;
    }
    logger.warn(
      facts,
      `writes are refused: ${this.#freeBytes} bytes are free in ${directory}, ${this.neededBytes} are needed`,
    );
    onFull();
  }

  #warnOfGuess(blockBytes: number): void {
    if (this.#warnedOfGuess) return;
    this.#warnedOfGuess = true;
    const { directory, logger } = this.#options;
    logger.warn(
      { directory, blockBytes },
      `the free space in ${directory} may be underestimated: the block size is assumed to be ${blockBytes} bytes, ` +
        "since neither this version of Node.js nor the stat command reports it",
    );
  }

  /** Logs only the first failure. The result of the last successful check stays in effect. */
  #warnOfFailure(error: Error): void {
    if (this.#warnedOfFailure) return;
    this.#warnedOfFailure = true;
    const { directory, logger } = this.#options;
    logger.warn(
      { directory, error: error.message },
      `cannot check the free space in ${directory}: ${error.message}`,
    );
  }
}

function passes(left: number, threshold: number, before: boolean): boolean {
  return left >= (before ? threshold : threshold * (1 + HYSTERESIS));
}
