import { performance } from "@raftkv/protocol/timers";

/** A client's connection, of whichever protocol. */
export interface MonitoredConnection {
  readonly unsentBytes: number;
  readonly partialBytes: number;
  look(nowMs: number, wasAsleep: boolean, silenceMs: number): void;
  /** Cuts it without a goodbye. */
  drop(why: string): void;
}

export interface ConnectionMonitorOptions {
  /** A client may be silent for so long, with its pings unanswered. */
  readonly silenceMs: number;
  /** All clients together may leave so many bytes of replies unread. */
  readonly allUnreadBytesMax: number;
  /** All clients together may have so many bytes in frames that are not complete yet. */
  readonly partialBytesMax: number;
}

/** Sizes are summed at most this often: some thousand connections take a fraction of a millisecond. */
const SIZES_EVERY_MS = 20;

const UNREAD = "too many bytes of replies wait unread, and it has most of them";
const PARTIAL = "too many bytes of frames are not whole, and it has most of them";

/**
 * Checks all client connections periodically. It finds those that are half open, and bounds the memory that all clients
 * together take by cutting those that take most (C7). Between two checks it keeps upper bounds of both sizes, so that fast
 * growth is noticed early.
 */
export class ConnectionMonitor {
  readonly #options: ConnectionMonitorOptions;
  readonly #connections: ReadonlySet<MonitoredConnection>;
  #lookedAtMs = performance.now();
  #sizedAtMs = performance.now();
  /** An upper bound: the sum at the last check, plus all that was sent since. */
  #unreadBytes = 0;
  /** An upper bound too: the sum at the last check, plus all that was received since. */
  #partialBytes = 0;

  constructor(options: ConnectionMonitorOptions, connections: ReadonlySet<MonitoredConnection>) {
    this.#options = options;
    this.#connections = connections;
  }

  sent(bytes: number): void {
    this.#unreadBytes += bytes;
    if (this.isCrowded) this.#sizeSoon();
  }

  received(bytes: number): void {
    this.#partialBytes += bytes;
    if (this.#partialBytes > this.#options.partialBytesMax) this.#sizeSoon();
  }

  /** Half of the limit for unread replies is used, so clients with many unread bytes get no more for now. */
  get isCrowded(): boolean {
    return this.#unreadBytes * 2 > this.#options.allUnreadBytesMax;
  }

  look(nowMs: number, everyMs: number): void {
    const { silenceMs } = this.#options;
    // If this process stood still, it has not read what came meanwhile, and the clients are not to blame for the silence.
    const wasAsleep = nowMs - this.#lookedAtMs > 2 * everyMs + silenceMs / 4;
    this.#lookedAtMs = nowMs;
    for (const connection of this.#connections) connection.look(nowMs, wasAsleep, silenceMs);
    this.#size(nowMs);
  }

  #sizeSoon(): void {
    const nowMs = performance.now();
    if (nowMs - this.#sizedAtMs >= SIZES_EVERY_MS) this.#size(nowMs);
  }

  #size(nowMs: number): void {
    const { allUnreadBytesMax, partialBytesMax } = this.#options;
    this.#sizedAtMs = nowMs;
    let unread = 0;
    let partial = 0;
    for (const { partialBytes, unsentBytes } of this.#connections) {
      unread += unsentBytes;
      partial += partialBytes;
    }
    this.#unreadBytes = unread;
    this.#partialBytes = partial;
    if (unread > allUnreadBytesMax) {
      this.#cutLargest(unread - allUnreadBytesMax, ({ unsentBytes }) => unsentBytes, UNREAD);
    }
    if (partial > partialBytesMax) {
      this.#cutLargest(partial - partialBytesMax, ({ partialBytes }) => partialBytes, PARTIAL);
    }
  }

  #cutLargest(excess: number, sizeOf: (connection: MonitoredConnection) => number, why: string): void {
    const sized = [...this.#connections].map((connection) => ({ connection, bytes: sizeOf(connection) }));
    sized.sort((a, b) => b.bytes - a.bytes);
    let left = excess;
    for (const { bytes, connection } of sized) {
      if (left <= 0 || bytes === 0) return;
      left -= bytes;
      connection.drop(why);
    }
  }
}
