import { setTimeout as delay } from "node:timers/promises";
import { RaftKvError } from "@raftkv/protocol";
import type { Bytes } from "../bytes.js";
import type { Client } from "../client.js";
import type { Lease } from "../lease.js";
import { compare, get, put } from "../operations.js";
import { toMilliseconds, toSignal } from "../options.js";
import type { RequestOptions } from "../options.js";
import { giveUp, isGone, mayPass, pause } from "./queue.js";
import type { Place, Queue } from "./queue.js";
import { whenAborted } from "../requests/when-aborted.js";

const TTL_SECONDS = 10;
/** Whoever gives up waits no longer than this for the cluster to hear of it, which goes on behind. */
const LEAVE_MS = 500;

/** What somebody brings who wants to be the first of a queue. */
export interface Candidacy {
  readonly queue: Queue;
  /** Of the key that stands for the place. */
  readonly value: Bytes;
  readonly ttlSeconds: number | undefined;
  readonly marginPercent: number | undefined;
  /** What is said when the time is up: "it was not free". */
  readonly late: string;
}

/** One who wants to be the first of a queue. It waits for the one before it only, so that a release wakes up one. */
class Candidate {
  readonly #client: Client;
  readonly #candidacy: Candidacy;
  readonly #patience: AbortSignal;
  #lease: Lease | null = null;
  /** Why nothing is heard of the queue; null while it is heard of. */
  trouble: RaftKvError | null = null;

  constructor(client: Client, candidacy: Candidacy, patience: AbortSignal) {
    this.#client = client;
    this.#candidacy = candidacy;
    this.#patience = patience;
  }

  /** Takes a place, and waits for all before it to leave. It keeps on while no node serves, and when it loses its place. */
  async wait(): Promise<Place> {
    // Until somebody is seen who has it, nobody may be told that it is taken.
    this.trouble = new RaftKvError("UNAVAILABLE", "the cluster has not told whose turn it is");
    for (let tries = 0; ; tries += 1) {
      try {
        const place = await this.#takePlace();
        await this.#waitForTurn(place);
        return place;
      } catch (error) {
        if (this.#patience.aborted || !mayPass(error)) throw error;
        this.trouble = error;
        if (isGone(error)) this.#lease?.stop();
      }
      await pause(tries, this.#patience);
    }
  }

  /** Null when somebody stands there. */
  async tryNow(): Promise<Place | null> {
    // Looked at first: places of those who only try would keep each other out.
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
    await Promise.race([revoke(this.#lease), delay(LEAVE_MS, undefined, { ref: false })]);
  }

  /** A lost lease may live on in the cluster, as when there was no leader for a while, and the place with it: then it is taken up again. */
  async #takeLease(): Promise<Lease> {
    const lease = this.#lease;
    if (lease !== null && lease.remainingMs > 0) return lease;
    const options = { signal: this.#patience, marginPercent: this.#candidacy.marginPercent };
    if (lease !== null) {
      // An answer that is still on its way would keep it alive beside the one that takes over, for good.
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

  /** Done again it finds the place that it has. */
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
      if (before === null) return;
      const watch = this.#client.watch(before, { fromRevision: revision + 1, noPut: true, signal });
      for await (const _gone of watch) break;
      signal.throwIfAborted();
    }
  }

  /** The key of whoever stands directly before a place. @throws {RaftKvError} LEASE_NOT_FOUND: the place is lost. */
  async #look(
    { key, token, lease }: Place,
    signal: AbortSignal,
  ): Promise<{ readonly before: string | null; readonly revision: number }> {
    const query = { keysOnly: true, maxCreateRevision: token, signal };
    const { places, revision } = await this.#candidacy.queue.places(query);
    const at = places.findIndex((place) => place.key === key);
    // In a process that stood still the answer may come before the timer that tells of the loss: others may have had their turn since.
    if (at < 0 || lease.remainingMs === 0) {
      throw new RaftKvError("LEASE_NOT_FOUND", `the place ${key} is lost`, { lease: lease.id });
    }
    return { before: places[at - 1]?.key ?? null, revision };
  }
}

/** Until a node has heard of it, or the client closes. The lease is kept alive no more, so that it ends in any case. */
async function revoke(lease: Lease): Promise<void> {
  for (let tries = 0; ; tries += 1) {
    try {
      await giveUp(lease, {});
      return;
    } catch (error) {
      if (!mayPass(error)) return;
    }
    await pause(tries, null);
  }
}

/**
 * Resolves with a place that nobody stands before. Whoever gives up leaves none behind.
 * @throws {RaftKvError} TIMEOUT, with what kept the cluster from answering, if that is why. Or the signal's reason.
 */
export function takeTurn(client: Client, candidacy: Candidacy, options: RequestOptions): Promise<Place> {
  return within(client, candidacy, options, (candidate) => candidate.wait());
}

/** The same without waiting for anybody: null when somebody stands there. @throws {RaftKvError} as `put`. */
export function tryTurn(
  client: Client,
  candidacy: Candidacy,
  options: RequestOptions,
): Promise<Place | null> {
  return within(client, candidacy, options, (candidate) => candidate.tryNow());
}

async function within<T>(
  client: Client,
  candidacy: Candidacy,
  options: RequestOptions,
  stand: (candidate: Candidate) => Promise<T>,
): Promise<T> {
  const signal = toSignal(options.signal);
  const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, 0);
  const deadline = timeoutMs === 0 ? null : AbortSignal.timeout(timeoutMs);
  // What the caller gave may live as long as the process, and Node.js 20 notes at a signal each one that follows it, for good.
  const given = new AbortController();
  const onAbort = (): void => given.abort(signal?.reason);
  const forgetSignal = signal === null ? null : whenAborted(signal, onAbort);
  if (signal?.aborted === true) onAbort();
  const ends = [given.signal, deadline].filter((end) => end !== null);
  const candidate = new Candidate(client, candidacy, AbortSignal.any(ends));
  try {
    return await stand(candidate);
  } catch (error) {
    await candidate.leave();
    if (signal?.aborted === true) throw signal.reason;
    if (deadline?.aborted !== true) throw error;
    const { trouble } = candidate;
    const why = trouble === null ? "" : `: ${trouble.message}`;
    const message = `${candidacy.late} within ${timeoutMs} ms${why}`;
    throw new RaftKvError("TIMEOUT", message, { cause: trouble ?? error });
  } finally {
    forgetSignal?.();
  }
}
