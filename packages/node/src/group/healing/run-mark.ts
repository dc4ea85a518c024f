import { existsSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { StoreCorruptError, verifyStoreFiles } from "@raftkv/store";
import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/base/timers";
import { isDiskFull } from "../../data-dir/records/durable-file.js";
import type { Logger } from "../../log-lines/logger.js";
import { OpeningLines } from "../../log-lines/opening-lines.js";

/** The time limit for verifying LevelDB's tables at startup after a crash. */
const VERIFY_MS = 1_000;
/**
 * A start after a crash may run out of time to verify the tables. If the node then crashes again within this period,
 * the next start verifies all tables without a time limit.
 */
const REPEATED_CRASH_MS = 600_000;
const UNVERIFIED = "not all tables were verified\n";
const CAUSE =
  "the last run crashed, and a damaged table can kill a node with SIGBUS (status 135) or SIGABRT (134): check the disk";

class OutOfTime extends Error {}

/**
 * Maintains a marker file, `running`, that a crash leaves behind. If the next start finds the file, it verifies
 * LevelDB's tables, because a damaged table may have caused the crash: an unreadable page of a memory-mapped table
 * raises SIGBUS, and some damage makes LevelDB abort. The file is not synced, since a power loss needs no such check.
 */
export class RunMark {
  readonly #directory: string;
  readonly #path: string;
  #timer: Timer | null = null;

  constructor(directory: string) {
    this.#directory = directory;
    this.#path = join(directory, "running");
  }

  /**
   * Creates the marker file before the store is opened. After a crash, the tables are verified first, with plain reads.
   * @throws {StoreCorruptError} if a table is damaged or unreadable.
   */
  async begin(logger: Logger): Promise<void> {
    const areVerified = !existsSync(this.#path) || (await this.#verify(logger));
    this.#write(areVerified ? "" : UNVERIFIED);
    if (areVerified) return;
    this.#timer = setTimeout(() => this.#write(""), REPEATED_CRASH_MS);
    this.#timer.unref();
  }

  /** Creates the marker file without verifying the tables, for a damaged store that will be replaced. */
  beginUnopened(): void {
    this.#write("");
  }

  /** Called after the store is closed. The file is removed only after a clean stop. */
  end({ isClean }: { readonly isClean: boolean }): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (isClean) rmSync(this.#path, { force: true });
  }

  /** Returns false if the time limit was reached. */
  async #verify(logger: Logger): Promise<boolean> {
    const endMs = statSync(this.#path).size === UNVERIFIED.length ? Infinity : performance.now() + VERIFY_MS;
    const lines = new OpeningLines(logger);
    try {
      await verifyStoreFiles(this.#directory, (blocks) => {
        if (performance.now() > endMs) throw new OutOfTime();
        lines.store(blocks);
      });
      return true;
    } catch (error) {
      if (error instanceof OutOfTime) return false;
      if (!(error instanceof StoreCorruptError) || !error.file.endsWith(".ldb")) throw error;
      throw new StoreCorruptError(error.file, error.expected, `${error.found}; ${CAUSE}`, {
        cause: error.cause,
      });
    }
  }

  #write(text: string): void {
    try {
      writeFileSync(this.#path, text);
    } catch (error) {
      // Ignore a full disk, because the node must still start and serve reads (W12).
      if (!isDiskFull(error)) throw error;
    }
  }
}
