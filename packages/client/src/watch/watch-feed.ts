import type { KeyRange } from "@raftkv/protocol";
import type { EventBatch, KeyNaming, Transaction, WatchEvent } from "./event-batch.js";
import type { ItemConsumer } from "./watch-iterator.js";

/** Selects the events of a watch. */
export interface WatchQuery {
  readonly range: KeyRange;
  readonly wantPrevious: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
}

/** An event takes this much memory beside its key and value. */
const EVENT_OVERHEAD_BYTES = 200;

/**
 * Holds the events of one watch until they are consumed: whole transactions, ordered by revision, each once (F6),
 * however often the watch moves to another node.
 */
export class WatchFeed {
  readonly query: WatchQuery;
  readonly #naming: KeyNaming;
  readonly #queuedBytesMax: number;
  /** The first revision that a node has still to send; 0: what comes from now on. */
  nextRevision: number;
  #queue: { readonly events: Transaction; readonly bytes: number }[] = [];
  #queuedBytes = 0;
  /** The revision of what the consumer took, until it has been given all of it; 0: none. */
  #inHand = 0;
  /** The first events of a transaction whose other events are still to come. */
  #partial: Transaction = [];
  #ending: { readonly error: unknown } | null = null;
  #consumer: ItemConsumer<WatchEvent> | null = null;

  constructor(
    query: WatchQuery,
    options: { readonly naming: KeyNaming; readonly fromRevision: number; readonly queuedBytesMax: number },
  ) {
    this.query = query;
    this.#naming = options.naming;
    this.nextRevision = options.fromRevision;
    this.#queuedBytesMax = options.queuedBytesMax;
  }

  get ended(): boolean {
    return this.#ending !== null;
  }

  /** The first revision that the consumer was not given whole. A watch that begins there misses nothing (F6). */
  get firstNotGiven(): number {
    return this.#inHand > 0 ? this.#inHand : this.#firstWaiting;
  }

  get #firstWaiting(): number {
    const [next] = this.#queue;
    return next === undefined ? this.nextRevision : revisionOf(next.events);
  }

  /** More waits for the consumer than should: the node is to send no more. */
  get isFull(): boolean {
    return this.#queuedBytes > this.#queuedBytesMax;
  }

  /** Enough was consumed to take more. */
  get hasRoom(): boolean {
    return this.#queuedBytes <= this.#queuedBytesMax / 2;
  }

  /** Another node is asked to go on with it: a transaction that was cut off comes again, whole. */
  restart(): void {
    this.#partial = [];
  }

  /** @param revision the store's revision when the node took the watch. */
  placed(revision: number): void {
    if (this.nextRevision === 0) this.nextRevision = revision + 1;
  }

  add(batch: EventBatch): void {
    for (const events of batch.transactions(this.#naming)) {
      const revision = revisionOf(events);
      if (revision < this.nextRevision) continue;
      if (this.#partial.length === 0) this.#partial = events;
      else if (revisionOf(this.#partial) === revision) this.#partial = [...this.#partial, ...events];
      else {
        this.#deliver();
        this.#partial = events;
      }
    }
    if (batch.moreOfRevision) return;
    this.#deliver();
    this.nextRevision = Math.max(this.nextRevision, batch.revision + 1);
  }

  /** Gives the next transaction, or what the watch ended with, once all before was consumed. One consumer at a time. */
  take(consumer: ItemConsumer<WatchEvent>): void {
    const next = this.#queue.shift();
    if (next !== undefined) {
      this.#queuedBytes -= next.bytes;
      this.#give(consumer, next.events);
    } else if (this.#ending === null) this.#consumer = consumer;
    else tellEnd(consumer, this.#ending.error);
  }

  /** Gives all transactions that wait, at once. */
  takeWaiting(): readonly Transaction[] {
    const waiting = this.#queue.map(({ events }) => events);
    this.#queue = [];
    this.#queuedBytes = 0;
    return waiting;
  }

  /** The consumer was given all that it took. */
  gave(): void {
    this.#inHand = 0;
  }

  /** Drops what waits, because the consumer wants no more. */
  discard(): void {
    this.nextRevision = this.#firstWaiting;
    this.#queue = [];
  }

  /** The consumer still gets what waits, and then the end. @param error null for an end without an error. */
  end(error: unknown): void {
    if (this.#ending !== null) return;
    this.#ending = { error };
    const consumer = this.#consumer;
    this.#consumer = null;
    if (consumer !== null) tellEnd(consumer, error);
  }

  #deliver(): void {
    const events = this.#partial;
    if (events.length === 0) return;
    this.#partial = [];
    this.nextRevision = revisionOf(events) + 1;
    const consumer = this.#consumer;
    if (consumer !== null) {
      this.#consumer = null;
      this.#give(consumer, events);
      return;
    }
    let bytes = 0;
    for (const event of events) bytes += bytesOf(event);
    this.#queue.push({ events, bytes });
    this.#queuedBytes += bytes;
  }

  #give(consumer: ItemConsumer<WatchEvent>, events: Transaction): void {
    // The consumer may say within the call that it has given them on.
    this.#inHand = revisionOf(events);
    consumer.took(events);
  }
}

function tellEnd(consumer: ItemConsumer<WatchEvent>, error: unknown): void {
  if (error === null) consumer.took(null);
  else consumer.failed(error);
}

function revisionOf(events: Transaction): number {
  return events[0]?.revision ?? 0;
}

function bytesOf({ key, kv, previous }: WatchEvent): number {
  return EVENT_OVERHEAD_BYTES + key.length + (kv?.value.length ?? 0) + (previous?.value.length ?? 0);
}
