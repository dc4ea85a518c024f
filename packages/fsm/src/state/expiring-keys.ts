import type { Store } from "@raftkv/store";
import { DUE_MARKS_FROM, dueMark } from "./lease-numbers.js";

export interface DueKey {
  readonly key: Uint8Array;
  /** The expiry time, on the same scale as `MachineState.elapsedMs` (F11). */
  readonly dueMs: number;
}

/**
 * Finds the keys that have their own expiry time. The time is encoded in the key's lease number, so the store's lease
 * index lists these keys by time. The fields of this class are local to the replica, and no entry's result depends on
 * them (F1).
 */
export class ExpiringKeys {
  readonly #store: Store;
  #earliestMs = Infinity;
  /** The number of keys that have expired since this state machine was created. */
  expired = 0;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Called when a key is given an expiry time, encoded as a lease number (see `dueMark`). */
  marked(lease: number): void {
    this.#earliestMs = Math.min(this.#earliestMs, lease - DUE_MARKS_FROM);
  }

  /** Returns the earliest expiry time given to a key since the last call, or Infinity. */
  takeEarliestMs(): number {
    const earliestMs = this.#earliestMs;
    this.#earliestMs = Infinity;
    return earliestMs;
  }

  /** Lists the keys due between `from` and `toMs`, ordered by time and then key. May run concurrently with `apply`. */
  async between(
    from: DueKey,
    toMs: number,
    maxKeys: number,
  ): Promise<{ readonly keys: DueKey[]; readonly more: boolean }> {
    const span = { from: dueMark(from.dueMs), fromKey: from.key, to: dueMark(toMs) };
    const { marks, more } = await this.#store.leaseMarks(span, { maxKeys });
    return { keys: marks.map(({ key, lease }) => ({ key, dueMs: lease - DUE_MARKS_FROM })), more };
  }
}
