import type { Logger } from "../log-lines/logger.js";
import { findingLine, findingsOf } from "./findings.js";
import type { NodeStatus } from "./status.js";

const LOOK_MS = 10_000;
const REPEAT_MS = 3_600_000;

/**
 * Logs the findings (problems that need an operator) in this node's own status when they appear, and then once an hour.
 */
export class FindingsLog {
  readonly #status: () => Promise<NodeStatus>;
  readonly #logger: Logger;
  /** When each finding of the last hour was logged, by its title. */
  readonly #loggedMs = new Map<string, number>();
  #nextMs = 0;

  constructor(status: () => Promise<NodeStatus>, logger: Logger) {
    this.#status = status;
    this.#logger = logger;
  }

  tick(nowMs: number, onFailed: (error: unknown) => void): void {
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + LOOK_MS;
    this.#look(nowMs).catch(onFailed);
  }

  async #look(nowMs: number): Promise<void> {
    for (const [title, atMs] of this.#loggedMs) if (nowMs - atMs >= REPEAT_MS) this.#loggedMs.delete(title);
    // `HistoryMonitor` logs its own alarm, on followers too.
    const status = { ...(await this.#status()), history: null };
    for (const finding of findingsOf([status], { nowMs: Date.now() })) {
      if (this.#loggedMs.has(finding.title)) continue;
      this.#loggedMs.set(finding.title, nowMs);
      this.#logger.warn({ finding: finding.title }, findingLine(finding));
    }
  }
}
