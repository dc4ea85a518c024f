import { performance } from "@raftkv/base/timers";
import type { Logger } from "../../log-lines/logger.js";

/** Why a member cannot read or write the backup. */
export interface BackupFailure {
  /** The cause, for programs. */
  readonly code: string;
  /** The cause, for people. */
  readonly message: string;
}

/** Runs one task at a time, and remembers how the last one failed. A member has one for the log and one for snapshots (B5). */
export class SerialTask {
  failure: BackupFailure | null = null;
  failingSinceMs: number | null = null;
  /** Is null while no task runs. It never rejects. */
  running: Promise<void> | null = null;
  startedMs = -Infinity;
  readonly #doing: string;
  readonly #logger: Logger;
  readonly #restMs: number;
  #restsUntilMs = -Infinity;

  /** @param restMs is the pause after a failure. */
  constructor(doing: string, logger: Logger, restMs: number) {
    this.#doing = doing;
    this.#logger = logger;
    this.#restMs = restMs;
  }

  isFree(nowMs: number): boolean {
    return this.running === null && nowMs >= this.#restsUntilMs;
  }

  run(task: () => Promise<void>): Promise<void> {
    this.startedMs = performance.now();
    this.running = task()
      .then(
        () => this.#ended(null),
        (error: Error & { readonly code?: unknown }) => {
          this.#restsUntilMs = performance.now() + this.#restMs;
          const code = typeof error.code === "string" ? error.code : "INTERNAL";
          this.#ended({ code, message: error.message });
        },
      )
      .finally(() => (this.running = null));
    return this.running;
  }

  #ended(failure: BackupFailure | null): void {
    const before = this.failure;
    this.failure = failure;
    this.failingSinceMs = failure === null ? null : (this.failingSinceMs ?? performance.now());
    // A node that stops without waiting for its task closes the log under it, which is no fault of the backup.
    if (failure?.code === before?.code || failure?.code === "WAL_CLOSED") return;
    if (failure === null) this.#logger.info(`${this.#doing} works again`);
    else this.#logger.error({ code: failure.code }, `${this.#doing} fails: ${failure.message}`);
  }
}
