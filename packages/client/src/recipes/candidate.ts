import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, delay, setTimeout } from "@raftkv/protocol/timers";
import type { Bytes } from "../base/bytes.js";
import type { RecipeClient } from "./recipe-client.js";
import type { Lease } from "../model/lease.js";
import { compare, get, put } from "../model/operations.js";
import { toMilliseconds, toSignal } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { leaveLine, isLeaseGone, isTransient, pause } from "./waiting-line.js";
import type { LineEntry, WaitingLine } from "./waiting-line.js";
import { OutageWarning } from "../base/outage-warning.js";
import { whenAborted } from "../base/when-aborted.js";
import { AT_LEADER } from "../calls/range-call.js";

/** Options for a read at the leader that skips the round in which a majority confirms its leadership. */
const UNCONFIRMED = { consistency: "serializable", [AT_LEADER]: true } as const;
const TTL_SECONDS = 10;
/** How long a departing candidate waits for its lease to be revoked. Revocation continues in the background. */
const LEAVE_MS = 500;

/** One attempt to acquire a lock or win an election. Contenders wait in a queue, and the one at its head wins. */
export interface Candidacy {
  readonly queue: WaitingLine;
  readonly value: Bytes;
  readonly ttlSeconds: number | undefined;
  readonly marginPercent: number | undefined;
  /** The start of the TIMEOUT message, such as `lock "x" was not free`. */
  readonly timeoutMessage: string;
}

/** Waits to reach the head of a queue. Each candidate watches only its predecessor, so a release wakes one waiter. */
class Candidate {
  readonly #client: RecipeClient;
  readonly #candidacy: Candidacy;
  readonly #cancellation: AbortSignal;
  readonly #outageWarning: OutageWarning;
  #lease: Lease | null = null;
  /** The revision of the last write or event that this candidate has seen. */
  #lastSeenRevision = 0;
  /** The error that currently prevents reading the queue, or null. */
  lastFailure: RaftKvError | null = null;

  constructor(client: RecipeClient, candidacy: Candidacy, cancellation: AbortSignal) {
    this.#client = client;
    this.#candidacy = candidacy;
    this.#cancellation = cancellation;
    this.#outageWarning = new OutageWarning(client, "a lock or an election");
  }

