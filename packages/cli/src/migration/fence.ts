import { compare, del, get, put, streamOfKey } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { toOperation, txn } from "@raftkv/client/internal";
import { KV, STATUS, StatusError, Watch, leaseNumberOf } from "@raftkv/etcd";
import { BATCH_KEYS, KeyBatches } from "../export/key-batches.js";
import type { KeyChange } from "../export/key-batches.js";
import { isRefusal, quoted } from "../export/naming.js";
import { countKeys } from "./all-keys.js";
import type { Change } from "./copy.js";
import { RETRY_FOR_MS } from "./link.js";
import type { Link } from "./link.js";
import { oneAtATime } from "./tasks.js";
import { Stop } from "./state.js";
import type { ImportState } from "./state.js";

const PIPELINE_SIZE = 16;
/** The most that `guarded` needs for one key: a nested transaction, two compares and two branches. */
const OPERATIONS_PER_KEY = 5;
/** A put with this lease aborts its transaction on purpose, and with it the later ones in the pipeline (F3). */
const NO_SUCH_LEASE = 2 ** 51 - 1;

/**
 * Writes an import's changes to the cluster, and stops the import once another client writes to the imported range
 * (E8).
 *
 * Before each round of writes, a check looks for foreign changes since the previous check, and records the revision
 * that it reached in `state.checked`. Each write is then conditional on its key being unchanged since that revision.
 *
 * Two kinds of change that this run did not make are harmless: an expiry, and a write of an earlier run of the same
 * import. They do not stop the import, but set `hasDrifted`.
 *
 * `client` and `target` reach the same cluster: the first through the native protocol, the second through etcd's API.
 */
export class Fence {
  /** Whether only a new copy makes both sides equal, after a harmless change or a failed round. `Mirror` resets it. */
  hasDrifted = false;
  readonly #client: Client;
  readonly #target: Link;
  readonly #state: ImportState;
  readonly #stopped: AbortSignal;
  /** Serializes checks and writes. A check would mistake our own write for a foreign one until its reply arrives. */
  readonly #inTurn = oneAtATime();
  /** The revisions that `write` has created since the last check. */
  readonly #ownRevisions = new Set<number>();
  /** The keys that `write` has created since the last check, less those that it has deleted. */
  #addedKeys = 0;
  /** The most keys in one transaction. Null until the first write has learned it from the cluster. */
  #keysMax: number | null = null;

  constructor(parts: { client: Client; target: Link; state: ImportState }, stopped: AbortSignal) {
    this.#client = parts.client;
    this.#target = parts.target;
    this.#state = parts.state;
    this.#stopped = stopped;
  }

  /**
   * Looks for foreign writes since the last check.
   * @throws {Stop} OTHER_WRITER.
   */
  check(): Promise<void> {
    return this.#inTurn(() => this.#check());
  }

