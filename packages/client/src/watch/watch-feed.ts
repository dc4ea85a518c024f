import type { KeyRange } from "@raftkv/protocol";
import { isChunkKey } from "../model/records.js";
import type { EventBatch, KeyNaming, Transaction, WatchEvent } from "./event-batch.js";
import type { ItemConsumer } from "./watch-iterator.js";

export interface WatchQuery {
  readonly range: KeyRange;
  readonly wantPrevious: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly skipsStreams?: boolean;
}

/** The memory that an event uses in addition to its key and value. */
const EVENT_OVERHEAD_BYTES = 200;

/**
 * Buffers a watch's events until they are consumed. It delivers whole transactions, in revision order and exactly once
 * (F6), however often the watch moves to another node.
 */
export class WatchFeed {
  readonly query: WatchQuery;
  readonly #naming: KeyNaming;
  readonly #queuedBytesMax: number;
  /** The next revision to request from a node, or 0 to start after the current revision. */
  nextRevision: number;
  /** Where the watch has begun, if its events came before any reply to its registration. That reply may be lost. */
  #startRevision: number | null = null;
  #queue: { readonly events: Transaction; readonly bytes: number }[] = [];
  #queuedBytes = 0;
  /** The revision that the consumer is partway through, or 0. */
  #deliveringRevision = 0;
  /** The events of a transaction that has not arrived completely yet. */
  #incompleteEvents: Transaction = [];
  /** Null while the feed runs. After a normal end, `error` is null. */
  #ending: { readonly error: unknown } | null = null;
  /** The consumer whose `take` found the queue empty. It gets the next transaction directly. */
  #waitingConsumer: ItemConsumer<WatchEvent> | null = null;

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

  /** The first revision that was not fully delivered. A new watch that starts there misses nothing (F6). */
  get firstUndelivered(): number {
    return this.#deliveringRevision > 0 ? this.#deliveringRevision : this.#firstQueuedRevision;
  }

  get #firstQueuedRevision(): number {
    const [next] = this.#queue;
    return next === undefined ? this.nextRevision : revisionOf(next.events);
  }

  /** Whether the buffer is over its limit, so that the node must stop sending. */
  get isFull(): boolean {
    return this.#queuedBytes > this.#queuedBytesMax;
  }

  /** Whether a paused watch may resume. Half of the buffer must be free, so that it does not pause again at once. */
  get hasCapacity(): boolean {
    return this.#queuedBytes <= this.#queuedBytesMax / 2;
  }

  /** Drops an incomplete transaction before the watch is registered again. The node will resend all of it. */
  restart(): void {
    this.#incompleteEvents = [];
  }

  /**
   * Returns the revision at which the watch has started.
   * @param revision the store revision at which the node registered the watch.
   */
  registered(revision: number): number {
    if (this.nextRevision === 0) this.nextRevision = revision + 1;
    return this.#startRevision ?? revision;
  }

  add(batch: Pick<EventBatch, "moreOfRevision" | "revision" | "transactions">): void {
    for (const events of batch.transactions(this.#naming)) {
      const revision = revisionOf(events);
      if (revision < this.nextRevision) continue;
      if (this.#incompleteEvents.length === 0) this.#incompleteEvents = events;
      else if (revisionOf(this.#incompleteEvents) === revision)
        this.#incompleteEvents = [...this.#incompleteEvents, ...events];
      else {
        this.#completeTransaction();
        this.#incompleteEvents = events;
      }
    }
    if (batch.moreOfRevision) return;
    this.#completeTransaction();
    if (this.nextRevision === 0) this.#startRevision = batch.revision;
    this.nextRevision = Math.max(this.nextRevision, batch.revision + 1);
  }

  /** Delivers the next transaction, or the end of the watch once the buffer is empty. Only one consumer may wait. */
  take(consumer: ItemConsumer<WatchEvent>): void {
    const next = this.#queue.shift();
    if (next !== undefined) {
      this.#queuedBytes -= next.bytes;
      this.#give(consumer, next.events);
    } else if (this.#ending === null) this.#waitingConsumer = consumer;
    else reportEnd(consumer, this.#ending.error);
  }

  takeWaiting(): readonly Transaction[] {
    const waiting = this.#queue.map(({ events }) => events);
    this.#queue = [];
    this.#queuedBytes = 0;
    return waiting;
  }

  /** Records that the last transaction was fully delivered to the application. */
  gave(): void {
    this.#deliveringRevision = 0;
  }

  /** Drops the buffered events because the consumer has stopped. */
  discard(): void {
    this.nextRevision = this.#firstQueuedRevision;
    this.#queue = [];
  }

  /** Ends the feed after the buffered events. @param error null for a normal end. */
  end(error: unknown): void {
    if (this.#ending !== null) return;
    this.#ending = { error };
    const consumer = this.#waitingConsumer;
    this.#waitingConsumer = null;
    if (consumer !== null) reportEnd(consumer, error);
  }

  #completeTransaction(): void {
    const allEvents = this.#incompleteEvents;
    if (allEvents.length === 0) return;
    this.#incompleteEvents = [];
    if (this.nextRevision === 0) this.#startRevision = revisionOf(allEvents) - 1;
    this.nextRevision = revisionOf(allEvents) + 1;
    const events =
      this.query.skipsStreams === true ? allEvents.filter(({ key }) => !isChunkKey(key)) : allEvents;
    if (events.length === 0) return;
    const consumer = this.#waitingConsumer;
    if (consumer !== null) {
      this.#waitingConsumer = null;
      this.#give(consumer, events);
      return;
    }
    let bytes = 0;
    for (const event of events) bytes += bytesOf(event);
    this.#queue.push({ events, bytes });
    this.#queuedBytes += bytes;
  }

  #give(consumer: ItemConsumer<WatchEvent>, events: Transaction): void {
    // This is set first, because `took` may call `gave` synchronously.
    this.#deliveringRevision = revisionOf(events);
    consumer.took(events);
  }
}

function reportEnd(consumer: ItemConsumer<WatchEvent>, error: unknown): void {
  if (error === null) consumer.took(null);
  else consumer.failed(error);
}

function revisionOf(events: Transaction): number {
  return events[0]?.revision ?? 0;
}

function bytesOf({ key, kv, previous }: WatchEvent): number {
  return EVENT_OVERHEAD_BYTES + key.length + (kv?.value.length ?? 0) + (previous?.value.length ?? 0);
}
