import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, delay, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import type { Bytes } from "../base/bytes.js";
import type { RecipeClient } from "./recipe-client.js";
import type { Lease } from "../model/lease.js";
import { compare, get, put } from "../model/operations.js";
import { toMilliseconds, toSignal } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { LEAVE_MS, TTL_SECONDS, endLease, isLeaseGone, liveLease } from "./leased-keys.js";
import { LocalWaiters } from "./local-waiters.js";
import { mustWaitBehind } from "./holders.js";
import { keyAfter } from "./line-scanner.js";
import { isInLine } from "./waiting-line.js";
import type { Ahead, LineEntry, WaitingLine } from "./waiting-line.js";
import { limitMetUnder, reportLimitsUnder } from "../base/met-limits.js";
import { OutageWarning } from "../base/outage-warning.js";
import { RENEWALS } from "../base/renewals.js";
import { closedError } from "../requests/outcome.js";
import { whenAborted } from "../base/when-aborted.js";
import { AT_LEADER } from "../calls/range-call.js";
import { pause, willPass } from "../base/passing.js";
import { giveUpAfter } from "../base/give-up.js";
import { INNER } from "../watch/open-watch.js";

/** Options for a read at the leader that skips the round in which a majority confirms its leadership. */
const UNCONFIRMED = { consistency: "serializable", [AT_LEADER]: true } as const;
/** A waiter for a lock warns after this long. That exceeds the default TTL, for which a dead holder keeps its lock. */
export const LONG_WAIT_MS = 20_000;

/** One attempt to acquire a lock or win an election. Contenders wait in a queue, and the one at its head wins. */
export interface Candidacy {
  readonly queue: WaitingLine;
  readonly value: Bytes;
  readonly ttlSeconds: number | undefined;
  readonly marginPercent: number | undefined;
  /** The start of the TIMEOUT message, such as `lock "x" was not free`. */
  readonly timeoutMessage: string;
  /** Words the warning about a long wait. It is null for an election, whose candidates normally wait for long. */
  readonly longWaitMessage: ((holder: string) => string) | null;
  /** Whether the caller has been in this line before. A full quota refuses only a newcomer. */
  readonly wasInLine?: boolean;
}

/** Waits for a place at the head of a queue. It watches only the entries just ahead, so a release wakes few waiters. */
class Candidate {
  readonly #client: RecipeClient;
  readonly #candidacy: Candidacy;
  readonly #cancellation: AbortSignal;
  readonly #outageWarning: OutageWarning;
  #lease: Lease | null = null;
  /** The revision of the last write or event that this candidate has seen. */
  #lastSeenRevision = 0;
  #longWaitTimer: Timer | undefined;
  /** The error that currently prevents reading the queue, or null. */
  lastFailure: RaftKvError | null = null;

  constructor(client: RecipeClient, candidacy: Candidacy, cancellation: AbortSignal) {
    this.#client = client;
    this.#candidacy = candidacy;
    this.#cancellation = cancellation;
    reportLimitsUnder(cancellation);
    this.#outageWarning = new OutageWarning(client, "a lock or an election");
  }

  get hasLease(): boolean {
    return this.#lease !== null;
  }

