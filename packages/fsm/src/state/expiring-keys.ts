import type { Store } from "@raftkv/store";
import { DUE_MARKS_FROM, dueMark } from "./lease-numbers.js";

export interface DueKey {
  readonly key: Uint8Array;
  /** In elapsed time (F11). */
  readonly dueMs: number;
}

/**
 * The keys that have a due time of their own. They stand in the store's index of leases, and not in the small state. What is kept here is this
 * replica's own, and no entry depends on it (F1).
 */
export class ExpiringKeys {
  readonly #store: Store;
  #earliestMs = Infinity;
  /** Keys that expired since this state machine was made. */
  expired = 0;

  constructor(store: Store) {
    this.#store = store;
  }

  /** A key was given this mark. */
  marked(lease: number): void {
    this.#earliestMs = Math.min(this.#earliestMs, lease - DUE_MARKS_FROM);
  }

  /** The earliest due time that a key was given since the last call; Infinity if none was. */
  takeEarliestMs(): number {
    const earliestMs = this.#earliestMs;
    this.#earliestMs = Infinity;
    return earliestMs;
  }

  /** The keys from `from` on that fall due before `toMs`, by time and then by key, while entries go on being applied. */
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
