import { WATCH_ID_BYTES, encodeWatchEvents, eventsFrameBytes } from "@raftkv/protocol";
import type { WireEvent, PackedFrame } from "@raftkv/protocol";

/** A sequence of events, and the watches that receive exactly that sequence. */
interface Delivery {
  readonly events: readonly WireEvent[];
  readonly eventBytes: number;
  readonly moreOfRevision: boolean;
  readonly watchIds: number[];
  readonly index: number;
}

/**
 * Collects the events for one connection's watches. Watches that get the same events share a frame. With a thousand
 * watches on one key, a put then costs one frame instead of a thousand.
 */
export class EventFanOut {
  readonly #frameBytes: number;
  #deliveries: Delivery[] = [];
  readonly #byFirstEvent = new Map<WireEvent, Delivery>();
  /**
   * The index of each watch's latest delivery. A watch may join only a delivery with a higher index, so that its events
   * stay in order (F6).
   */
  readonly #lastIndexByWatch = new Map<number, number>();
  #bytes = 0;

  constructor(frameBytes: number) {
    this.#frameBytes = frameBytes;
  }

  get isEmpty(): boolean {
    return this.#deliveries.length === 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add(watchId: number, events: readonly WireEvent[], moreOfRevision: boolean): void {
    const [first] = events;
    if (first === undefined) return;
    const candidate = this.#byFirstEvent.get(first);
    if (candidate !== undefined && this.#canJoin(candidate, watchId, events, moreOfRevision)) {
      this.#bytes += WATCH_ID_BYTES;
      candidate.watchIds.push(watchId);
      this.#lastIndexByWatch.set(watchId, candidate.index);
      return;
    }
    let eventBytes = 0;
    for (const { bytes } of events) eventBytes += bytes;
    const index = this.#deliveries.length;
    const delivery = { events, eventBytes, moreOfRevision, watchIds: [watchId], index };
    this.#deliveries.push(delivery);
    this.#bytes += eventsFrameBytes(1, eventBytes);
    this.#byFirstEvent.set(first, delivery);
    this.#lastIndexByWatch.set(watchId, index);
  }

  take(): readonly PackedFrame[] {
    const deliveries = this.#deliveries;
    this.#deliveries = [];
    this.#byFirstEvent.clear();
    this.#lastIndexByWatch.clear();
    this.#bytes = 0;
    return deliveries.flatMap(({ watchIds, events, moreOfRevision }) =>
      encodeWatchEvents(watchIds, events, this.#frameBytes, moreOfRevision),
    );
  }

  #canJoin(
    delivery: Delivery,
    watchId: number,
    events: readonly WireEvent[],
    moreOfRevision: boolean,
  ): boolean {
    return (
      delivery.moreOfRevision === moreOfRevision &&
      eventsFrameBytes(delivery.watchIds.length + 1, delivery.eventBytes) <= this.#frameBytes &&
      (this.#lastIndexByWatch.get(watchId) ?? -1) < delivery.index &&
      areSame(delivery.events, events)
    );
  }
}

/** This runs for each event of each watch, so it is a plain loop without a callback. */
function areSame(some: readonly WireEvent[], others: readonly WireEvent[]): boolean {
  if (some.length !== others.length) return false;
  for (let at = 0; at < some.length; at += 1) if (some[at] !== others[at]) return false;
  return true;
}