  /** Joins the queue and waits to reach its head. It retries through outages, and rejoins if it loses its entry. */
  async wait(): Promise<LineEntry> {
    // Until the queue has been read, a TIMEOUT must report an outage rather than claim that the lock is held.
    this.lastFailure = new RaftKvError("UNAVAILABLE", "the queue of waiters could not be read");
    const signal = this.#cancellation;
    const waiters = LocalWaiters.enter(this.#client, this.#candidacy.queue.prefix);
    try {
      for (let tries = 0, { wasInLine = false } = this.#candidacy; ; tries += 1) {
        try {
          const { ahead, entry, waitSignal } = await waiters.joining.run(() => this.#join(), { signal });
          wasInLine = true;
          await this.#waitForTurn(entry, ahead, waitSignal, waiters);
          return entry;
        } catch (error) {
          if (signal.aborted || !willPass(error, "stale", wasInLine ? "quota" : "stale")) throw error;
          this.lastFailure = error;
          this.#outageWarning.failed(error);
          if (isLeaseGone(error)) this.#lease?.stop();
          await pause(tries, signal, error);
        }
      }
    } finally {
      clearTimeout(this.#longWaitTimer);
      this.#longWaitTimer = undefined;
      waiters.exit();
    }
  }

  /** Joins the queue only if a place is free, and returns null otherwise. */
  async tryNow(): Promise<LineEntry | null> {
    // The queue is read first. An entry that was added just to test the lock would become the head of the
    // queue if the holder left at that moment. Another client's `tryNow` would then fail although nobody held the lock.
    const { blockers } = await this.#candidacy.queue.ahead(null, null, { signal: this.#cancellation });
    if (blockers.length > 0) return null;
    const { ahead, entry } = await this.#join();
    if (ahead.blockers.length === 0) return entry;
    await this.leave();
    return null;
  }

  /** Leaves the queue by revoking the lease. If no node is reachable, the entry stays until the lease expires. */
  async leave(): Promise<void> {
    if (this.#lease !== null) await leaveLine(this.#lease, this.#outageWarning);
  }

  /** Enters the queue, and reads who is ahead. `waitSignal` also aborts when the entry's lease is lost. */
  async #join(): Promise<{ entry: LineEntry; ahead: Ahead; waitSignal: AbortSignal }> {
    const { marginPercent, ttlSeconds = TTL_SECONDS } = this.#candidacy;
    for (;;) {
      const options = { signal: this.#cancellation, marginPercent, ttlSeconds };
      const lease = await liveLease(this.#client, this.#lease, options);
      this.#lease = lease;
      const waitSignal = AbortSignal.any([this.#cancellation, lease.signal]);
      const entry = await this.#enqueue(lease, waitSignal);
      if (entry !== null) return { entry, ahead: await this.#lookAhead(entry, null, waitSignal), waitSignal };
      await endLease(lease, { signal: this.#cancellation });
    }
  }

  /** Creates the entry, or finds the one of an earlier attempt. Returns null if a data key has the entry's name. */
  async #enqueue(lease: Lease, signal: AbortSignal): Promise<LineEntry | null> {
    const { queue, value } = this.#candidacy;
    const key = queue.keyOf(lease);
    const { revision, succeeded, results } = await this.#client
      .txn()
      .if(compare(key).createRevision.equals(0))
      .then(put(key, value, { lease }))
      .else(get(key))
      .commit({ signal });
    this.#lastSeenRevision = revision;
    const [result] = results;
    if (succeeded || result?.kind !== "get" || result.kv === null) return { key, token: revision, lease };
    return queue.isEntry(result.kv) ? { key, token: result.kv.createRevision, lease } : null;
  }

  async #waitForTurn(
    entry: LineEntry,
    first: Ahead,
    signal: AbortSignal,
    waiters: LocalWaiters,
  ): Promise<void> {
    const { queue } = this.#candidacy;
    for (let ahead = first; ahead.blockers.length > 0; ahead = await this.#lookAhead(entry, ahead, signal)) {
      if (this.#longWaitTimer === undefined) this.#armWarning(waiters);
      let { blockers } = ahead;
      // One watch covers all blockers, because a connection's watches are limited.
      const keys = blockers.map(({ key }) => key).sort((a, b) => Buffer.compare(a, b));
      const range = { start: keys[0] as Uint8Array, end: keyAfter(keys.at(-1) as Uint8Array) };
      const watch = this.#client.watch(range, { fromRevision: ahead.revision + 1, signal, ...INNER });
      for await (const { key, kv, revision } of watch) {
        // A put without the lease turns an entry into data, which nobody will delete.
        if (kv !== null && queue.isEntry(kv)) continue;
        this.#lastSeenRevision = revision;
        blockers = blockers.filter((one) => Buffer.compare(one.key, key) !== 0);
        if (!mustWaitBehind(blockers, queue.holders)) break;
      }
      signal.throwIfAborted();
      // The watch has ended although blockers remain, which happens only when the client is closed.
      if (mustWaitBehind(blockers, queue.holders)) throw closedError();
    }
  }

  /** @throws {RaftKvError} LEASE_NOT_FOUND if this candidate's entry is gone. */
  async #lookAhead(entry: LineEntry, earlier: Ahead | null, signal: AbortSignal): Promise<Ahead> {
    const { queue } = this.#candidacy;
    // Nobody can join ahead of this entry, so a view that is recent enough needs no confirmation by a majority (C22).
    const unconfirmedView = await queue.ahead(entry, earlier, { signal, ...UNCONFIRMED });
    const view =
      unconfirmedView.revision >= this.#lastSeenRevision
        ? unconfirmedView
        : await queue.ahead(entry, earlier, { signal });
    // Check the lease's remaining time too. If this process stalled after the read, the lease may have expired and
    // another candidate may hold the lock, before any timer has reported the loss.
    if (!view.hasOwn || entry.lease.remainingMs === 0) throw lostError(entry);
    this.lastFailure = null;
    this.#outageWarning.passed();
    return view;
  }

  #armWarning(waiters: LocalWaiters): void {
    this.#longWaitTimer = setTimeout(() => void this.#warnOfLongWait(waiters), LONG_WAIT_MS);
  }

  async #warnOfLongWait(waiters: LocalWaiters): Promise<void> {
    const { longWaitMessage, queue } = this.#candidacy;
    if (longWaitMessage === null || waiters.hasWarned) return;
    waiters.hasWarned = true;
    const line = await queue.entries({ keysOnly: true, signal: this.#cancellation }).catch(() => null);
    // The read has failed in an outage, so it is tried again later, unless the wait is over.
    if (line === null && this.#longWaitTimer !== undefined) this.#armWarning(waiters);
    const holder = line?.entries[0];
    if (holder === undefined || holder.lease === this.#lease?.id) waiters.hasWarned = false;
    else process.emitWarning(longWaitMessage(holder.key), { code: "RAFTKV_LONG_WAIT" });
  }
}

function lostError({ key, lease }: LineEntry): RaftKvError {
  return new RaftKvError(
    "LEASE_NOT_FOUND",
    `the key ${key} is lost: it was deleted or overwritten, or its lease has ended`,
    { lease: lease.id },
  );
}

/**
 * Checks with each renewal that a holder's entry is still in its line, and reports the lease as lost otherwise (C23).
 * A watch would tell sooner, but would cost requests also for the many locks that are released before a renewal.
 */
function checkWithRenewals(client: RecipeClient, entry: LineEntry): void {
  entry.lease[RENEWALS].onSent = (timeoutMs) => {
    const check = client.txn().if(...isInLine(entry));
    check.commit({ timeoutMs }).then(
      ({ succeeded }) => succeeded || entry.lease.lose(lostError(entry)),
      // The next renewal checks again.
      () => {},
    );
  };
}

/** Revokes an entry's lease. If that takes long, it goes on in the background. @param held see `Lease.release`. */
export async function leaveLine(lease: Lease, outageWarning: OutageWarning, held?: string): Promise<void> {
  await Promise.race([revoke(lease, outageWarning, held), delay(LEAVE_MS, { ref: false })]);
}

/** Retries until the lease is revoked or the client closes. If that never succeeds, the lease simply expires. */
async function revoke(lease: Lease, outageWarning: OutageWarning, held?: string): Promise<void> {
  for (let tries = 0; ; tries += 1) {
    try {
      await (held === undefined ? endLease(lease, {}) : lease.release(held, {}));
      return;
    } catch (error) {
      if (!willPass(error)) return;
      outageWarning.failed(error);
      await pause(tries, null, error);
    }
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

/** Like `takeTurn`, but returns null instead of waiting if no place is free. Fails like `put`. */
export function tryTurn(
  client: RecipeClient,
  candidacy: Candidacy,
  options: RequestOptions,
): Promise<LineEntry | null> {
  return withCandidate(client, candidacy, options, (candidate) => candidate.tryNow());
}

async function withCandidate<T extends LineEntry | null>(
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
  const cancelDeadline = timeoutMs === 0 ? null : giveUpAfter(timeoutMs, () => cancellation.abort(timeout));
  const forgetSignal = signal === null ? null : whenAborted(signal, onAbort);
  if (signal?.aborted === true) onAbort();
  const candidate = new Candidate(client, candidacy, cancellation.signal);
  try {
    const place = await attempt(candidate);
    // The caller may have aborted between the last reply's arrival and its delivery. Nobody would then release the
    // entry.
    if (place === null) return place;
    cancellation.signal.throwIfAborted();
    checkWithRenewals(client, place);
    return place;
  } catch (error) {
    await candidate.leave();
    if (signal?.aborted === true) throw signal.reason;
    if (cancellation.signal.reason !== timeout) throw error;
    const lastFailure = candidate.hasLease
      ? candidate.lastFailure
      : (limitMetUnder(cancellation.signal) ?? candidate.lastFailure);
    const why = lastFailure === null ? "" : `: ${lastFailure.message}`;
    const message = `${candidacy.timeoutMessage} within ${timeoutMs} ms${why}`;
    throw new RaftKvError("TIMEOUT", message, { cause: lastFailure ?? error });
  } finally {
    cancelDeadline?.();
    forgetSignal?.();
  }
}
