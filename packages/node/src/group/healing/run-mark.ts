import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { StoreCorruptError, verifyStoreFiles } from "@raftkv/store";
import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/protocol/timers";
import { isDiskFull } from "../../data-dir/durable-file.js";
import type { Logger } from "../../log-lines/logger.js";
import { OpeningLines } from "../../log-lines/opening-lines.js";

/** The time limit for verifying LevelDB's tables at startup after a crash. */
const VERIFY_MS = 1_000;
/** A second crash within this time may be due to an unverified table, so the next start verifies all of them. */
const SOON_MS = 600_000;
const UNVERIFIED = "not all tables were verified\n";
const CAUSE =
  "the last run crashed, and a damaged table can kill a node with SIGBUS (status 135) or SIGABRT (134): check the disk";

class OutOfTime extends Error {}

/**
 * Maintains the file `running` next to a store, which is left behind if the process crashes. LevelDB memory-maps its
 * tables, so an unreadable page raises SIGBUS (mmap(2)), and some damage makes it abort. JavaScript can catch neither,
 * so the next start verifies the tables. The file is not synced, because a power loss needs no such check.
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
   * Creates the file before the store is opened. After a crash it first verifies LevelDB's tables with plain reads.
   * @throws {StoreCorruptError} if a table is damaged or unreadable.
   */
  async begin(logger: Logger): Promise<void> {
    const areVerified = !existsSync(this.#path) || (await this.#verify(logger));
    this.#write(areVerified ? "" : UNVERIFIED);
    if (areVerified) return;
    this.#timer = setTimeout(() => this.#write(""), SOON_MS);
    this.#timer.unref();
  }

  /** Creates the file without verifying, when the store is known to be damaged and will be replaced. */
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
    const endMs = readFileSync(this.#path, "utf8") === UNVERIFIED ? Infinity : performance.now() + VERIFY_MS;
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
      throw new StoreCorruptError(error.file, error.expected, `${error.found}; ${CAUSE}`, { cause: error });
    }
  }

  #write(text: string): void {
    try {
      writeFileSync(this.#path, text);
    } catch (error) {
      // A node with a full disk still serves reads (W12).
      if (!isDiskFull(error)) throw error;
    }
  }
}
