import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { EVENT_TYPE, KV, STATUS, StatusError } from "@raftkv/etcd";
import type { WatchResponse } from "@raftkv/etcd";
import { CliError } from "../base/errors.js";
import { EXIT } from "../base/exit-codes.js";
import { countKeys, hasPutSince } from "./all-keys.js";
import { Changes } from "./changes.js";
import { copyAt } from "./copy.js";
import { Leases } from "./leases.js";
import { isTransient, isEtcdError } from "./link.js";
import type { Link } from "./link.js";
import { OtherWriters } from "./other-writers.js";
import { Writer } from "./writer.js";

/** How long a cluster may be unreachable before the import fails. */
export const RETRY_FOR_MS = 60_000;
/** How often leases and revisions are compared. */
const LOOK_EVERY_MS = 1_000;
/** How long the final catch-up after Ctrl-C may stall before the mirror makes a full copy instead. */
const SILENCE_MS = 5_000;
/** How often `#skipTo` runs. The interval is long because each run makes etcd read the whole prefix. */
const SKIP_EVERY_MS = 10_000;
const COMPACTED = "etcd has compacted revisions that were not copied yet";
const LOST_LEASE = "the copy of a lease has expired";

export interface MirrorOptions {
  readonly client: Client;
  readonly source: Link;
  readonly target: Link;
  /** The prefix to import, or null for all keys. */
  readonly prefix: Buffer | null;
  readonly bumpRevision: number;
  readonly warn: (text: string) => void;
  readonly onCopied: (keys: number, total: number) => void;
  readonly onFollowed: (revision: number, latest: number) => void;
}

/** Thrown when the changes since the last copy cannot be fetched or applied, so a new full copy is needed. */
class MustCopy extends Error {
  override readonly name = "MustCopy";
}

/** Copies an etcd cluster (the source) into a raftkv cluster (the target), and keeps the target up to date. */
export class Mirror {
  /** The last etcd revision that was sent to the target. */
  revision = 0;
  readonly #options: MirrorOptions;
  readonly #leases: Leases;
  readonly #changes: Changes;
  /** Detects other clients' writes under the imported prefix. It is null if all keys are imported. */
  readonly #others: OtherWriters | null;
  #writer: Writer;
  /** The target matches etcd at this revision, so watch events up to this revision are ignored. */
  #skippedTo = 0;
  #skipAtMs = 0;
  /** The revision up to which the target is compacted. */
  #floor = 0;
  /** The target's revision at the last poll, and the number of transactions that the writer had started by then. */
  #seen = { revision: 0, transactions: 0 };

  constructor(options: MirrorOptions) {
    this.#options = options;
    this.#leases = new Leases(options);
    this.#changes = new Changes(options.source);
    this.#others = options.prefix === null ? null : new OtherWriters(options.client, options.prefix);
    this.#writer = this.#newWriter();
  }

  get leaseCount(): number {
    return this.#leases.count;
  }

  /** Copies etcd at one revision. All leases have just been renewed when the promise resolves. */
  async copy(): Promise<void> {
    for (;;) {
      try {
        return await this.#copyOnce();
      } catch (error) {
        await this.#prepareCopy(error);
      }
    }
  }

  /** Applies etcd's changes until `stop` aborts, and then catches up with the changes made until that moment. */
  async follow(stop: AbortSignal): Promise<void> {
    for (;;) {
      try {
        return await this.#follow(stop);
      } catch (error) {
        await this.#prepareCopy(error);
        const isLast = stop.aborted;
        await this.copy();
        if (isLast) return;
      }
    }
  }

  async close(): Promise<void> {
    this.#changes.close();
    this.#leases.close();
    this.#others?.close();
    await this.#writer.close();
  }

  #newWriter(): Writer {
    return new Writer(this.#options.client, RETRY_FOR_MS, (revision) => this.#others?.wrote(revision));
  }

