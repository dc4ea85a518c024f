/**
 * A transaction that has had a conflict queues at each key that it uses (see `KeyTurns`). A turn is its place in those
 * queues. The turn is granted, and the transaction runs again, once no earlier turn conflicts with it.
 */
export interface Turn {
  /** Maps each key name to true if the key is written, and to false if it is only read. */
  readonly keys: ReadonlyMap<string, boolean>;
  /** The number of keys at which an earlier turn still blocks this one. The turn is granted at 0. */
  blockedIn: number;
  /** Whether the transaction keeps hitting conflicts. If so, transactions without a turn must not write these keys. */
  isUrgent: boolean;
  /** Whether the transaction may run once before its turn is granted (see `inviteBehind`). */
  isInvited: boolean;
  /** Called when the turn is granted or invited. */
  wake: (() => void) | null;
}

/**
 * The number of waiters per key that `inviteBehind` lets run before their turn. The number is small because an early
 * run is wasted if the transaction turns out to write. A queue of transactions that write nothing still drains quickly,
 * because each of them invites further waiters.
 */
const INVITED_PER_KEY = 2;

/** The queue of turns at one key. `front` holds either one writer or any number of readers. */
class KeyQueue {
  readonly front = new Set<Turn>();
  /** The waiting turns, in arrival order. */
  readonly behind = new Set<Turn>();
  isWriterInFront = false;
  /** The newest version of the key that a transaction in this queue has read. */
  modRevision = 0;

  /** Moves the turn to the front unless it conflicts with a turn that is already there. */
  admit(turn: Turn, isWriter: boolean): boolean {
    if (this.front.size > 0 && (isWriter || this.isWriterInFront)) return false;
    this.front.add(turn);
    this.isWriterInFront = isWriter;
    return true;
  }
}

/**
 * Per-key queues in which a client's transactions wait after a conflict. A turn joins all its queues in one step, so
 * all queues order any two turns the same way and no deadlock is possible.
 *
 * Turns only avoid wasted work. The compares in the commit keep a transaction correct with or without a turn.
 */
export class KeyTurns {
  readonly #queues = new Map<string, KeyQueue>();

  join(keys: ReadonlyMap<string, boolean>): Turn {
    const turn: Turn = { keys, blockedIn: 0, isUrgent: false, isInvited: false, wake: null };
    for (const [name, isWriter] of keys) {
      const queue = this.#queues.get(name) ?? new KeyQueue();
      this.#queues.set(name, queue);
      if (queue.behind.size === 0 && queue.admit(turn, isWriter)) continue;
      queue.behind.add(turn);
      turn.blockedIn += 1;
    }
    return turn;
  }

  /** Releases a turn, granted or not. It is idempotent. */
  leave(turn: Turn): void {
    for (const name of turn.keys.keys()) {
      const queue = this.#queues.get(name);
      if (queue === undefined || !(queue.front.delete(turn) || queue.behind.delete(turn))) continue;
      for (const waiter of queue.behind) {
        if (!queue.admit(waiter, waiter.keys.get(name) === true)) break;
        queue.behind.delete(waiter);
        waiter.blockedIn -= 1;
        if (waiter.blockedIn === 0) waiter.wake?.();
      }
      if (queue.front.size === 0) this.#queues.delete(name);
    }
  }

  /**
   * Lets some waiters run before their turn, at each key that `turn` queued to write but did not write. For example, if
   * a transaction finds an item sold out and writes nothing, the transactions behind it will probably write nothing
   * either, so they need not run one at a time.
   * @param used the keys that the transaction accessed in its last run, in the format of `Turn.keys`.
   */
  inviteBehind(turn: Turn, used: ReadonlyMap<string, boolean>): void {
    for (const [name, isWriter] of turn.keys) {
      if (!isWriter || used.get(name) === true) continue;
      let invitationsLeft = INVITED_PER_KEY;
      for (const waiter of this.#queues.get(name)?.behind ?? []) {
        if (waiter === turn || waiter.isInvited) continue;
        waiter.isInvited = true;
        waiter.wake?.();
        invitationsLeft -= 1;
        if (invitationsLeft === 0) break;
      }
    }
  }

  /**
   * Records the versions that a transaction has read. Returns true if another one has read a newer version of one of
   * those keys.
   */
  noteReads(prefix: string, reads: ReadonlyMap<string, { readonly modRevision: number } | null>): boolean {
    let isOutdated = false;
    for (const [name, kv] of reads) {
      const queue = this.#queues.get(prefix + name);
      if (queue === undefined || kv === null) continue;
      if (kv.modRevision < queue.modRevision) isOutdated = true;
      else queue.modRevision = kv.modRevision;
    }
    return isOutdated;
  }

  isInFront(turn: Turn, name: string): boolean {
    return this.#queues.get(name)?.front.has(turn) === true;
  }

  /** Returns the turns at the front of each queue that `turn` has joined, which may include `turn` itself. */
  inFrontOf(turn: Turn): Turn[] {
    return [...turn.keys.keys()].flatMap((name) => [...(this.#queues.get(name)?.front ?? [])]);
  }

  /** Returns whether writing these keys would conflict with an urgent turn. */
  isClaimed(keys: ReadonlyMap<string, boolean>): boolean {
    for (const [name, isWriter] of keys) {
      if (!isWriter) continue;
      for (const turn of this.#queues.get(name)?.front ?? []) if (turn.isUrgent) return true;
    }
    return false;
  }
}
