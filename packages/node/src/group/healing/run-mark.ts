import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { StoreCorruptError, verifyStoreFiles } from "@raftkv/store";
import { clearTimeout, performance, setTimeout, type Timer } from "@raftkv/protocol/timers";
import { isDiskFull } from "../../data-dir/durable-file.js";
import type { Logger } from "../../log-lines/logger.js";
import { OpeningLines } from "../../log-lines/opening-lines.js";

/** A start after a crash verifies LevelDB's tables for at most this time. */
const VERIFY_MS = 1_000;
/** A second crash within this time may come from a table that the start had no time for. */
const SOON_MS = 600_000;
const UNVERIFIED = "not all tables were verified\n";
const CAUSE =
  "the last run ended without a word, and such a table kills a node with SIGBUS (status 135) or SIGABRT (134): check the disk";

class OutOfTime extends Error {}

/**
 * The file `running` beside a store, which stays when the process dies. LevelDB maps its tables into memory, where a page that
 * cannot be read raises SIGBUS (mmap(2)), and it aborts at some damage. JavaScript can handle neither, so the next start looks
 * for the cause. The file is not synced, since a power loss is no such end.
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
   * Marks the run as begun, before the store is opened. After a crash it first verifies LevelDB's tables with plain reads.
   * @throws {StoreCorruptError} a table is damaged or cannot be read.
   */
  async begin(logger: Logger): Promise<void> {
    const areVerified = !existsSync(this.#path) || (await this.#verify(logger));
    this.#write(areVerified ? "" : UNVERIFIED);
    if (areVerified) return;
    this.#timer = setTimeout(() => this.#write(""), SOON_MS);
    this.#timer.unref();
  }

  /** Marks a run that leaves its damaged store closed, and goes on with the one that replaces it. */
  beginUnopened(): void {
    this.#write("");
  }

  /** The store is closed. The mark stays unless the stop was clean. */
  end({ isClean }: { readonly isClean: boolean }): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (isClean) rmSync(this.#path, { force: true });
  }

  /** Returns false if the time ran out. */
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
