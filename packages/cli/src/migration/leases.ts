import type { Client } from "@raftkv/client";
import { KV, Lease, STATUS, StatusError, leaseNumberOf } from "@raftkv/etcd";
import type { Id } from "@raftkv/etcd";
import { CliError, EXIT } from "@raftkv/base/command";
import { naming } from "../export/naming.js";
import { isWithin } from "./all-keys.js";
import { RETRY_FOR_MS, SMALL_CALL_MS, isEtcdError } from "./link.js";
import type { Link } from "./link.js";
import { Stop } from "./state.js";
import { oneAtATime } from "./tasks.js";

const CALLS_AT_ONCE = 64;
const RENEWALS_AT_ONCE = 1_000;
/**
 * Renewals stop once the source has been silent for this long. A lease's holder may have switched to the target and
 * died there, and its lease must then expire.
 */
const SOURCE_SILENCE_MS_MAX = 10_000;
/** The leader's clock may be this far off, plus 1%. */
const CLOCK_SLACK_MS = 100;
/** The bounds of the interval between two passes of `renewDue`. */
const PASS_MS = { min: 100, max: 1_000 };
/** The TTL for the copy of a lease that has already expired in etcd, and whose real TTL is therefore unknown. */
const ENDED_TTL_SECONDS = 5;

interface LeaseCopy {
  readonly ttlSeconds: number;
  /** False if the target already had the lease, which is then never revoked. */
  readonly isOwn: boolean;
  renewAtMs: number;
  /** When our last renewal was answered, and the target's Raft term before it. It is null during a renewal. */
  renewed: { readonly atMs: number; readonly term: number } | null;
  /** etcd's revision when we found that the lease had ended, or null while the lease is alive. */
  endedBy: number | null;
}

/**
 * Copies the source's leases with the same ids and TTLs, and keeps each copy alive as long as the original exists.
 *
 * `copy` grants a copy, and `renewDue` or `renewAll` renews it. Once `compare` finds the original gone, it sets
 * `endedBy`, and `revokeEnded` drops the copy when the target has caught up to that revision.
 *
 * Methods take `isAlone` to mean that no other client may be using the target's copies yet.
 */
export class Leases {
  /** Whether a copy expired, together with its keys, because this process or the target stalled. */
  hasLost = false;
  /** The target's Raft term, as last seen. */
  term = 0;
  readonly #source: Link;
  readonly #target: Link;
  readonly #copiesAll: boolean;
  readonly #copies = new Map<Id, LeaseCopy>();
  readonly #client: Client | null;
  readonly #inTurn = oneAtATime();
  #nextPassMs = 0;
  /** The request in flight that tests whether the source still answers, or null. */
  #ping: Promise<unknown> | null = null;

  /** `client` is a client of the target, if that is raftkv. Without `copiesAll`, only the leases of keys are copied. */
  constructor(parts: { source: Link; target: Link; copiesAll: boolean; client: Client | null }) {
    this.#source = parts.source;
    this.#target = parts.target;
    this.#copiesAll = parts.copiesAll;
    this.#client = parts.client;
  }

  get count(): number {
    return [...this.#copies.values()].filter(({ endedBy }) => endedBy === null).length;
  }

  /** Whether a key with this lease can be written to the target. The id 0 means no lease. */
  has(id: Id): boolean {
    return id === 0 || this.#copies.has(id);
  }

  async copy(ids: ReadonlySet<Id>): Promise<void> {
    const missing = [...ids].filter((id) => !this.has(id));
    const term = missing.length === 0 ? 0 : await this.#fetchTerm();
    await forEachConcurrently(missing, async (ID) => {
      const ttlSeconds = (await this.#grantedSeconds(ID)) || ENDED_TTL_SECONDS;
      try {
        await this.#target.call(Lease.LeaseGrant, { ID, TTL: ttlSeconds });
        const renewed = { atMs: performance.now(), term };
        this.#copies.set(ID, {
          ttlSeconds,
          isOwn: true,
          renewAtMs: nextRenewalMs(ttlSeconds),
          renewed,
          endedBy: null,
        });
      } catch (error) {
        if (!isEtcdError(error, "lease already exists")) throw naming(nameOf(ID), error);
        await this.#refuseForeignLease(ID);
        this.#copies.set(ID, { ttlSeconds, isOwn: false, renewAtMs: 0, renewed: null, endedBy: null });
      }
    });
  }

