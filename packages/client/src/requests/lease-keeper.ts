import { simulator } from "@raftkv/base";
import { RaftKvError } from "@raftkv/protocol";
import type { LeaseRevokeReply, LeaseGrantReply, LeaseKeepAliveReply, Limits } from "@raftkv/protocol";
import { clearInterval, setImmediate, setInterval, setTimeout } from "@raftkv/base/timers";
import type { Timer } from "@raftkv/base/timers";
import { leaseGrantCall, leaseKeepAliveCall, leaseRevokeCall } from "../calls/rare-calls.js";
import type { Dispatcher } from "./dispatcher.js";
import { Lease, toMarginPercent } from "../model/lease.js";
import type { AttachOptions, Granted, LeaseOptions } from "../model/lease.js";
import { inCallersContext } from "../base/callers-context.js";
import { LeaseClock } from "../base/lease-clock.js";
import { RENEWALS } from "../base/renewals.js";
import { toCallback, toMilliseconds, toSignal, toTtlMs } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";
import { closedError, unknownOutcome } from "./outcome.js";

/** A keep-alive has at most this many leases, which is below the default limit on operations per request. */
const LEASES_IN_REQUEST_MAX = 512;

/** Leases that become due within this window are renewed together. */
const COLLECT_MS = 10;
/** A client with this many leases, such as those of a long line of waiters, would otherwise renew all the time. */
const MANY_LEASES = 8;
/** A client with leases reads its clock this often, because nothing tells a process that its machine has woken. */
const WAKING_POLL_MS = 400;

