import type { LocalMember } from "../api/local-member.js";
import { duplexRoute } from "../calls/call.js";
import type { Route } from "../calls/call.js";
import { Watch } from "../wire/index.js";
import { WatchStream } from "./watch-stream.js";

/** After this many watches have been checked for progress, the remaining streams wait for the next tick (C5). */
const CHECKS_PER_TICK = 1_000;
/** The approximate limit on the total size of the historical events that all streams buffer. */
const HELD_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Serves etcd's Watch call, with one `WatchStream` for each. It also drives their progress responses, which tell a
 * client the revision up to which it has all events. A client gets them on request, or periodically for an idle watch.
 */
export class WatchService {
  readonly routes: readonly Route[];
  /** The time of the next progress notification for each stream that uses `progress_notify`, earliest first. */
  readonly #notifyAtMs = new Map<WatchStream, number>();
  /** The streams that have an unanswered progress request or buffered historical events. */
  readonly #waiting = new Set<WatchStream>();
  readonly #intervalMs: number;
  #nowMs = 0;

  constructor(member: LocalMember) {
    const { etcdProgressMs, maxAllUnreadBytes, maxUnreadBytes } = member.node.options;
    this.#intervalMs = etcdProgressMs;
    const host = {
      member,
      held: { bytes: 0, bytesMax: Math.min(HELD_BYTES_MAX, maxUnreadBytes / 4, maxAllUnreadBytes / 4) },
      wantsNotify: (stream: WatchStream) => {
        if (!this.#notifyAtMs.has(stream)) this.#notifyAtMs.set(stream, this.#nowMs + this.#intervalMs);
      },
      wantsAnswer: (stream: WatchStream) => void this.#waiting.add(stream),
      closed: (stream: WatchStream) => {
        this.#notifyAtMs.delete(stream);
        this.#waiting.delete(stream);
      },
    };
    this.routes = [duplexRoute(Watch.Watch, (call) => new WatchStream(host, call))];
  }

  /** Lets the waiting streams try again, because newly applied entries may have let their watches catch up. */
  applied(): void {
    for (const stream of this.#waiting) if (stream.answerProgress()) this.#waiting.delete(stream);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.applied();
    let checks = 0;
    for (const [stream, dueMs] of this.#notifyAtMs) {
      if (dueMs > nowMs || checks > CHECKS_PER_TICK) return;
      // A Map keeps insertion order, so the stream is deleted first to move it to the end.
      this.#notifyAtMs.delete(stream);
      this.#notifyAtMs.set(stream, nowMs + this.#intervalMs);
      checks += stream.notifyProgress();
    }
  }
}
