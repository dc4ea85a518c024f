import { setTimeout as delay } from "node:timers/promises";
import { Lease, STATUS, StatusError } from "@raftkv/etcd";
import type { Id } from "@raftkv/etcd";
import { naming } from "../export/naming.js";
import { isEtcdError } from "./link.js";
import type { Link } from "./link.js";

const GRANTS_AT_ONCE = 64;
const RENEWALS_AT_ONCE = 1_000;
const RENEW_EVERY_MS = 200;
const RENEWAL_MS_MAX = 10_000;
/** The TTL for the copy of a lease that has already expired in etcd, and whose real TTL is therefore unknown. */
const ENDED_TTL_SECONDS = 5;

interface Copied {
  readonly ttlSeconds: number;
  renewAtMs: number;
  /** etcd's revision when we found that the lease had ended, or null while the lease is alive. */
  endedBy: number | null;
}

/** Copies etcd's leases with the same ids and TTLs, and keeps each copy alive as long as the original exists. */
export class Leases {
  /** Whether a copy expired, together with its keys, because this process or the target stalled. */
  hasLost = false;
  readonly #source: Link;
  readonly #target: Link;
  readonly #copiesAll: boolean;
  readonly #copies = new Map<Id, Copied>();
  readonly #closed = new AbortController();

  /** With a prefix, only the leases of the imported keys are copied. */
  constructor({
    prefix,
    source,
    target,
  }: {
    readonly prefix: Buffer | null;
    readonly source: Link;
    readonly target: Link;
  }) {
    this.#copiesAll = prefix === null;
    this.#source = source;
    this.#target = target;
    void this.#keepAlive();
  }

  get count(): number {
    return [...this.#copies.values()].filter(({ endedBy }) => endedBy === null).length;
  }

  async copy(ID: Id): Promise<void> {
    if (ID === 0 || this.#copies.has(ID)) return;
    const ttlSeconds = (await this.#grantedSeconds(ID)) || ENDED_TTL_SECONDS;
    const renewAtMs = await this.#target.call(Lease.LeaseGrant, { ID, TTL: ttlSeconds }).then(
      () => nextRenewalMs(ttlSeconds),
      (error: unknown) => {
        if (isEtcdError(error, "lease already exists")) return 0;
        throw naming(`the lease ${BigInt.asUintN(64, BigInt(ID)).toString(16)}`, error);
      },
    );
    this.#copies.set(ID, { ttlSeconds, renewAtMs, endedBy: null });
  }

  /** Copies new leases and marks the ended ones. This needs polling, because watches do not report leases. */
  async compare(): Promise<void> {
    const listed = new Set(await this.#listed());
    const missing: Copied[] = [];
    if (this.#copiesAll) await forEach([...listed], (id) => this.copy(id));
    await forEach([...this.#copies], async ([id, copied]) => {
      if (listed.has(id)) copied.endedBy = null;
      // The list may come from a lagging member that omits a live lease. A lease therefore counts as ended only if a
      // TTL request, which the leader answers, does not find it either.
      else if (copied.endedBy === null && (await this.#grantedSeconds(id)) === 0) missing.push(copied);
    });
    if (missing.length === 0) return;
    const revision = await this.#source.revision();
    for (const copied of missing) copied.endedBy = revision;
  }

  /** Revokes the copies of leases that had ended by etcd's `revision`, which the target must already have applied. */
  async revokeEnded(revision: number): Promise<void> {
    const ended = [...this.#copies].filter(([, { endedBy }]) => endedBy !== null && endedBy <= revision);
    await forEach(ended, async ([ID]) => {
      this.#copies.delete(ID);
      await this.#target.call(Lease.LeaseRevoke, { ID }).catch((error: unknown) => {
        if (!isEtcdError(error, "requested lease not found")) throw error;
      });
    });
  }

  /** Renews every copy, and drops the copies that have already expired. */
  renewAll(): Promise<void> {
    return this.#renew([...this.#copies]);
  }

  close(): void {
    this.#closed.abort();
  }

  /**
   * Lists etcd's leases. When a prefix is imported, the user may lack the permission to list them. The result is then
   * empty, which makes `compare` look up each copied lease individually.
   */
  async #listed(): Promise<Id[]> {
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

  async #keepAlive(): Promise<void> {
    const { signal } = this.#closed;
    while (await delay(RENEW_EVERY_MS, true, { signal }).catch(() => false)) {
      const nowMs = performance.now();
      const due = [...this.#copies].filter(([, { renewAtMs }]) => renewAtMs <= nowMs);
      // The error can be ignored: the next round retries, and a lasting outage is reported by the import's other calls.
      await this.#renew(due).catch(() => undefined);
    }
  }

  async #renew(leases: readonly (readonly [Id, Copied])[]): Promise<void> {
    for (let at = 0; at < leases.length; at += RENEWALS_AT_ONCE) {
      await this.#target.attempt(async (client, options) => {
        const waiting = new Map(leases.slice(at, at + RENEWALS_AT_ONCE));
        const stream = client.open(Lease.LeaseKeepAlive, options);
        for (const ID of waiting.keys()) stream.send({ ID });
        for await (const { ID, TTL } of stream) {
          const copied = waiting.get(ID);
          if (copied !== undefined) this.#renewed(ID, copied, TTL > 0);
          waiting.delete(ID);
          if (waiting.size === 0) return;
        }
        throw new StatusError({ code: STATUS.unavailable, message: "renewals were left unanswered" });
      }, RENEWAL_MS_MAX);
    }
  }

  #renewed(id: Id, copied: Copied, isAlive: boolean): void {
    copied.renewAtMs = nextRenewalMs(copied.ttlSeconds);
    if (isAlive || this.#copies.get(id) !== copied) return;
    this.#copies.delete(id);
    this.hasLost = true;
  }
}

function nextRenewalMs(ttlSeconds: number): number {
  return performance.now() + (ttlSeconds * 1_000) / 3;
}

async function forEach<T>(items: readonly T[], act: (item: T) => Promise<void>): Promise<void> {
  const left = items.values();
  const some = async (): Promise<void> => {
    for (const item of left) await act(item);
  };
  await Promise.all(Array.from({ length: GRANTS_AT_ONCE }, some));
}