/** Grants leases and keeps them alive. Leases that are due at the same time share one keep-alive request. */
export class LeaseKeeper {
  readonly dispatcher: Dispatcher;
  readonly clock = new LeaseClock((sleptMs) => this.#woke(sleptMs));
  readonly #timeoutMs: number;
  readonly #limits: () => Limits | null;
  readonly #leases = new Set<Lease>();
  /** The leases that are waiting for the next keep-alive request. */
  readonly #dueLeases = new Set<Lease>();
  #nextKeepUpAtMs = 0;
  #wakingPoll: Timer | null = null;
  #closed = false;

  /** @param limits returns the cluster's limits, or null until a node has reported them. */
  constructor(dispatcher: Dispatcher, timeoutMs: number, limits: () => Limits | null) {
    this.dispatcher = dispatcher;
    this.#timeoutMs = timeoutMs;
    this.#limits = limits;
  }

  get isEmpty(): boolean {
    return this.#leases.size === 0;
  }

  async grant(options: LeaseOptions): Promise<Lease> {
    const ttlMs = toTtlMs((options as LeaseOptions | undefined)?.ttlSeconds ?? Number.NaN);
    toCallback("onLost", options.onLost);
    const marginPercent = toMarginPercent(options.marginPercent);
    const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#timeoutMs);
    const sentAt = this.clock.now();
    const signal = toSignal(options.signal);
    const reply = await this.dispatcher.submit(leaseGrantCall(ttlMs), timeoutMs, signal);
    if (signal?.aborted === true) throw unknownOutcome("the call was aborted", signal.reason);
    const granted = { ...(reply as LeaseGrantReply), sentAt, marginPercent };
    const tookMs = this.clock.now() - sentAt;
    const untilLostMs = granted.ttlMs * (1 - marginPercent / 100);
    if (tookMs < (untilLostMs * 2) / 3) return this.#startRenewing(granted, options.onLost);
    simulator?.mark("a lease is renewed because its grant was slow");
    // The grant was so slow, perhaps because of an election, that the lease will soon count as lost. `attach` renews
    // the lease before returning it.
    const leftMs = Math.max(1, Math.ceil(timeoutMs - tookMs));
    return this.attach(granted.lease, { ...options, timeoutMs: leftMs });
  }

  async attach(lease: number, options: AttachOptions): Promise<Lease> {
    toCallback("onLost", options.onLost);
    const marginPercent = toMarginPercent(options.marginPercent);
    const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#timeoutMs);
    const sentAt = this.clock.now();
    const call = leaseKeepAliveCall([lease]);
    const reply = (await this.dispatcher.submit(
      call,
      timeoutMs,
      toSignal(options.signal),
    )) as LeaseKeepAliveReply;
    const [ttlMs = 0] = reply.ttlsMs;
    if (ttlMs > 0) return this.#startRenewing({ lease, ttlMs, sentAt, marginPercent }, options.onLost);
    throw new RaftKvError("LEASE_NOT_FOUND", `there is no lease ${lease}`, { lease });
  }

  async revoke(lease: number, options: RequestOptions): Promise<LeaseRevokeReply> {
    const timeoutMs = toMilliseconds("timeoutMs", options.timeoutMs, this.#timeoutMs);
    const call = leaseRevokeCall(lease);
    return (await this.dispatcher.submit(call, timeoutMs, toSignal(options.signal))) as LeaseRevokeReply;
  }

  forget(lease: Lease): void {
    this.#leases.delete(lease);
    if (this.#leases.size > 0) return;
    this.dispatcher.resumptions.keepUp = null;
    clearInterval(this.#wakingPoll);
    this.#wakingPoll = null;
  }

  /** Called by a lease's timer. The first lease that becomes due waits `COLLECT_MS` for others to join it. */
  renew(lease: Lease): void {
    this.#dueLeases.add(lease);
    // A late timer shows that the program blocks the event loop, and it may do so again before another timer fires.
    if (this.clock.now() > lease[RENEWALS].dueAtMs + COLLECT_MS) this.#renewOverdue();
    else if (this.#dueLeases.size === 1) setTimeout(() => this.#sendDueRenewals(), COLLECT_MS);
  }

  /** Sends the renewals that are due, without waiting for their timers. It is cheap enough to call for every job. */
  keepUp(): void {
    if (this.clock.now() >= this.#nextKeepUpAtMs) this.#renewOverdue();
  }

  /** Stops renewing. The leases remain in the cluster until they expire. */
  close(): void {
    this.#closed = true;
    this.loseAll(closedError());
  }

  /** Reports every lease as lost now, so that holders do not have to wait for the TTL to find out. */
  loseAll(reason: RaftKvError): void {
    for (const lease of this.#leases) lease.lose(reason);
  }

  /** While there are leases, `resumptions` calls `keepUp` between the callers that it resumes, as each may block. */
  #startRenewing(granted: Granted, onLost: AttachOptions["onLost"]): Lease {
    // The client was closed after the reply arrived. The lease will expire by itself.
    if (this.#closed) throw unknownOutcome("the client was closed", closedError());
    const lease = new Lease(this, granted, onLost ? inCallersContext(onLost) : null);
    this.#leases.add(lease);
    this.dispatcher.resumptions.keepUp ??= () => this.keepUp();
    this.#wakingPoll ??= setInterval(() => this.clock.now(), WAKING_POLL_MS).unref();
    return lease;
  }

  /** Any reading of the clock may call this method, so the renewals go out in a callback of their own. */
  #woke(sleptMs: number): void {
    for (const lease of this.#leases) lease.woke(sleptMs);
    setImmediate(() => {
      // The cluster's time to answer begins anew, because the program may have blocked the event loop meanwhile.
      for (const lease of this.#leases) lease.woke(sleptMs);
      this.#renewOverdue();
    });
  }

  #renewOverdue(): void {
    const nowMs = this.clock.now();
    this.#nextKeepUpAtMs = nowMs + COLLECT_MS;
    for (const lease of this.#leases) if (lease[RENEWALS].dueAtMs <= nowMs) this.#dueLeases.add(lease);
    this.#sendDueRenewals();
  }

  /** Renews the leases early that have had half of their pause, so that they fall into step and share their requests. */
  #addNearlyDue(): void {
    const nowMs = this.clock.now();
    for (const lease of this.#leases) {
      const { dueAtMs, isUnanswered } = lease[RENEWALS];
      if (!isUnanswered && dueAtMs <= nowMs + lease.ttlMs / 6) this.#dueLeases.add(lease);
    }
  }

  #sendDueRenewals(): void {
    if (this.#dueLeases.size > 0 && this.#leases.size >= MANY_LEASES) this.#addNearlyDue();
    const dueLeases = [...this.#dueLeases].filter((lease) => this.#leases.has(lease));
    this.#dueLeases.clear();
    if (dueLeases.length === 0) return;
    const leasesPerRequest = Math.min(LEASES_IN_REQUEST_MAX, this.#limits()?.operationsInTxn ?? Infinity);
    for (let from = 0; from < dueLeases.length; from += leasesPerRequest)
      this.#sendKeepAlive(dueLeases.slice(from, from + leasesPerRequest));
    this.dispatcher.flush();
  }

  /** A lease's `hopedMs` is the time that it has left if its latest unanswered renewal has reached the cluster. */
  #sendKeepAlive(leases: readonly Lease[]): void {
    const sentAt = this.clock.now();
    const call = leaseKeepAliveCall(leases.map(({ id }) => id));
    // The request may take until the last of these leases expires. If it fails, each lease schedules its own retry.
    const leftMs = leases.map((lease) =>
      Math.max(lease.remainingMs, lease[RENEWALS].hopedMs, lease[RENEWALS].askingMs),
    );
    const timeoutMs = Math.min(this.#timeoutMs, Math.max(1, Math.ceil(Math.max(...leftMs))));
    for (const lease of leases) lease[RENEWALS].sent(sentAt, timeoutMs);
    this.dispatcher.submit(call, timeoutMs, null).then(
      (result) => this.#answered(leases, sentAt, (result as LeaseKeepAliveReply).ttlsMs),
      (error: RaftKvError) => leases.forEach((lease) => lease.notRenewed(error)),
    );
  }

  #answered(leases: readonly Lease[], sentAt: number, ttlsMs: readonly number[]): void {
    for (const [i, lease] of leases.entries()) this.#applyRenewal(lease, sentAt, ttlsMs[i] ?? 0);
    // A reply that was read late may find the next renewal due already.
    const nowMs = this.clock.now();
    if (leases.some((lease) => lease[RENEWALS].dueAtMs <= nowMs)) this.#renewOverdue();
  }

  #applyRenewal(lease: Lease, sentAt: number, ttlMs: number): void {
    if (ttlMs > 0) {
      lease.renewed(sentAt, ttlMs);
      return;
    }
    const message = `the cluster does not know lease ${lease.id} any more, or the user may not write all its keys`;
    lease.lose(new RaftKvError("LEASE_NOT_FOUND", message + lease[RENEWALS].hint, { lease: lease.id }));
  }
}
