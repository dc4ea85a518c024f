import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, delay, setTimeout } from "@raftkv/protocol/timers";
import type { Bytes } from "../bytes.js";
import type { RecipeClient } from "./recipe-client.js";
import type { Lease } from "../lease.js";
import { compare, get, put } from "../operations.js";
import { toMilliseconds, toSignal } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { giveUp, isGone, mayPass, pause } from "./queue.js";
import type { Place, Queue } from "./queue.js";
import { Setbacks } from "../requests/setbacks.js";
import { whenAborted } from "../requests/when-aborted.js";

const TTL_SECONDS = 10;
/** A candidate that gives up waits this long for its lease to be revoked. The revoking then goes on in the background. */
const LEAVE_MS = 500;

/** Describes one attempt to become the first of a queue. */
export interface Candidacy {
  readonly queue: Queue;
  /** The value of the place's key. */
  readonly value: Bytes;
  readonly ttlSeconds: number | undefined;
  readonly marginPercent: number | undefined;
  /** The TIMEOUT message begins with this, as in "it was not free". */
  readonly late: string;
}

/** A candidate waits to be the first of a queue. It watches only its predecessor, so that a release wakes one waiter. */
class Candidate {
  readonly #client: RecipeClient;
  readonly #candidacy: Candidacy;
  readonly #patience: AbortSignal;
  readonly #setbacks: Setbacks;
  #lease: Lease | null = null;
  /** The reason why the queue cannot be read; null while it can. */
  trouble: RaftKvError | null = null;

  constructor(client: RecipeClient, candidacy: Candidacy, patience: AbortSignal) {
    this.#client = client;
    this.#candidacy = candidacy;
    this.#patience = patience;
    this.#setbacks = new Setbacks(client, "a lock or an election");
  }

