import { setTimeout as sleep } from "node:timers/promises";
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { warn } from "../errors.js";
import { PATHS, RECORDS, parsePathValue, statePrefix, streamName } from "./layout.js";

const ELECTION = "sweeper";
/** One sweeper must keep up with all the handlers that create streams. */
const CONCURRENT_REMOVALS = 32;
/** The number of keys that are deleted at a time, if a stream has too many for one range deletion. */
const PAGE_KEYS = 1_000;
/** The pause after a failure that may pass, and after one that needs an operator. */
const RETRY_MS = { transient: 1_000, permanent: 60_000 };

/**
 * Deletes the records and state of expired and deleted paths, because a transaction cannot delete a stream. The
 * handlers elect one sweeper among themselves.
 *
 * A stream is created together with its path's key, which holds the stream's id and never returns to an earlier id. A
 * stream to which no key refers is therefore garbage for good, and even two sweepers at once are harmless. The election
 * only saves work.
 */
export class Sweeper {
  readonly #client: Client;
  readonly #closing = new AbortController();
  readonly #running: Promise<void>;

  constructor(client: Client) {
    this.#client = client;
    this.#running = this.#run();
  }

  /** Resolves when the next handler can take over. */
  close(): Promise<void> {
    this.#closing.abort();
    return this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      let pauseMs = RETRY_MS.transient;
      try {
        await this.#lead();
      } catch (error) {
        if (signal.aborted || codeOf(error) === "CLOSED") return;
        if (needsOperator(error)) {
          warn("deleted and expired streams are not being removed", error);
          pauseMs = RETRY_MS.permanent;
        }
      }
      await sleep(pauseMs, null, { signal, ref: false }).catch(() => null);
    }
  }

  /** Campaigns, and then sweeps until the leadership or the handler ends. */
  async #lead(): Promise<void> {
    const election = this.#client.election(ELECTION);
    const leadership = await election.campaign("", { signal: this.#closing.signal });
    const stopWorkers = new AbortController();
    const signal = AbortSignal.any([leadership.signal, this.#closing.signal, stopWorkers.signal]);
    const garbage = this.#garbage(signal);
    // The workers share one generator, so each id goes to one of them.
    const runWorker = async (): Promise<void> => {
      for (let next = await garbage.next(); next.done !== true; next = await garbage.next()) {
        const id = next.value;
        await this.#remove(id, signal).catch((error: unknown) => {
          if (signal.aborted || !needsOperator(error)) throw error;
          // One stream must not block the others. The next sweeper tries it again.
          warn(`the deleted or expired stream ${id} could not be removed`, error);
        });
      }
    };
    try {
      await Promise.all(Array.from({ length: CONCURRENT_REMOVALS }, runWorker));
    } finally {
      stopWorkers.abort();
      // If this fails, the lease expires instead.
      await election.resign().catch(() => null);
    }
  }

  /** Yields the ids of the streams that no path names: first the existing ones, and then each new one. */
  async *#garbage(signal: AbortSignal): AsyncGenerator<string, void, undefined> {
    // The watch starts at this earlier revision, because the listing misses a path that comes and goes while it runs.
    const { revision } = await this.#client.getRange({ prefix: PATHS }, { limit: 1, signal });
    // The streams are listed first. In the other order, a path created in between would lose its stream.
    const orphanIds = new Set<string>();
    for await (const { name } of this.#client.streams({ prefix: RECORDS }, { signal }))
      orphanIds.add(name.slice(RECORDS.length));
    for await (const kv of this.#client.range({ prefix: PATHS }, { signal }))
      orphanIds.delete(parsePathValue(kv).id);
    yield* orphanIds;

    const changes = this.#client.watch(
      { prefix: PATHS },
      { fromRevision: revision + 1, previous: true, signal },
    );
    for await (const { kv, previous } of changes) {
      if (previous === null) continue;
      const { id } = parsePathValue(previous);
      if (kv === null || parsePathValue(kv).id !== id) yield id;
    }
  }

  /** Deletes the state keys and then the stream, so that the next sweeper finds it again if this one stops halfway. */
  async #remove(id: string, signal: AbortSignal): Promise<void> {
    const stateKeys = { prefix: statePrefix(id) };
    try {
      await this.#client.delete(stateKeys, { signal });
    } catch (error) {
      if (codeOf(error) !== "TOO_LARGE") throw error;
      const pages = this.#client.rangePages(stateKeys, { keysOnly: true, pageSize: PAGE_KEYS, signal });
      for await (const { entries } of pages)
        await Promise.all(entries.map(({ key }) => this.#client.delete(key, { signal })));
    }
    await this.#client.stream(streamName(id)).delete({ signal });
  }
}

function codeOf(error: unknown): string | null {
  return error instanceof RaftKvError ? error.code : null;
}

function needsOperator(error: unknown): boolean {
  if (!(error instanceof RaftKvError)) return true;
  const { code, outcomeKnown, retryable, retryAfterMs } = error;
  if (retryAfterMs !== null) return false;
  return !retryable && outcomeKnown && !["CLOSED", "COMPACTED", "LEASE_NOT_FOUND"].includes(code);
}
