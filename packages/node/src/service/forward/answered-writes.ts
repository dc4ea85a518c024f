import { simulator } from "@raftkv/base";
import type { RequestRefusal } from "../../base/refusals.js";
import { NOT_REPLAYED } from "../../base/refusals.js";
import type { ForwardingGroup } from "./forward-handler.js";

interface Waiter {
  /** The log index to wait for. 0 means the writes that this node acknowledged before it last restarted. */
  readonly index: number;
  readonly expiresAtMs: number;
  readonly onApplied: () => void;
  readonly onLate: () => void;
}

/**
 * Tracks the latest write that this node has acknowledged. The leader's reply usually arrives before this node has
 * applied the write. Reads of local state wait here, so that a client always sees its write on the member that
 * acknowledged it (C10).
 */
export class AnsweredWrites {
  readonly #serving: () => ForwardingGroup | null;
  #index = 0;
  #revision = 0;
  #waiters: Waiter[] = [];

  constructor(serving: () => ForwardingGroup | null) {
    this.#serving = serving;
  }

  get revision(): number {
    return this.#revision;
  }

  note(index: number, revision: number): void {
    if (index > this.#index) this.#index = index;
    if (revision > this.#revision) this.#revision = revision;
  }

  /**
   * Calls `onApplied` once this node has applied all the writes that it has acknowledged, or knows no leader. Calls
   * `onLate` instead if the deadline passes first.
   */
  whenApplied(expiresAtMs: number, onApplied: () => void, onLate: () => void): void {
    if (this.#mayServe(this.#index)) {
      onApplied();
      return;
    }
    simulator?.mark("a read waits for a write that its member has answered", this.#index > 0);
    this.#waiters.push({ index: this.#index, expiresAtMs, onApplied, onLate });
    this.#serving()?.group.willRead();
  }

  /**
   * Waits until this node has applied every write that it may have acknowledged before it restarted. Without this wait,
   * a new watch would deliver those old writes as new events. Returns null if no wait is needed or no leader is known.
   * The promise resolves with null on success, or with a refusal at the deadline.
   */
  replay(expiresAtMs: number): Promise<RequestRefusal | null> | null {
    if (this.#mayServe(0)) return null;
    return new Promise((resolve) => {
      simulator?.mark("a watch waits for the writes from before a restart");
      const onLate = (): void => resolve(NOT_REPLAYED);
      this.#waiters.push({ index: 0, expiresAtMs, onApplied: () => resolve(null), onLate });
      this.#serving()?.group.willRead();
    });
  }

  /** Completes the waits that are satisfied or have expired. Omit `nowMs` if only the applied index has changed. */
  look(nowMs = -Infinity): void {
    if (this.#waiters.length === 0) return;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) {
      simulator?.mark(
        "a member does not apply its answered write in time",
        waiter.expiresAtMs <= nowMs && !this.#mayServe(waiter.index),
      );
      if (this.#mayServe(waiter.index)) waiter.onApplied();
      else if (waiter.expiresAtMs <= nowMs) waiter.onLate();
      else this.#waiters.push(waiter);
    }
  }

  #mayServe(index: number): boolean {
    const group = this.#serving()?.group;
    if (group === undefined || !group.hasData) return true;
    // An `index` of 0 stands for the writes acknowledged before the last restart. The store may lack those writes,
    // because a restart resets it to its checkpoint (S3). Their indexes are unknown, but none is higher than the first
    // read index obtained since the restart, so wait for that index.
    const needed = index > 0 ? index : (group.firstReadIndex ?? Infinity);
    simulator?.mark(
      "a member without a leader shows state older than its answer",
      index > group.appliedIndex && group.leader === null,
    );
    // Without a leader this member cannot catch up, so it serves its local state once it has started.
    return needed <= group.appliedIndex || (group.leader === null && this.#serving()?.calls !== "later");
  }
}
