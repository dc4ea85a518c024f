import { RaftKvError } from "@raftkv/protocol";
import { clearTimeout, performance, setTimeout } from "@raftkv/protocol/timers";
import type { Timer } from "@raftkv/protocol/timers";
import type { LeaseKeeper } from "./lease-keeper.js";
import { callListener } from "./watch/listener.js";
import { NO_OPTIONS } from "./options/option-names.js";
import { HOLDER_OPTIONS } from "./options/options.js";
import type { RequestOptions } from "./options/options.js";

/** Leases, locks and elections all take this option. */
export interface MarginOption {
  /**
   * A lease that could not be kept alive counts as lost when this share of its time is still left, so that its holder can stop before
   * somebody else begins. From 1 to 50; 10.
   */
  readonly marginPercent?: number | undefined;
}

export interface AttachOptions extends RequestOptions, MarginOption {
  /** Called once when the lease is lost, with the reason. Not after `revoke`, nor when the client is closed: that was wanted. */
  readonly onLost?: (reason: RaftKvError) => void;
}

export interface LeaseOptions extends AttachOptions {
  /** How long the cluster keeps the lease when it hears nothing. */
  readonly ttlSeconds: number;
}

/** The cluster's grant of a lease, and the margin with which it is held. */
export interface Granted {
  readonly lease: number;
  readonly ttlMs: number;
  /** `performance.now()` as it was asked for. */
  readonly sentAt: number;
  readonly marginPercent?: number;
}

const MARGIN_PERCENT = 10;
/** A lease is renewed when a third of its time has passed, and the answer needs time too. */
const MARGIN_PERCENT_MAX = 50;

/** @throws {RaftKvError} INVALID_ARGUMENT. */
export function toMarginPercent(value: number | undefined): number {
  if (value === undefined) return MARGIN_PERCENT;
  if (Number.isFinite(value) && value >= 1 && value <= MARGIN_PERCENT_MAX) return value;
  const message = `marginPercent is ${String(value)}: allowed is from 1 to ${MARGIN_PERCENT_MAX}`;
  throw new RaftKvError("INVALID_ARGUMENT", message);
}

/**
 * A lease: keys that were put with it end with it. It keeps itself alive until it is revoked, or the client closes.
 * When that does not succeed in time, or the cluster does not know it any more, it is lost, for good.
 */
export class Lease {
  readonly id: number;
  readonly ttlMs: number;
  /** The lease counts as lost this long before its time is over. */
  readonly #marginMs: number;
  readonly #keeper: LeaseKeeper;
  readonly #onLost: ((reason: RaftKvError) => void) | null;
  readonly #lost = new AbortController();
  /** `performance.now()` until which the cluster keeps it for certain. */
  #untilMs: number;
  #isKept = true;
  #keepTimer: Timer | null = null;
  #lossTimer: Timer | null = null;

  /** Use `client.lease`. */
  constructor(keeper: LeaseKeeper, granted: Granted, onLost: ((reason: RaftKvError) => void) | null) {
    this.id = granted.lease;
    this.ttlMs = granted.ttlMs;
    this.#marginMs = (granted.ttlMs * toMarginPercent(granted.marginPercent)) / 100;
    this.#keeper = keeper;
    this.#onLost = onLost;
    this.#untilMs = granted.sentAt + granted.ttlMs;
    this.#rearm();
  }

  /** Aborted when the lease is lost, with a RaftKvError as its reason; with CLOSED when the client was closed. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Milliseconds for which the cluster keeps it for certain, if nothing more is heard. */
  get remainingMs(): number {
    return this.#isKept ? Math.max(0, this.#untilMs - performance.now()) : 0;
  }

  /** Ends it now, and its keys with it. */
  async revoke(options: RequestOptions = NO_OPTIONS): Promise<void> {
    HOLDER_OPTIONS.check("revoke", options);
    this.stop();
    await this.#keeper.revoke(this.id, options);
  }

  /** Stops keeping it alive: it expires when its time has passed. The client's part; nothing is sent. */
  stop(): void {
    this.#isKept = false;
    this.#clear();
    this.#keeper.forget(this);
  }

  /** @internal The cluster has renewed it. @param sentAt `performance.now()` as that was asked for. */
  renewed(sentAt: number, ttlMs: number): void {
    if (!this.#isKept) return;
    this.#untilMs = Math.max(this.#untilMs, sentAt + ttlMs);
    this.#rearm();
  }

  /** @internal Nothing came of keeping it alive: once more, soon. */
  notRenewed(): void {
    if (this.#isKept) this.#rearm();
  }

  /** @internal It is gone. */
  lose(reason: RaftKvError): void {
    if (!this.#isKept) return;
    this.stop();
    this.#lost.abort(reason);
    // A program that closes its client wants its leases to end, so `onLost` is not called.
    if (reason.code !== "CLOSED") callListener(() => this.#onLost?.(reason));
  }

  /** Sets two timers: the renewal after a third of its time, and the loss when only the margin is left. */
  #rearm(): void {
    this.#clear();
    const leftMs = this.#untilMs - performance.now();
    const spentMs = this.ttlMs - leftMs;
    const untilLostMs = leftMs - this.#marginMs;
    // The pause between two tries shrinks towards the end, or the lease would be lost during it although the cluster is back.
    const pauseMs = Math.min(this.ttlMs / 10, untilLostMs / 4);
    const keepInMs = Math.max(pauseMs, this.ttlMs / 3 - spentMs, 1);
    this.#keepTimer = timer(keepInMs, () => this.#keeper.renew(this));
    this.#lossTimer = timer(Math.max(1, untilLostMs), () => this.#expire());
  }

  #expire(): void {
    const leftMs = this.#untilMs - this.#marginMs - performance.now();
    if (leftMs > 0) {
      // Times beyond what a timer takes are waited for in parts.
      this.#lossTimer = timer(leftMs, () => this.#expire());
      return;
    }
    const message = `lease ${this.id} was not kept alive within its ${this.ttlMs} ms`;
    this.lose(new RaftKvError("LEASE_NOT_FOUND", message, { lease: this.id }));
  }

  #clear(): void {
    if (this.#keepTimer !== null) clearTimeout(this.#keepTimer);
    if (this.#lossTimer !== null) clearTimeout(this.#lossTimer);
    this.#keepTimer = null;
    this.#lossTimer = null;
  }
}

/** Timers of 2^31 ms or more fire at once (J). */
const TIMER_MS_MAX = 2 ** 31 - 1;

function timer(ms: number, onFire: () => void): Timer {
  return setTimeout(onFire, Math.min(Math.ceil(ms), TIMER_MS_MAX));
}
