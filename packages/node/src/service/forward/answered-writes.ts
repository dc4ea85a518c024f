import type { ServingGroup } from "../../group/serving.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { unavailable } from "../../base/refusals.js";

const NOT_REPLAYED = unavailable("this node has not caught up with its leader since it started");

interface Waiting {
  /** This is 0 if only the writes from before the start are waited for. */
  readonly index: number;
  readonly expiresAtMs: number;
  readonly onApplied: () => void;
  readonly onLate: () => void;
}

/**
 * How far the writes reach that this node has answered. The leader's answer mostly comes before this node has applied the write. Whatever
 * shows this node's own state waits here for the rest, so that a client never finds its write undone at the member that confirmed it (C10).
 */
export class AnsweredWrites {
  readonly #serving: () => ServingGroup | null;
  #index = 0;
  #revision = 0;
  #waiting: Waiting[] = [];

  constructor(serving: () => ServingGroup | null) {
    this.#serving = serving;
  }

  /** The highest revision in an answer. */
  get revision(): number {
    return this.#revision;
  }

  note(index: number, revision: number): void {
    if (index > this.#index) this.#index = index;
    if (revision > this.#revision) this.#revision = revision;
  }

  /** Calls `onApplied` when all that is answered by now is applied here, or no leader is known. Calls `onLate` if the time is over first. */
  whenApplied(expiresAtMs: number, onApplied: () => void, onLate: () => void): void {
    if (this.#mayShow(this.#index)) {
      onApplied();
      return;
    }
    this.#waiting.push({ index: this.#index, expiresAtMs, onApplied, onLate });
    this.#serving()?.group.willRead();
  }

  /**
   * Null if this node has applied all that it may have answered before its start, or knows no leader. Otherwise the promise gives null
   * once that holds, or a refusal when the time is over. A watch that began earlier would get old writes as new events.
   */
  replay(expiresAtMs: number): Promise<RequestRefusal | null> | null {
    if (this.#mayShow(0)) return null;
    return new Promise((resolve) => {
      const onLate = (): void => resolve(NOT_REPLAYED);
      this.#waiting.push({ index: 0, expiresAtMs, onApplied: () => resolve(null), onLate });
      this.#serving()?.group.willRead();
    });
  }

  /** Ends the waits that are over. `nowMs` is left out when only the applied index has changed. */
  look(nowMs = -Infinity): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const one of waiting) {
      if (this.#mayShow(one.index)) one.onApplied();
      else if (one.expiresAtMs <= nowMs) one.onLate();
      else this.#waiting.push(one);
    }
  }

  #mayShow(index: number): boolean {
    const group = this.#serving()?.group;
    if (group === undefined || !group.hasData) return true;
    // A restart forgets what was answered and returns the store to its checkpoint (S3). Any write of this run lies behind all that.
    const needed = index > 0 ? index : (group.firstReadIndex ?? Infinity);
    // A member that is cut off still answers from what it has.
    return needed <= group.appliedIndex || group.leader === null;
  }
}
