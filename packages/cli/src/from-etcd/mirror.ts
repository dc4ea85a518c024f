import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { EVENT_TYPE, KV, STATUS, StatusError } from "@raftkv/etcd";
import type { WatchResponse } from "@raftkv/etcd";
import { CliError } from "../errors.js";
import { EXIT } from "../exit-codes.js";
import { countKeys, hasPutSince } from "./all-keys.js";
import { Changes } from "./changes.js";
import { copyAt } from "./copy.js";
import { Leases } from "./leases.js";
import { mayPass, says } from "./link.js";
import type { Link } from "./link.js";
import { OtherWriters } from "./other-writers.js";
import { Writer } from "./writer.js";

/** How long the cluster may be away before the import fails. */
export const PATIENCE_MS = 60_000;
/** How often leases and revisions are compared. */
const LOOK_EVERY_MS = 1_000;
/** At the end, a revision whose events do not come for so long is fetched by a copy. */
const SILENCE_MS = 5_000;
/** Asking etcd whether a prefix is unchanged makes it read all of that, so it is done seldom. */
const SKIP_EVERY_MS = 10_000;
const COMPACTED = "etcd has compacted what was still to be read";
const LOST_LEASE = "the copy of a lease has expired";

export interface MirrorOptions {
  readonly client: Client;
  readonly source: Link;
  readonly target: Link;
  /** Null when all keys are imported. */
  readonly prefix: Buffer | null;
  readonly bumpRevision: number;
  readonly warn: (text: string) => void;
  readonly onCopied: (keys: number, total: number) => void;
  /** Told with each look while etcd is followed. */
  readonly onFollowed: (revision: number, latest: number) => void;
}

/** The changes since the last copy cannot be had, or cannot be applied. The message says why. */
class MustCopy extends Error {
  override readonly name = "MustCopy";
}

/** Keeps a cluster equal to an etcd. */
export class Mirror {
  /** The revision of etcd that the cluster has been given. */
  revision = 0;
  readonly #options: MirrorOptions;
  readonly #leases: Leases;
  readonly #changes: Changes;
  /** Null without a prefix. */
  readonly #others: OtherWriters | null;
  #writer: Writer;
  /** The cluster has all that etcd had at this revision, although the watch may still tell of it. */
  #skippedTo = 0;
  #skipAtMs = 0;
  /** The cluster is compacted up to here. */
  #floor = 0;
  /** The cluster's revision at the last look, and how many transactions the writer had begun by then. */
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

  /** Copies etcd at one revision. The leases have their whole time when it resolves. */
  async copy(): Promise<void> {
    for (;;) {
      try {
        return await this.#copyOnce();
      } catch (error) {
        await this.#prepareCopy(error);
      }
    }
  }

  /** Applies etcd's changes until `stop`, and then those that etcd had made by then. */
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
    return new Writer(this.#options.client, PATIENCE_MS, (revision) => this.#others?.wrote(revision));
  }

  async #copyOnce(): Promise<void> {
    this.#others?.close();
    const { onCopied, source, target } = this.#options;
    const revision = await source.revision();
    const total = await countKeys(source, revision);
    await this.#stayAbove(revision);
    await this.#leases.compare();
    const sides = { source, target, leases: this.#leases, writer: this.#writer };
    await copyAt(revision, sides, (keys) => onCopied(keys, total));
    await this.#stayAbove(await source.revision());
    // In this order a lease that expires is noticed now, or by its revision at the next look.
    await this.#noteTarget();
    await this.#others?.begin();
    await this.#renewLeases();
    this.revision = revision;
    this.#skippedTo = 0;
  }

