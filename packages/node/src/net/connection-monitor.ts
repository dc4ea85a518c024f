import { performance } from "@raftkv/base/timers";

export interface MonitoredConnection {
  readonly unsentBytes: number;
  /** The bytes received of messages that are still incomplete. */
  readonly partialBytes: number;
  /** Until this time the connection holds no bytes and needs no check. Any traffic ends that at once. */
  readonly quietUntilMs?: number;
  /** The periodic liveness check. `wasAsleep` is true if this process was stalled since the last check. */
  look(nowMs: number, wasAsleep: boolean, silenceMs: number): void;
  /** Destroys the connection without a close handshake. */
  drop(why: string): void;
}

export interface ConnectionMonitorOptions {
  /** How long a client may stay silent and leave pings unanswered. */
  readonly silenceMs: number;
  /** The limit on the total size of unread replies across all clients. */
  readonly allUnreadBytesMax: number;
  /** The limit on the total size of incomplete incoming frames across all clients. */
  readonly partialBytesMax: number;
}

/** The minimum interval between recalculations of the totals, which take under a millisecond each. */
const RECOUNT_INTERVAL_MS = 20;

const UNREAD = "too many replies are unread, and this client has the most";
const PARTIAL = "incomplete frames use too much memory, and this client has the most";

/**
 * Checks all client connections periodically. It drops half-open connections, and bounds total memory by dropping the
 * connections that use the most (C7). Between checks, running estimates of the totals reveal fast growth.
 */
export class ConnectionMonitor {
  readonly #options: ConnectionMonitorOptions;
  readonly #connections: ReadonlySet<MonitoredConnection>;
  #checkedAtMs = performance.now();
  #recountedAtMs = performance.now();
  /** An upper bound: the total at the last recount plus the bytes sent since. */
  #unreadBytes = 0;
  /** An upper bound: the total at the last recount plus the bytes received since. */
  #partialBytes = 0;

  constructor(options: ConnectionMonitorOptions, connections: ReadonlySet<MonitoredConnection>) {
    this.#options = options;
    this.#connections = connections;
  }

  sent(bytes: number): void {
    this.#unreadBytes += bytes;
    if (this.isCrowded) this.#recountIfDue();
  }

  received(bytes: number): void {
    this.#partialBytes += bytes;
    if (this.#partialBytes > this.#options.partialBytesMax) this.#recountIfDue();
  }

  /** True once unread replies reach half their limit. Slow clients then get no more replies until they catch up. */
  get isCrowded(): boolean {
    return this.#unreadBytes * 2 > this.#options.allUnreadBytesMax;
  }

  look(nowMs: number, everyMs: number): void {
    const { silenceMs } = this.#options;
    // If this process was stalled, it has not read its sockets, so the silence does not count against the clients. It
    // counts as stalled if this check is late by more than one interval plus a quarter of the allowed silence.
    const wasAsleep = nowMs - this.#checkedAtMs > 2 * everyMs + silenceMs / 4;
    this.#checkedAtMs = nowMs;
    for (const connection of this.#connections)
      if (wasAsleep || !isQuiet(connection, nowMs)) connection.look(nowMs, wasAsleep, silenceMs);
    this.#recountAndEnforce(nowMs);
  }

  #recountIfDue(): void {
    const nowMs = performance.now();
    if (nowMs - this.#recountedAtMs >= RECOUNT_INTERVAL_MS) this.#recountAndEnforce(nowMs);
  }

  #recountAndEnforce(nowMs: number): void {
    const { allUnreadBytesMax, partialBytesMax } = this.#options;
    this.#recountedAtMs = nowMs;
    let unread = 0;
    let partial = 0;
    for (const connection of this.#connections) {
      if (isQuiet(connection, nowMs)) continue;
      unread += connection.unsentBytes;
      partial += connection.partialBytes;
    }
    this.#unreadBytes = unread;
    this.#partialBytes = partial;
    if (unread > allUnreadBytesMax) {
      this.#dropLargest(unread - allUnreadBytesMax, ({ unsentBytes }) => unsentBytes, UNREAD);
    }
    if (partial > partialBytesMax) {
      this.#dropLargest(partial - partialBytesMax, ({ partialBytes }) => partialBytes, PARTIAL);
    }
  }

  #dropLargest(excess: number, sizeOf: (connection: MonitoredConnection) => number, why: string): void {
    const bySize = [...this.#connections].map((connection) => ({ connection, bytes: sizeOf(connection) }));
    bySize.sort((a, b) => b.bytes - a.bytes);
    let bytesToFree = excess;
    for (const { bytes, connection } of bySize) {
      if (bytesToFree <= 0 || bytes === 0) return;
      bytesToFree -= bytes;
      connection.drop(why);
    }
  }
}

/** Quiet connections are skipped, because reading their sockets' counters would be much of an idle node's work. */
function isQuiet({ quietUntilMs }: MonitoredConnection, nowMs: number): boolean {
  return quietUntilMs !== undefined && nowMs < quietUntilMs;
}