  /**
   * Writes one round, in which a key may recur only after its deletion. If a key is not as expected, the round fails
   * with LEASE_NOT_FOUND (see `NO_SUCH_LEASE`).
   */
  write(changes: readonly Change[]): Promise<void> {
    return this.#inTurn(async () => {
      await this.#check();
      const onRevision = (revision: number): void => void this.#ownRevisions.add(revision);
      this.#keysMax ??= await this.#keysInTransaction();
      const batches = new KeyBatches(this.#client, {
        keysMax: this.#keysMax,
        pipelineSize: PIPELINE_SIZE,
        batchTimeoutMs: RETRY_FOR_MS,
        onRevision,
      });
      try {
        for (const [at, change] of changes.entries()) {
          if (change.group !== changes[at - 1]?.group) await batches.endTransaction();
          await batches.add(guarded(change, this.#state.checked.revision));
          this.#addedKeys += Number(change.value !== null) - Number(change.exists);
        }
        await batches.flush();
      } catch (error) {
        this.hasDrifted = true;
        throw error;
      } finally {
        await batches.close();
      }
    });
  }

  /**
   * Returns how many keys fit into a transaction. It learns the cluster's limit from the refusal of a read-only trial.
   */
  async #keysInTransaction(): Promise<number> {
    const reads = Array.from({ length: OPERATIONS_PER_KEY * BATCH_KEYS }, () => get(this.#target.range.key));
    const trial = this.#client
      .txn()
      .else(...reads)
      .commit({ timeoutMs: RETRY_FOR_MS });
    const outcome: unknown = await trial.catch((error: unknown) => error);
    const limit = isRefusal(outcome) && outcome.code === "TOO_LARGE" ? outcome.limit : null;
    return Math.min(BATCH_KEYS, Math.floor((limit ?? Infinity) / OPERATIONS_PER_KEY));
  }

  async #check(): Promise<void> {
    const revision = await this.#target.revision();
    const { checked } = this.#state;
    const expectedKeys = checked.keys + this.#addedKeys;
    // Each write takes a revision, so if the cluster has advanced only by the number of ours, nobody else has written.
    const areAllRevisionsOwn = revision - checked.revision === this.#ownRevisions.size;
    if (!areAllRevisionsOwn) {
      const keysByRevision =
        (await this.#changesFromWatch(checked.revision, revision)) ??
        (await this.#changesFromKeys(checked.revision, revision, expectedKeys));
      for (const [changeRevision, key] of keysByRevision)
        if (!this.#ownRevisions.has(changeRevision)) await this.#requireHarmless(key, changeRevision);
    }
    const keys = this.hasDrifted ? await countKeys(this.#target, revision) : expectedKeys;
    this.#stopped.throwIfAborted();
    this.#ownRevisions.clear();
    this.#addedKeys = 0;
    this.#state.checked = { revision, keys };
  }

  /**
   * Returns a key of each revision in (from, to] that has changed the range, or null if they are compacted. A watch
   * replays those changes but has no end, so progress marks are requested until one has reached `to`.
   */
  #changesFromWatch(from: number, to: number): Promise<Map<number, Buffer> | null> {
    if (to < from) throw new Stop("OTHER_WRITER", `the cluster has gone back from revision ${from} to ${to}`);
    return this.#target.attempt(async (client, options) => {
      const keysByRevision = new Map<number, Buffer>();
      const stream = client.open(Watch.Watch, options);
      stream.send({ create_request: { ...this.#target.range, start_revision: from + 1 } });
      for await (const response of stream) {
        const { cancel_reason: message, canceled, compact_revision, created, events, header } = response;
        if (compact_revision > 0) return null;
        if (canceled) throw new StatusError({ code: STATUS.failedPrecondition, message });
        for (const { kv } of events)
          if (kv !== null) keysByRevision.set(kv.mod_revision, Buffer.from(kv.key));
        if (events.length > 0) continue;
        // A progress mark comes after every event up to its revision (E2).
        if (!created && (header?.revision ?? 0) >= to) return keysByRevision;
        stream.send({ progress_request: {} });
      }
      throw new StatusError({ code: STATUS.unavailable, message: "the watch has ended" });
    });
  }

  /** The fallback if the history is compacted. A put shows in its key's modRevision, and a deletion in the count. */
  async #changesFromKeys(from: number, to: number, expectedKeys: number): Promise<[number, Buffer][]> {
    const request = { ...this.#target.range, revision: to, min_mod_revision: from + 1, keys_only: true };
    const { count, kvs } = await this.#target.call(KV.Range, request);
    if (count === expectedKeys) return kvs.map(({ key, mod_revision }) => [mod_revision, key]);
    throw new Stop(
      "OTHER_WRITER",
      `the cluster has ${count} keys instead of ${expectedKeys}, and its history no longer tells why`,
    );
  }

  /** Throws a `Stop` unless the change was an expiry, or was made by this import, as in an earlier run. */
  async #requireHarmless(key: Buffer, revision: number): Promise<void> {
    const history = this.#client.history(key, { toRevision: revision, limit: 1, timeoutMs: RETRY_FOR_MS });
    const [entry] = (await history).entries;
    const author = entry?.revision === revision ? entry.author : null;
    const isExpiry = author?.kind === "leaseExpiry" || author?.kind === "expiry";
    const isOwn = author?.client === this.#state.author;
    if (!isExpiry && !isOwn) {
      const importsAllKeys = this.#target.range.key[0] === 0;
      const where = importsAllKeys ? "to the cluster" : "below the prefix";
      const change = `changed ${quoted(key)} at revision ${revision}`;
      const isUnknown = author === null || (author.kind === "client" && author.address === null);
      throw new Stop(
        "OTHER_WRITER",
        isUnknown
          ? `the history does not tell who ${change}, so another client may be writing ${where}`
          : `another client is writing ${where}: it ${change}`,
      );
    }
    this.hasDrifted = true;
  }
}

/** Wraps a change in a nested transaction that aborts if the key has changed since the revision `checked`. */
function guarded({ exists, key, lease, value }: Change, checked: number): KeyChange {
  const { modRevision } = compare(key);
  // `anyKey` allows an etcd key that happens to look like the internal key of a stream's records.
  const anyKey = streamOfKey(key) !== null;
  const isUnchanged = exists
    ? [modRevision.greaterThan(0), modRevision.lessThan(checked + 1)]
    : [modRevision.equals(0)];
  const change = txn<Uint8Array>()
    .if(...isUnchanged)
    .then(value === null ? del(key) : put(key, value, { anyKey, lease: leaseNumberOf(lease) }))
    .else(put(key, "", { anyKey, lease: NO_SUCH_LEASE }));
  // The key occurs several times in the compares and branches, so its size is multiplied.
  return { operation: toOperation(change), key, bytes: 6 * key.length + (value?.length ?? 0) };
}