  /** @throws what was thrown, unless a new copy mends it. */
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
        await this.#look();
        lookAtMs = performance.now() + LOOK_EVERY_MS;
      }
      const response = await this.#changes.next(this.revision + 1, Math.max(0, lookAtMs - performance.now()));
      // After a break the cluster is looked at before anything is written to it.
      if (response === null) lookAtMs = 0;
      else await this.#apply(response);
    }
    const last = await this.#look();
    await this.#skipTo(last);
    for (let heardMs = performance.now(); this.revision < last;) {
      const before = this.revision;
      const response = await this.#changes.next(before + 1, LOOK_EVERY_MS);
      await (response === null ? this.#skipTo(last) : this.#apply(response));
      if (this.revision > before) heardMs = performance.now();
      else if (performance.now() - heardMs > SILENCE_MS)
        throw new MustCopy(`etcd tells no change of revision ${before + 1}`);
    }
    await this.#look();
    await this.#renewLeases();
  }

  async #apply({ cancel_reason, canceled, compact_revision, events }: WatchResponse): Promise<void> {
    if (compact_revision > 0) throw new MustCopy(COMPACTED);
    if (canceled) {
      const refusal = new StatusError({ code: STATUS.failedPrecondition, message: cancel_reason });
      if (!mayPass(refusal)) throw refusal;
      this.#options.source.moveOn();
    }
    for (const { kv, type } of events) {
      if (kv === null || kv.mod_revision <= this.#skippedTo) continue;
      // Without a prefix each revision has an event. Some versions of etcd silently drop the deletions of the revision that they compact to.
      if (this.#others === null && kv.mod_revision > this.revision + 1)
        throw new MustCopy(`etcd tells no change of revision ${this.revision + 1}`);
      if (kv.mod_revision > this.revision) await this.#writer.endTransaction();
      this.revision = kv.mod_revision;
      await this.#leases.copy(kv.lease);
      await (type === EVENT_TYPE.DELETE ? this.#writer.delete(kv.key) : this.#writer.put(kv));
    }
    await this.#writer.endTransaction();
  }

  /** Does what no event asks for. Returns etcd's latest revision. */
  async #look(): Promise<number> {
    const { onFollowed, source } = this.#options;
    await this.#writer.flush();
    const latest = await source.revision();
    await this.#leases.compare();
    await this.#refuseOtherWriters();
    if (this.#leases.hasLost) throw new MustCopy(LOST_LEASE);
    if (latest < this.revision) throw new MustCopy(`etcd has gone back to revision ${latest}`);
    if (performance.now() >= this.#skipAtMs) await this.#skipTo(latest);
    await this.#leases.revokeEnded(this.revision);
    await this.#stayAbove(latest);
    onFollowed(this.revision, latest);
    return latest;
  }

  /**
   * Passes the revisions that changed nothing below the prefix, of which the watch does not tell. Marks of progress cannot be
   * used, since older versions of etcd send them ahead of events. If no key was put and none is missing, both sides are equal.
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

  /** Once clients have switched, their old leases expire in etcd. To follow that would take their locks and keys away. */
  async #refuseOtherWriters(): Promise<void> {
    const before = this.#seen;
    await this.#noteTarget();
    const isAhead = this.#seen.revision - before.revision > this.#seen.transactions - before.transactions;
    if (!((await this.#others?.areFound()) ?? isAhead)) return;
    // A lease that expires makes a revision too.
    await this.#renewLeases();
    const where = this.#others === null ? "to the cluster" : "below the prefix";
    const message = `somebody else writes ${where}, so etcd is followed no further than revision ${this.revision}`;
    throw new CliError("OTHER_WRITER", EXIT.refused, message);
  }

  async #noteTarget(): Promise<void> {
    this.#seen = { revision: await this.#options.target.revision(), transactions: this.#writer.transactions };
  }

  async #renewLeases(): Promise<void> {
    await this.#leases.renewAll();
    if (this.#leases.hasLost) throw new MustCopy(LOST_LEASE);
  }

  /** Every revision that a client of etcd may remember must be a compacted one of the cluster, so that the client reads anew. */
  async #stayAbove(latest: number): Promise<void> {
    const { bumpRevision, client } = this.#options;
    const enough = Math.floor(latest + 1 + bumpRevision / 2);
    if (this.#floor > enough) return;
    // The programs of a prefix that came earlier keep their history.
    if (this.#others !== null && (await this.#isCompacted(enough))) return;
    // A watch may begin at the floor, and a client resumes one behind its revision.
    this.#floor = latest + 2 + bumpRevision;
    await client.raiseRevision(this.#floor, { timeoutMs: PATIENCE_MS });
    await this.#noteTarget();
  }

  async #isCompacted(revision: number): Promise<boolean> {
    const { target } = this.#options;
    const refusal: unknown = await target
      .call(KV.Range, { key: target.range.key, revision, count_only: true })
      .catch((error: unknown) => error);
    return says(refusal, "required revision has been compacted");
  }
}

function reasonToCopy(error: unknown): string | null {
  if (error instanceof MustCopy) return error.message;
  if (says(error, "required revision has been compacted")) return COMPACTED;
  return error instanceof RaftKvError && error.code === "LEASE_NOT_FOUND" ? LOST_LEASE : null;
}
