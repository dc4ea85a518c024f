import { tunable } from "@raftkv/base";
import { Slots } from "../requests/slots.js";

/**
 * A waiter's first read makes the node pass over all who have joined since. Only this many of a client's waiters join
 * a line at a time, so that a burst does not cost the square of its size.
 */
const JOINING_AT_ONCE = tunable(8, [1, 2]);

const byClient = new WeakMap<object, Map<string, LocalWaiters>>();

/** The state that one client's waiters in one line share. It lasts until the last of them has stopped waiting. */
export class LocalWaiters {
  readonly joining = new Slots(JOINING_AT_ONCE);
  /** Whether one of them has warned of a long wait. */
  hasWarned = false;
  readonly #forget: () => void;
  #count = 0;

  private constructor(forget: () => void) {
    this.#forget = forget;
  }

  /** Counts one more waiter, which must call `exit` in the end. */
  static enter(client: object, prefix: string): LocalWaiters {
    const lines = byClient.get(client) ?? new Map<string, LocalWaiters>();
    const waiters = lines.get(prefix) ?? new LocalWaiters(() => lines.delete(prefix));
    byClient.set(client, lines.set(prefix, waiters));
    waiters.#count += 1;
    return waiters;
  }

  exit(): void {
    this.#count -= 1;
    if (this.#count === 0) this.#forget();
  }
}
