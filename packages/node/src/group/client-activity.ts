/** Clients that were active within this time are likely to go on. */
const ACTIVE_MS = 1_000;
/** Health probes read too, so this many reads within `ACTIVE_MS` are not taken for clients. */
const PROBES_MAX = 10;

export interface ClientActivityOptions {
  readonly appliedIndex: () => number;
  readonly nowMs: () => number;
  /** An embedded node shares its machine with a service, whose work it cannot see. */
  readonly isEmbedded?: boolean;
}

/**
 * Tracks whether clients are active. Snapshots give way to active clients, and a leader without any may sleep longer.
 * Writes through any member show in the applied index. A client that is merely connected or watching costs nothing, and
 * does not count.
 */
export class ClientActivity {
  readonly #options: ClientActivityOptions;
  #appliedIndex = 0;
  #activeMs = -Infinity;
  #reads = 0;
  #readsSinceMs = -Infinity;

  constructor(options: ClientActivityOptions) {
    this.#options = options;
  }

  /** Counts a read of this replica, or another member's request for a read index. */
  noteRead(): void {
    this.#reads += 1;
  }

  /** Counts as activity by itself, because a client that runs one long read at a time stays below `PROBES_MAX`. */
  noteLongRead(): void {
    this.#reads += PROBES_MAX + 1;
  }

  /** Call this regularly, so that old requests are not taken for recent ones. */
  tick(nowMs: number): void {
    const appliedIndex = this.#options.appliedIndex();
    if (appliedIndex !== this.#appliedIndex || this.#reads > PROBES_MAX) this.#activeMs = nowMs;
    this.#appliedIndex = appliedIndex;
    if (nowMs - this.#readsSinceMs < ACTIVE_MS) return;
    this.#reads = 0;
    this.#readsSinceMs = nowMs;
  }

  isQuiet(): boolean {
    const nowMs = this.#options.nowMs();
    this.tick(nowMs);
    return this.#options.isEmbedded !== true && nowMs - this.#activeMs >= ACTIVE_MS;
  }
}