  /** Takes a place, and waits for all before it to leave. It keeps on while no node serves, and when it loses its place. */
  async wait(): Promise<Place> {
    // A TIMEOUT must not claim that the lock is taken before a holder was seen.
    this.trouble = new RaftKvError("UNAVAILABLE", "the cluster has not told whose turn it is");
    for (let tries = 0; ; tries += 1) {
      try {
        const place = await this.#takePlace();
        await this.#waitForTurn(place);
        return place;
      } catch (error) {
        if (this.#patience.aborted || !mayPass(error)) throw error;
        this.trouble = error;
        this.#setbacks.failed(error);
        if (isGone(error)) this.#lease?.stop();
      }
      await pause(tries, this.#patience);
    }
  }

  /** Null when somebody stands there. */
  async tryNow(): Promise<Place | null> {
    // It looks before it takes a place, or candidates that only try would keep each other out.
    const { places } = await this.#candidacy.queue.places({ keysOnly: true, signal: this.#patience });
    if (places.length > 0) return null;
    const place = await this.#takePlace();
    const { before } = await this.#look(place, this.#patience);
    if (before === null) return place;
    await this.leave();
    return null;
  }

  /** Its place goes with its lease, as soon as a node hears of it, or when the lease expires. */
  async leave(): Promise<void> {
    if (this.#lease === null) return;
    await Promise.race([revoke(this.#lease, this.#setbacks), delay(LEAVE_MS, { ref: false })]);
  }

  /** A lease that counts as lost may live on in the cluster, as after a time without a leader. It is then reused, with its place. */
  async #takeLease(): Promise<Lease> {
    const lease = this.#lease;
    if (lease !== null && lease.remainingMs > 0) return lease;
    const options = { signal: this.#patience, marginPercent: this.#candidacy.marginPercent };
    if (lease !== null) {
      // A late answer to a keep-alive would otherwise keep the old Lease running for ever beside the new one.
      lease.stop();
      try {
        this.#lease = await this.#client.attachLease(lease.id, options);
        return this.#lease;
      } catch (error) {
        if (!isGone(error)) throw error;
      }
    }
    this.#lease = await this.#client.lease({
      ttlSeconds: this.#candidacy.ttlSeconds ?? TTL_SECONDS,
      ...options,
    });
    return this.#lease;
  }

  /** A second call finds the place that the first one took. */
  async #takePlace(): Promise<Place> {
    const { queue, value } = this.#candidacy;
    const lease = await this.#takeLease();
    const key = queue.keyOf(lease);
    const { revision, succeeded, results } = await this.#client
      .txn()
      .if(compare(key).createRevision.equals(0))
      .then(put(key, value, { lease }))
      .else(get(key))
      .commit({ signal: AbortSignal.any([this.#patience, lease.signal]) });
    const [found] = results;
    if (succeeded || found?.kind !== "get" || found.kv === null) return { key, token: revision, lease };
    return { key, token: found.kv.createRevision, lease };
  }

  async #waitForTurn(place: Place): Promise<void> {
    const signal = AbortSignal.any([this.#patience, place.lease.signal]);
    for (;;) {
      const { before, revision } = await this.#look(place, signal);
      this.trouble = null;
      this.#setbacks.passed();
      if (before === null) return;
      const watch = this.#client.watch(before, { fromRevision: revision + 1, noPut: true, signal });
      for await (const _gone of watch) break;
      signal.throwIfAborted();
    }
  }

  /** Finds the key of the place directly before this one. @throws {RaftKvError} LEASE_NOT_FOUND: the place is lost. */
  async #look(
    { key, token, lease }: Place,
    signal: AbortSignal,
  ): Promise<{ readonly before: string | null; readonly revision: number }> {
    const query = { keysOnly: true, maxCreateRevision: token, signal };
    const { places, revision } = await this.#candidacy.queue.places(query);
    const at = places.findIndex((place) => place.key === key);
    // After a stall of the process the answer may come before the lease's timer fires, and others may have had their turn since.
    if (at < 0 || lease.remainingMs === 0) {
      throw new RaftKvError("LEASE_NOT_FOUND", `the place ${key} is lost`, { lease: lease.id });
    }
    return { before: places[at - 1]?.key ?? null, revision };
  }
}

/** Tries until a node has revoked the lease or the client closes. The lease is no longer renewed, so it ends in any case. */
async function revoke(lease: Lease, setbacks: Setbacks): Promise<void> {
  for (let tries = 0; ; tries += 1) {
    try {
      await giveUp(lease, {});
      return;
    } catch (error) {
      if (!mayPass(error)) return;
      setbacks.failed(error);
    }
    await pause(tries, null);
  }
}

/**
 * Resolves with a place that nobody stands before. A candidate that gives up leaves no place behind.
 * @throws {RaftKvError} TIMEOUT, with what kept the cluster from answering, if that is why. Or the signal's reason.
 */
export function takeTurn(
  client: RecipeClient,
  candidacy: Candidacy,
  options: RequestOptions,
): Promise<Place> {
  return within(client, candidacy, options, (candidate) => candidate.wait());
}

/** The same without waiting for anybody: null when somebody stands there. @throws {RaftKvError} as `put`. */
export function tryTurn(
  client: RecipeClient,
  candidacy: Candidacy,
  options: RequestOptions,
): Promise<Place | null> {
  return within(client, candidacy, options, (candidate) => candidate.tryNow());
}

async function within<T>(
  client: RecipeClient,
  candidacy: Candidacy,
  options: RequestOptions,
  stand: (candidate: Candidate) => Promise<T>,
): Promise<T> {
  const signal = toSignal(options.signal);
  const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, 0);
  // The caller's signal may live as long as the process, and in Node.js 20 `AbortSignal.any` would leak into it.
  const patience = new AbortController();
  const onAbort = (): void => patience.abort(signal?.reason);
  const late = new RaftKvError("TIMEOUT", `${timeoutMs} ms have passed`);
  const deadline = timeoutMs === 0 ? null : setTimeout(() => patience.abort(late), timeoutMs);
  const forgetSignal = signal === null ? null : whenAborted(signal, onAbort);
  if (signal?.aborted === true) onAbort();
  const candidate = new Candidate(client, candidacy, patience.signal);
  try {
    return await stand(candidate);
  } catch (error) {
    await candidate.leave();
    if (signal?.aborted === true) throw signal.reason;
    if (patience.signal.reason !== late) throw error;
    const { trouble } = candidate;
    const why = trouble === null ? "" : `: ${trouble.message}`;
    const message = `${candidacy.late} within ${timeoutMs} ms${why}`;
    throw new RaftKvError("TIMEOUT", message, { cause: trouble ?? error });
  } finally {
    clearTimeout(deadline);
    forgetSignal?.();
  }
}
