import { performance } from "@raftkv/base/timers";

/** A client is light if it has lately asked for at most this. The gap to `HEAVY_COST` keeps equal clients on one side. */
export const LIGHT_COST = 16 * 1024;
/** A client stays active for twice as long as requests have kept coming, so that a lone request costs a flood little. */
export const ACTIVE_MS_MIN = 100;
const ACTIVE_MS_MAX = 2_000;

/** The scheduler keeps this record of a client that is not heavy. Only `ActiveClients` changes it. */
export class Activity {
  demand = 0;
  activeUntilMs = -Infinity;
  /** The time since which the client has had nothing in progress, or null. */
  idleSinceMs: number | null = null;
  /** The client's last pause between an answer and a request, and the shorter of its last two. */
  lastPauseMs = 0;
  thinkTimeMs = 0;
}

/**
 * Remembers the clients that are not heavy across their pauses, and answers two questions: how small is the smallest,
 * and when is a light one expected? It must know them all, because a heavy client's first requests look light, and the
 * truly light one must still be known when that client has shown its size.
 *
 * Each answer takes a pass over the clients. A request therefore only marks it as outdated, and `refresh` makes the
 * pass when somebody needs the answer.
 */
export class ActiveClients {
  readonly #clients = new Set<Activity>();
  /** No active client has less demand than this one. `#searchAtMs` says when that may have stopped being true. */
  #smallest: Activity | null = null;
  #searchAtMs = Infinity;
  #dueMs = Infinity;
  #isDueOutdated = false;
  /**
   * The first and the last request of the current *run*, which ends with a silence of `ACTIVE_MS_MAX`. All clients
   * share it, because some connect anew for each request.
   */
  #firstMs = 0;
  #lastMs = -Infinity;

  /** Is Infinity if no client is active. */
  get leastDemand(): number {
    return this.#smallest?.demand ?? Infinity;
  }

  /** The time at which a light request is expected, or Infinity. It is in the past while one is in progress. */
  get dueMs(): number {
    return this.leastDemand > LIGHT_COST ? Infinity : this.#dueMs;
  }

  refresh(): void {
    if (this.#smallest !== null && performance.now() >= this.#searchAtMs) this.#findSmallest();
    if (this.#isDueOutdated && this.leastDemand <= LIGHT_COST) this.#findDue();
  }

  asked(client: Activity, demand: number, nowMs: number): void {
    if (nowMs - this.#lastMs > ACTIVE_MS_MAX) this.#firstMs = nowMs;
    this.#lastMs = nowMs;
    if (client.idleSinceMs !== null) {
      const pauseMs = Math.max(0, nowMs - client.idleSinceMs);
      client.thinkTimeMs = Math.min(pauseMs, client.lastPauseMs || pauseMs);
      client.lastPauseMs = pauseMs;
      client.idleSinceMs = null;
    }
    const hasGrown = demand > client.demand;
    if (Math.min(demand, client.demand) <= LIGHT_COST) this.#isDueOutdated = true;
    client.demand = demand;
    client.activeUntilMs =
      nowMs + Math.min(Math.max(2 * (nowMs - this.#firstMs), ACTIVE_MS_MIN), ACTIVE_MS_MAX);
    this.#clients.add(client);
    // The smallest client may grow with each request of a burst, so that search is left to `refresh`. A node without
    // heavy clients never refreshes, so an overdue search is made here, and forgets the clients that have left.
    if (this.#smallest === null || nowMs > this.#searchAtMs + ACTIVE_MS_MIN) this.#findSmallest();
    else if (demand < this.#smallest.demand) this.#smallest = client;
    else if (hasGrown && client === this.#smallest) this.#searchAtMs = Math.min(this.#searchAtMs, nowMs);
  }

  idle(client: Activity, sinceMs: number): void {
    client.idleSinceMs = sinceMs;
    this.#isDueOutdated = true;
  }

  forget(client: Activity): void {
    if (this.#clients.delete(client)) this.#searchAtMs = Math.min(this.#searchAtMs, this.#lastMs);
  }

  #findSmallest(): void {
    const nowMs = performance.now();
    this.#smallest = null;
    this.#isDueOutdated = true;
    this.#searchAtMs = nowMs + ACTIVE_MS_MIN;
    for (const client of this.#clients) {
      if (nowMs >= client.activeUntilMs) this.#clients.delete(client);
      else if (client.demand < (this.#smallest?.demand ?? Infinity)) this.#smallest = client;
    }
  }

  #findDue(): void {
    const nowMs = performance.now();
    this.#dueMs = Infinity;
    this.#isDueOutdated = false;
    for (const { demand, idleSinceMs, thinkTimeMs } of this.#clients) {
      // A client that has not come back in time is no longer waited for.
      const hasLapsed = nowMs - (idleSinceMs ?? nowMs) > thinkTimeMs + ACTIVE_MS_MIN;
      if (demand > LIGHT_COST || hasLapsed) continue;
      this.#dueMs = Math.min(this.#dueMs, (idleSinceMs ?? -Infinity) + thinkTimeMs);
      // One client that is due already settles the question.
      if (this.#dueMs <= this.#lastMs) return;
    }
  }
}