  /**
   * Handles a lease id that the target already has. That lease counts as an earlier copy if its TTL matches, and the
   * source's lease also has all its keys outside the range. Otherwise it is another client's, and this throws
   * LEASE_EXISTS, because a shared lease would end both clients' keys together.
   */
  async #refuseForeignLease(ID: Id): Promise<void> {
    const targetLease = await this.#target.call(Lease.LeaseTimeToLive, { ID, keys: true });
    const keysOutsideRange = targetLease.keys.filter((key) => !isWithin(this.#target.range, key));
    const { grantedTTL, keys } = await this.#source.call(Lease.LeaseTimeToLive, {
      ID,
      keys: keysOutsideRange.length > 0,
    });
    const sourceKeys = new Set(keys.map((key) => key.toString("latin1")));
    // Each side raises short TTLs to its own minimum, so all short TTLs count as equal.
    const hasSameTtl =
      [grantedTTL, targetLease.grantedTTL].includes(0) ||
      Math.max(grantedTTL, ENDED_TTL_SECONDS) === Math.max(targetLease.grantedTTL, ENDED_TTL_SECONDS);
    if (hasSameTtl && keysOutsideRange.every((key) => sourceKeys.has(key.toString("latin1")))) return;
    const message = `${nameOf(ID)} of ${this.#source.name} has the id of another in ${this.#target.name}: let one of their holders take a new lease`;
    throw new CliError("LEASE_EXISTS", EXIT.refused, message);
  }

  /** Copies new leases and marks the ended ones. This needs polling, because watches do not report leases. */
  async compare(): Promise<void> {
    if (!this.#copiesAll && this.#copies.size === 0) return;
    const sourceIds = new Set(await this.#listSourceLeases());
    const newlyEnded: LeaseCopy[] = [];
    if (this.#copiesAll) await this.copy(sourceIds);
    await forEachConcurrently([...this.#copies], async ([id, leaseCopy]) => {
      if (sourceIds.has(id)) leaseCopy.endedBy = null;
      // The list may come from a lagging member that omits a live lease. A lease therefore counts as ended only if a
      // TTL request, which the leader answers, does not find it either.
      else if (leaseCopy.endedBy === null && (await this.#grantedSeconds(id)) === 0)
        newlyEnded.push(leaseCopy);
    });
    if (newlyEnded.length === 0) return;
    const revision = await this.#source.revision();
    for (const leaseCopy of newlyEnded) leaseCopy.endedBy = revision;
  }

  /** Revokes the copies of leases that had ended by etcd's `revision`, which the target must already have applied. */
  async revokeEnded(revision: number): Promise<void> {
    const ended = [...this.#copies].filter(([, { endedBy }]) => endedBy !== null && endedBy <= revision);
    await forEachConcurrently(ended, async ([ID, { isOwn }]) => {
      this.#copies.delete(ID);
      // The source's deletions have been copied, so any key that is left is another client's, and may be unreadable (E8).
      const targetLease = await this.#target
        .call(Lease.LeaseTimeToLive, { ID, keys: true })
        .catch(() => null);
      if (!isOwn || targetLease?.keys.length !== 0) return;
      await this.#target.call(Lease.LeaseRevoke, { ID }).catch((error: unknown) => {
        if (!isEtcdError(error, "requested lease not found")) throw error;
      });
    });
  }

  /** Renews every copy, and drops those that have expired. @throws {Stop} if `isAlone`, and another client renews one. */
  renewAll(isAlone: boolean): Promise<void> {
    return this.#inTurn(() => this.#renew(Infinity, isAlone));
  }

  async renewDue(isAlone: boolean): Promise<void> {
    await this.#inTurn(async () => {
      if (performance.now() < this.#nextPassMs) return;
      // Each pass lists all leases, so the interval grows with their number. A pass renews all that are due before the
      // next one.
      this.#nextPassMs = performance.now() + Math.min(PASS_MS.max, PASS_MS.min + this.#copies.size / 10);
      await this.#renew(this.#nextPassMs, isAlone);
    });
  }

  /**
   * Lists etcd's leases. When a prefix is imported, the user may lack the permission to list them. The result is then
   * empty, which makes `compare` look up each copied lease individually.
   */
  async #listSourceLeases(): Promise<Id[]> {
    try {
      return (await this.#source.call(Lease.LeaseLeases, {})).leases.map(({ ID }) => ID);
    } catch (error) {
      if (this.#copiesAll || !isEtcdError(error, "permission denied")) throw error;
      return [];
    }
  }

  /** Returns the lease's granted TTL, or 0 if etcd has no such lease. */
  async #grantedSeconds(ID: Id): Promise<number> {
    return (await this.#source.call(Lease.LeaseTimeToLive, { ID })).grantedTTL;
  }

  async #fetchTerm(): Promise<number> {
    const request = { key: this.#target.range.key, count_only: true };
    const { header } = await this.#target.call(KV.Range, request, SMALL_CALL_MS);
    this.term = Number(header?.raft_term);
    return this.term;
  }

  /**
   * Throws a `Stop` if a copy was renewed more recently than we renewed it (E8). That reveals a holder which has
   * switched to the cluster without writing. Its lease would expire in etcd, and the import would then delete its lock.
   */
  async refuseOtherRenewals(copies: readonly (readonly [Id, Pick<LeaseCopy, "renewed">])[]): Promise<void> {
    if (copies.length === 0 || this.#client === null) return;
    const askedMs = performance.now();
    const listed = await this.#client.leases({ timeoutMs: RETRY_FOR_MS });
    const agesMs = new Map(listed.map(({ lease, remainingMs, ttlMs }) => [lease, ttlMs - remainingMs]));
    // A new leader renews every lease (F5), so ages are comparable only within one term.
    const term = await this.#fetchTerm();
    for (const [id, { renewed }] of copies) {
      const ageMs = agesMs.get(leaseNumberOf(id)) ?? Infinity;
      if (renewed === null || renewed.term !== term) continue;
      const sinceAnyRenewalMs = 1.01 * ageMs + CLOCK_SLACK_MS;
      const sinceOwnRenewalMs = askedMs - renewed.atMs;
      if (sinceAnyRenewalMs < sinceOwnRenewalMs)
        throw new Stop("OTHER_WRITER", `another client renews ${nameOf(id)} in the cluster`);
    }
  }

  async #renew(dueMs: number, isAlone: boolean): Promise<void> {
    const dueLeases = [...this.#copies].filter(([, { renewAtMs }]) => renewAtMs <= dueMs);
    if (isAlone) await this.refuseOtherRenewals([...this.#copies]);
    this.#pingSilentSource();
    if (dueLeases.length === 0 || this.#source.silentMs > SOURCE_SILENCE_MS_MAX) return;
    const term = await this.#fetchTerm();
    for (const [, leaseCopy] of dueLeases) leaseCopy.renewed = null;
    for (let at = 0; at < dueLeases.length; at += RENEWALS_AT_ONCE)
      await this.#sendRenewals(dueLeases.slice(at, at + RENEWALS_AT_ONCE), term);
  }

  /** This small request resets `silentMs` if the source is only slow with a large read. */
  #pingSilentSource(): void {
    if (this.#source.silentMs > PASS_MS.max && this.#ping === null)
      this.#ping = Promise.allSettled([this.#source.revision()]).then(() => (this.#ping = null));
  }

  #sendRenewals(leases: readonly (readonly [Id, LeaseCopy])[], term: number): Promise<void> {
    return this.#target.attempt(async (client, options) => {
      const unanswered = new Map(leases);
      const stream = client.open(Lease.LeaseKeepAlive, options);
      for (const ID of unanswered.keys()) stream.send({ ID });
      for await (const { ID, TTL } of stream) {
        const leaseCopy = unanswered.get(ID);
        if (leaseCopy !== undefined) this.#recordRenewal(ID, leaseCopy, TTL > 0, term);
        unanswered.delete(ID);
        if (unanswered.size === 0) return;
      }
      throw new StatusError({ code: STATUS.unavailable, message: "renewals were left unanswered" });
    }, SMALL_CALL_MS);
  }

  #recordRenewal(id: Id, leaseCopy: LeaseCopy, isAlive: boolean, term: number): void {
    leaseCopy.renewed = { atMs: performance.now(), term };
    leaseCopy.renewAtMs = nextRenewalMs(leaseCopy.ttlSeconds);
    if (isAlive || this.#copies.get(id) !== leaseCopy) return;
    this.#copies.delete(id);
    this.hasLost = true;
  }
}

const nameOf = (id: Id): string => `the lease ${BigInt.asUintN(64, BigInt(id)).toString(16)}`;

/** A lease is renewed after a third of its TTL. */
function nextRenewalMs(ttlSeconds: number): number {
  return performance.now() + (ttlSeconds * 1_000) / 3;
}

async function forEachConcurrently<T>(items: readonly T[], act: (item: T) => Promise<void>): Promise<void> {
  const sharedIterator = items.values();
  const worker = async (): Promise<void> => {
    for (const item of sharedIterator) await act(item);
  };
  await Promise.all(Array.from({ length: CALLS_AT_ONCE }, worker));
}