  async #copyOnce(): Promise<void> {
    this.#others?.close();
    const { onCopied, source, target } = this.#options;
    const revision = await source.revision();
    const total = await countKeys(source, revision);
    await this.#compactBeyond(revision);
    await this.#leases.compare();
    const sides = { source, target, leases: this.#leases, writer: this.#writer };
    await copyAt(revision, sides, (keys) => onCopied(keys, total));
    await this.#compactBeyond(await source.revision());
    // The target's revision is noted before the leases are renewed, so that no expiry goes unnoticed. The renewal
    // detects a lease that expired earlier. A lease that expires later raises the revision, which `#poll` detects.
    await this.#noteTarget();
    await this.#others?.begin();
    await this.#renewLeases();
    this.revision = revision;
    this.#skippedTo = 0;
  }

  /** Resets the state for a new copy. Rethrows `error` if a new copy would not fix it. */
  async #prepareCopy(error: unknown): Promise<void> {
    const reason = reasonToCopy(error);
    if (reason === null) throw error;
    this.#options.warn(`${reason}; copying again`);
    this.#changes.close();
    await this.#writer.close();
    this.#writer = this.#newWriter();
    await this.#leases.renewAll();
    this.#leases.hasLost = false;
  }

  async #follow(stop: AbortSignal): Promise<void> {
    let lookAtMs = 0;
    while (!stop.aborted) {
      if (performance.now() >= lookAtMs) {
        await this.#poll();
        lookAtMs = performance.now() + LOOK_EVERY_MS;
      }
      const response = await this.#changes.next(this.revision + 1, Math.max(0, lookAtMs - performance.now()));
      // After a timeout or a broken watch, the target is checked before anything more is written to it.
      if (response === null) lookAtMs = 0;
      else await this.#apply(response);
    }
    const last = await this.#poll();
    await this.#skipTo(last);
    for (let heardMs = performance.now(); this.revision < last;) {
      const before = this.revision;
      const response = await this.#changes.next(before + 1, LOOK_EVERY_MS);
      await (response === null ? this.#skipTo(last) : this.#apply(response));
      if (this.revision > before) heardMs = performance.now();
      else if (performance.now() - heardMs > SILENCE_MS)
        throw new MustCopy(`etcd reported no change for revision ${before + 1}`);
    }
    await this.#poll();
    await this.#renewLeases();
  }

  async #apply({ cancel_reason, canceled, compact_revision, events }: WatchResponse): Promise<void> {
    if (compact_revision > 0) throw new MustCopy(COMPACTED);
    if (canceled) {
      const refusal = new StatusError({ code: STATUS.failedPrecondition, message: cancel_reason });
      if (!isTransient(refusal)) throw refusal;
      this.#options.source.moveOn();
    }
    for (const { kv, type } of events) {
      if (kv === null || kv.mod_revision <= this.#skippedTo) continue;
      // When all keys are imported (`#others` is null), every revision has an event, so a gap means that events were
      // lost. Some etcd versions do lose events: compacting to a revision drops the deletions made at that revision.
      if (this.#others === null && kv.mod_revision > this.revision + 1)
        throw new MustCopy(`etcd reported no change for revision ${this.revision + 1}`);
      if (kv.mod_revision > this.revision) await this.#writer.endTransaction();
      this.revision = kv.mod_revision;
      await this.#leases.copy(kv.lease);
      await (type === EVENT_TYPE.DELETE ? this.#writer.delete(kv.key) : this.#writer.put(kv));
    }
    await this.#writer.endTransaction();
  }

  /** Does the periodic work that no watch event triggers, and returns etcd's latest revision. */
  async #poll(): Promise<number> {
    const { onFollowed, source } = this.#options;
    await this.#writer.flush();
    const latest = await source.revision();
    await this.#leases.compare();
    await this.#refuseOtherWriters();
    if (this.#leases.hasLost) throw new MustCopy(LOST_LEASE);
    if (latest < this.revision) throw new MustCopy(`etcd has gone back to revision ${latest}`);
    if (performance.now() >= this.#skipAtMs) await this.#skipTo(latest);
    await this.#leases.revokeEnded(this.revision);
    await this.#compactBeyond(latest);
    onFollowed(this.revision, latest);
    return latest;
  }

  /**
   * Advances `revision` to `latest` if nothing under the imported prefix has changed in between. The watch cannot show
   * this, because it is silent while only other keys change, and older etcd versions send progress notifications too
   * early to be trusted. So etcd is queried: if no key was put and both sides have the same key count, none was
   * deleted.
   */
  async #skipTo(latest: number): Promise<void> {
    const { prefix, source, target } = this.#options;
    if (prefix === null || latest <= this.revision) return;
    this.#skipAtMs = performance.now() + SKIP_EVERY_MS;
    await this.#writer.flush();
    if (await hasPutSince(source, this.revision, latest)) return;
    if ((await countKeys(source, latest)) === (await countKeys(target)))
      this.revision = this.#skippedTo = latest;
  }

  /**
   * Throws if another client writes to the target. Such a write means that clients have switched over from etcd and no
   * longer renew their leases there. If the mirror kept running, it would copy the expiry of those leases and delete
   * keys that the clients still use.
   */
  async #refuseOtherWriters(): Promise<void> {
    const before = this.#seen;
    await this.#noteTarget();
    const isAhead = this.#seen.revision - before.revision > this.#seen.transactions - before.transactions;
    if (!((await this.#others?.areFound()) ?? isAhead)) return;
    // The write may not be another client's: a lease that expires on the target also deletes keys. In that case this
    // call throws MustCopy.
    await this.#renewLeases();
    const where = this.#others === null ? "to the cluster" : "below the prefix";
    const message = `another client is writing ${where}, so the import stopped following etcd at revision ${this.revision}`;
    throw new CliError("OTHER_WRITER", EXIT.refused, message);
  }

  async #noteTarget(): Promise<void> {
    this.#seen = { revision: await this.#options.target.revision(), transactions: this.#writer.transactions };
  }

  async #renewLeases(): Promise<void> {
    await this.#leases.renewAll();
    if (this.#leases.hasLost) throw new MustCopy(LOST_LEASE);
  }

  /**
   * Raises the target's revision far above etcd's `latest` and compacts up to there. A client that switches over with a
   * revision from etcd then gets a "compacted" error and rereads its keys, instead of missing changes.
   */
  async #compactBeyond(latest: number): Promise<void> {
    const { bumpRevision, client } = this.#options;
    const enough = Math.floor(latest + 1 + bumpRevision / 2);
    if (this.#floor > enough) return;
    // If an earlier import has compacted far enough, compacting again would only discard other prefixes' history.
    if (this.#others !== null && (await this.#isCompacted(enough))) return;
    // A client that has seen `latest` resumes its watch at `latest` + 1. That watch must fail, and a watch fails only
    // if it starts below the compaction floor. The floor is therefore at least `latest` + 2.
    this.#floor = latest + 2 + bumpRevision;
    await client.raiseRevision(this.#floor, { timeoutMs: RETRY_FOR_MS });
    await this.#noteTarget();
  }

  async #isCompacted(revision: number): Promise<boolean> {
    const { target } = this.#options;
    const refusal: unknown = await target
      .call(KV.Range, { key: target.range.key, revision, count_only: true })
      .catch((error: unknown) => error);
    return isEtcdError(refusal, "required revision has been compacted");
  }
}

function reasonToCopy(error: unknown): string | null {
  if (error instanceof MustCopy) return error.message;
  if (isEtcdError(error, "required revision has been compacted")) return COMPACTED;
  return error instanceof RaftKvError && error.code === "LEASE_NOT_FOUND" ? LOST_LEASE : null;
}
