import type { LocalMember } from "../api/local-member.js";
import { duplexRoute } from "../calls/call.js";
import type { Route } from "../calls/call.js";
import { Watch } from "../wire/index.js";
import { WatchStream } from "./watch-stream.js";

/** After this many watches have been checked for progress, the remaining streams wait for the next tick (C5). */
const CHECKS_PER_TICK = 1_000;
/** The approximate limit on the total size of the historical events that all streams buffer. */
const HELD_BYTES_MAX = 16 * 1024 * 1024;

export class WatchService {
  readonly routes: readonly Route[];
  /** The time of the next progress notification for each stream that uses `progress_notify`, earliest first. */
  readonly #due = new Map<WatchStream, number>();
  /** The streams that have an unanswered progress request or buffered historical events. */
  readonly #unanswered = new Set<WatchStream>();
  readonly #intervalMs: number;
  #nowMs = 0;

  constructor(member: LocalMember) {
    const { etcdProgressMs, maxAllUnreadBytes, maxUnreadBytes } = member.node.options;
    this.#intervalMs = etcdProgressMs;
    const host = {
      member,
      held: { bytes: 0, bytesMax: Math.min(HELD_BYTES_MAX, maxUnreadBytes / 4, maxAllUnreadBytes / 4) },
      wantsNotify: (stream: WatchStream) => {
        if (!this.#due.has(stream)) this.#due.set(stream, this.#nowMs + this.#intervalMs);
      },
      wantsAnswer: (stream: WatchStream) => void this.#unanswered.add(stream),
      closed: (stream: WatchStream) => {
        this.#due.delete(stream);
        this.#unanswered.delete(stream);
      },
    };
    this.routes = [duplexRoute(Watch.Watch, (call) => new WatchStream(host, call))];
  }

  /** Retries the pending progress requests after entries have been applied. */
  applied(): void {
    for (const stream of this.#unanswered) if (stream.answerProgress()) this.#unanswered.delete(stream);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.applied();
    let checks = 0;
    for (const [stream, dueMs] of this.#due) {
      if (dueMs > nowMs || checks > CHECKS_PER_TICK) return;
      this.#due.delete(stream);
      this.#due.set(stream, nowMs + this.#intervalMs);
      checks += stream.notifyProgress();
    }
  }
}