  /** Joins the queue and waits to reach its head. It retries through outages, and rejoins if it loses its entry. */
  async wait(): Promise<LineEntry> {
    // Until the queue has been read, a TIMEOUT must report an outage rather than claim that the lock is held.
    this.lastFailure = new RaftKvError("UNAVAILABLE", "the queue of waiters could not be read");
    for (let tries = 0; ; tries += 1) {
      try {
        const entry = await this.#enqueue();
        await this.#waitForTurn(entry);
        return entry;
      } catch (error) {
        if (this.#cancellation.aborted || !isTransient(error)) throw error;
        this.lastFailure = error;
        this.#outageWarning.failed(error);
        if (isLeaseGone(error)) this.#lease?.stop();
      }
      await pause(tries, this.#cancellation);
    }
  }

  /** Joins the queue only if it is empty, and returns null otherwise. */
  async tryNow(): Promise<LineEntry | null> {
    // Join the queue only if it is empty. An entry that was added just to test the lock would become the head of the
    // queue if the holder left at that moment. Another client's `tryNow` would then fail although nobody held the lock.
    const { entries } = await this.#candidacy.queue.entries({ keysOnly: true, signal: this.#cancellation });
    if (entries.length > 0) return null;
    const entry = await this.#enqueue();
    const { before } = await this.#findPredecessor(entry, this.#cancellation);
    if (before === null) return entry;
    await this.leave();
    return null;
  }

  /** Leaves the queue by revoking the lease. If no node is reachable, the entry stays until the lease expires. */
  async leave(): Promise<void> {
    if (this.#lease === null) return;
    await Promise.race([revoke(this.#lease, this.#outageWarning), delay(LEAVE_MS, { ref: false })]);
  }

  /** Reuses the previous lease and its queue entry if the cluster still has them, as it may after a Raft election. */
  async #takeLease(): Promise<Lease> {
    const lease = this.#lease;
    if (lease !== null && lease.remainingMs > 0) return lease;
    const options = { signal: this.#cancellation, marginPercent: this.#candidacy.marginPercent };
    if (lease !== null) {
      // Stop the old Lease object, or a late keep-alive reply would make it go on renewing forever.
      lease.stop();
      try {
        this.#lease = await this.#client.attachLease(lease.id, options);
        return this.#lease;
      } catch (error) {
        if (!isLeaseGone(error)) throw error;
      }
    }
    this.#lease = await this.#client.lease({
      ttlSeconds: this.#candidacy.ttlSeconds ?? TTL_SECONDS,
      ...options,
    });
    return this.#lease;
  }

  /** Creates the queue entry, or returns the existing one if an earlier attempt created it. */
  async #enqueue(): Promise<LineEntry> {
    const { queue, value } = this.#candidacy;
    const lease = await this.#takeLease();
    const key = queue.keyOf(lease);
    const { revision, succeeded, results } = await this.#client
      .txn()
      .if(compare(key).createRevision.equals(0))
      .then(put(key, value, { lease }))
      .else(get(key))
      .commit({ signal: AbortSignal.any([this.#cancellation, lease.signal]) });
    this.#lastSeenRevision = revision;
    const [result] = results;
    if (succeeded || result?.kind !== "get" || result.kv === null) return { key, token: revision, lease };
    return { key, token: result.kv.createRevision, lease };
  }

  async #waitForTurn(entry: LineEntry): Promise<void> {
    const signal = AbortSignal.any([this.#cancellation, entry.lease.signal]);
    for (;;) {
      const { before, revision } = await this.#findPredecessor(entry, signal);
      this.lastFailure = null;
      this.#outageWarning.passed();
      if (before === null) return;
      const watch = this.#client.watch(before, { fromRevision: revision + 1, noPut: true, signal });
      for await (const deletion of watch) {
        this.#lastSeenRevision = deletion.revision;
        break;
      }
      signal.throwIfAborted();
    }
  }

  /**
   * Returns the key of the preceding entry as `before`, which is null at the head of the queue.
   * @throws {RaftKvError} LEASE_NOT_FOUND if this candidate's entry is gone.
   */
  async #findPredecessor(
    { key, token, lease }: LineEntry,
    signal: AbortSignal,
  ): Promise<{ readonly before: string | null; readonly revision: number }> {
    const query = { keysOnly: true, maxCreateRevision: token, signal };
    const { queue } = this.#candidacy;
    // Nobody can join ahead of this entry, so a view that is recent enough needs no confirmation by a majority (C22).
    const unconfirmedView = await queue.entries({ ...query, ...UNCONFIRMED });
    const { entries, revision } =
      unconfirmedView.revision >= this.#lastSeenRevision ? unconfirmedView : await queue.entries(query);
    const at = entries.findIndex((entry) => entry.key === key);
    // Check the lease's remaining time too. If this process stalled after the read, the lease may have expired and
    // another candidate may hold the lock, before any timer has reported the loss.
    if (at < 0 || lease.remainingMs === 0) {
      throw new RaftKvError("LEASE_NOT_FOUND", `the queue entry ${key} is lost`, { lease: lease.id });
    }
    return { before: entries[at - 1]?.key ?? null, revision };
  }
}

/** Retries until the lease is revoked or the client closes. If that never succeeds, the lease simply expires. */
async function revoke(lease: Lease, outageWarning: OutageWarning): Promise<void> {
  for (let tries = 0; ; tries += 1) {
    try {
      await leaveLine(lease, {});
      return;
    } catch (error) {
      if (!isTransient(error)) return;
      outageWarning.failed(error);
    }
    await pause(tries, null);
  }
}

/**
 * Resolves with the candidate's entry once it is at the head of the queue. On failure the entry is removed.
 * @throws {RaftKvError} TIMEOUT, whose message names the outage if there was one. On abort, the signal's reason.
 */
export function takeTurn(
  client: RecipeClient,
  candidacy: Candidacy,
  options: RequestOptions,
): Promise<LineEntry> {
  return withCandidate(client, candidacy, options, (candidate) => candidate.wait());
}

/** Like `takeTurn`, but returns null instead of waiting if the queue is not empty. Fails like `put`. */
export function tryTurn(
  client: RecipeClient,
  candidacy: Candidacy,
  options: RequestOptions,
): Promise<LineEntry | null> {
  return withCandidate(client, candidacy, options, (candidate) => candidate.tryNow());
}

async function withCandidate<T>(
  client: RecipeClient,
  candidacy: Candidacy,
  options: RequestOptions,
  attempt: (candidate: Candidate) => Promise<T>,
): Promise<T> {
  const signal = toSignal(options.signal);
  const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, 0);
  // `AbortSignal.any` is avoided here, because in Node.js 20 it leaks memory if the caller's signal is long-lived.
  const cancellation = new AbortController();
  const onAbort = (): void => cancellation.abort(signal?.reason);
  const timeout = new RaftKvError("TIMEOUT", `${timeoutMs} ms have passed`);
  const deadline = timeoutMs === 0 ? null : setTimeout(() => cancellation.abort(timeout), timeoutMs);
  const forgetSignal = signal === null ? null : whenAborted(signal, onAbort);
  if (signal?.aborted === true) onAbort();
  const candidate = new Candidate(client, candidacy, cancellation.signal);
  try {
    const place = await attempt(candidate);
    // The caller may have aborted between the last reply's arrival and its delivery. Nobody would then release the
    // entry.
    if (place !== null) cancellation.signal.throwIfAborted();
    return place;
  } catch (error) {
    await candidate.leave();
    if (signal?.aborted === true) throw signal.reason;
    if (cancellation.signal.reason !== timeout) throw error;
    const { lastFailure } = candidate;
    const why = lastFailure === null ? "" : `: ${lastFailure.message}`;
    const message = `${candidacy.timeoutMessage} within ${timeoutMs} ms${why}`;
    throw new RaftKvError("TIMEOUT", message, { cause: lastFailure ?? error });
  } finally {
    clearTimeout(deadline);
    forgetSignal?.();
  }
}
