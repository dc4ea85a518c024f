import { invariant } from "raft-ts";

/** These count one client's work in progress. The client holds them as `Readonly`, so only `Counters` changes them. */
export class Account {
  requests = 0;
  bytes = 0;
  queuedSmallReads = 0;
  isHeavy = false;
}

class Totals {
  requests = 0;
  heavyClients = 0;
  heavyRequests = 0;
  heavyBytes = 0;
  /** The large reads that run, and those of them that are a heavy client's and no long scans. */
  reads = 0;
  heavyReads = 0;
  /** The waiting reads of clients that are not heavy. */
  queuedSmallReads = 0;
}

/**
 * Owns the scheduler's counts of work in progress, and asserts after each change:
 * - A client gives back no more than it has taken, and has no bytes without a request.
 * - The same holds for the heavy clients together, each of which has a request.
 * - 0 <= heavyReads <= reads.
 *
 * Every count is thus zero when nothing is in progress, and none is ever reset.
 */
export class Counters {
  readonly #totals = new Totals();
  readonly totals: Readonly<Totals> = this.#totals;

  /** Changes what a client has in progress. All of that then counts as heavy, or none of it. */
  add(account: Account, requests: number, bytes: number, isHeavy: boolean): void {
    if (account.isHeavy) this.#addHeavy(account, -1);
    account.requests += requests;
    account.bytes += bytes;
    account.isHeavy = isHeavy;
    if (isHeavy) this.#addHeavy(account, 1);
    this.#totals.requests += requests;
    const { heavyBytes, heavyClients, heavyRequests } = this.#totals;
    invariant(isBalanced(account.requests, account.bytes), "a client gives back what it has taken");
    invariant(
      isBalanced(heavyClients, heavyRequests - heavyClients) && isBalanced(heavyRequests, heavyBytes),
      "the heavy clients' totals are those of their accounts",
    );
  }

  addQueuedReads(account: Account, change: number): void {
    account.queuedSmallReads += change;
    this.#totals.queuedSmallReads += change;
    invariant(account.queuedSmallReads >= 0, "a read leaves its queue once");
  }

  addReads(kind: "reads" | "heavyReads", change: number): void {
    this.#totals[kind] += change;
    const { heavyReads, reads } = this.#totals;
    invariant(heavyReads >= 0 && heavyReads <= reads, "a read ends once");
  }

  #addHeavy({ bytes, requests }: Account, sign: 1 | -1): void {
    this.#totals.heavyClients += sign * Math.sign(requests);
    this.#totals.heavyRequests += sign * requests;
    this.#totals.heavyBytes += sign * bytes;
  }
}

function isBalanced(holders: number, held: number): boolean {
  return holders > 0 ? held >= 0 : holders === 0 && held === 0;
}
