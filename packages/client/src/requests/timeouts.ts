import { clearImmediate, clearTimeout, performance, setImmediate, setTimeout } from "@raftkv/base/timers";
import type { Immediate, Timer } from "@raftkv/base/timers";

/** An item in `Timeouts`. The list is intrusive, so a timeout allocates no extra object. */
export class Timed {
  /** The due time, on the `performance.now()` clock. */
  dueAt = 0;
  previous: Timed | null = null;
  next: Timed | null = null;
}

/**
 * Runs many timeouts on one timer. Timeouts of equal duration expire in insertion order, so each duration has its own
 * list, and adding and removing take constant time. Most requests of a client share one duration.
 */
export class Timeouts<T extends Timed> {
  readonly #onDue: (item: T) => void;
  /** Maps a duration in milliseconds to the head of its circular list. The head is a sentinel, not an item. */
  readonly #rings = new Map<number, Timed>();
  #timer: Timer | null = null;
  #immediate: Immediate | null = null;
  /** The due time for which the timer is set, or infinity if it is not set. */
  #armedFor = Number.POSITIVE_INFINITY;

  constructor(onDue: (item: T) => void) {
    this.#onDue = onDue;
  }

  /** @param ms an integer. Callers should round varying durations to keep the number of lists small. */
  add(item: T, ms: number): void {
    let head = this.#rings.get(ms);
    if (head === undefined) {
      head = new Timed();
      head.previous = head;
      head.next = head;
      this.#rings.set(ms, head);
    }
    item.dueAt = performance.now() + ms;
    const last = head.previous ?? head;
    item.previous = last;
    item.next = head;
    last.next = item;
    head.previous = item;
    if (item.dueAt < this.#armedFor) this.#arm(item.dueAt);
  }

  remove(item: T): void {
    const { previous, next } = item;
    if (previous === null || next === null) return;
    previous.next = next;
    next.previous = previous;
    item.previous = null;
    item.next = null;
  }

  /** Removes and returns all items without firing them. */
  drain(): T[] {
    const items: T[] = [];
    for (const head of this.#rings.values()) {
      for (let item = head.next; item !== null && item !== head; item = head.next) {
        this.remove(item as T);
        items.push(item as T);
      }
    }
    this.#rings.clear();
    this.#disarm();
    return items;
  }

  #arm(dueAt: number): void {
    this.#disarm();
    this.#armedFor = dueAt;
    const delayMs = Math.max(1, Math.ceil(dueAt - performance.now()));
    this.#timer = setTimeout(() => {
      // After a process stall, a reply may be waiting unread. `setImmediate` lets the event loop read it first.
      const now = performance.now();
      this.#immediate = setImmediate(() => this.#fire(now));
    }, delayMs);
  }

  #disarm(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (this.#immediate !== null) clearImmediate(this.#immediate);
    this.#timer = null;
    this.#immediate = null;
    this.#armedFor = Number.POSITIVE_INFINITY;
  }

  #fire(now: number): void {
    this.#disarm();
    const due: T[] = [];
    let earliest = Number.POSITIVE_INFINITY;
    for (const [ms, head] of this.#rings) {
      let first = head.next;
      while (first !== null && first !== head && first.dueAt <= now) {
        this.remove(first as T);
        due.push(first as T);
        first = head.next;
      }
      if (first === null || first === head) this.#rings.delete(ms);
      else earliest = Math.min(earliest, first.dueAt);
    }
    if (earliest < Number.POSITIVE_INFINITY) this.#arm(earliest);
    // Sort by due time, because the items come from several lists if the timer fired late.
    due.sort((left, right) => left.dueAt - right.dueAt);
    // The callbacks come last, because they may add and remove items.
    for (const item of due) this.#onDue(item);
  }
}
