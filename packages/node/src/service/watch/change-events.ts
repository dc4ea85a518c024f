import { WireEvent } from "@raftkv/protocol";
import { CompactedError } from "@raftkv/store";
import type { Change, HeldHistory, KeyValue } from "@raftkv/store";
import type { WatchEvent } from "../service.js";

const CACHE_BYTES_MAX = 1024 * 1024;
/** Limits the previous values that one turn reads, since those reads block, and a measuring sink is never full (C5, C7). */
const PREVIOUS_BYTES_PER_TURN = 4 * 1024 * 1024;
/** The approximate size of a key's numeric fields in an event. */
const COUNTERS_BYTES = 32;

/** Caches each change's event so that watches share it. An instance is valid for one event-loop turn. */
export class ChangeEvents {
  readonly #store: Pick<HeldHistory, "get">;
  readonly #wireEvents = new Map<Change, WireEvent>();
  readonly #wireWithPrevious = new Map<Change, WireEvent>();
  /** The caches of `decoded`, without and with the previous value. They are created at its first call. */
  #decoded: readonly [Map<Change, WatchEvent>, Map<Change, WatchEvent>] | null = null;
  #cacheBytes = 0;
  #previousBytesLeft: number;

  constructor(store: Pick<HeldHistory, "get">, turnFactor = 1) {
    this.#store = store;
    this.#previousBytesLeft = turnFactor * PREVIOUS_BYTES_PER_TURN;
  }

  /** Is true once this turn has read its share of previous values. */
  get isSpent(): boolean {
    return this.#previousBytesLeft <= 0;
  }

  /** Returns the event for the native protocol. The previous value is omitted if it has been compacted. */
  of(change: Change, wantPrevious: boolean): WireEvent {
    const cache = wantPrevious ? this.#wireWithPrevious : this.#wireEvents;
    const cachedEvent = cache.get(change);
    if (cachedEvent !== undefined) return cachedEvent;
    const event = wireEventOf(change, wantPrevious ? this.#previousValue(change) : null);
    this.#makeRoom(event.bytes);
    cache.set(change, event);
    return event;
  }

  /** Like `of`, but returns a plain object for other protocols to encode. */
  decoded(change: Change, wantPrevious: boolean): WatchEvent {
    this.#decoded ??= [new Map(), new Map()];
    const cache = this.#decoded[wantPrevious ? 1 : 0];
    const cachedEvent = cache.get(change);
    if (cachedEvent !== undefined) return cachedEvent;
    const event = { change, previous: wantPrevious ? this.#previousValue(change) : null, encoded: null };
    this.#makeRoom(eventBytes(event));
    cache.set(change, event);
    return event;
  }

  #makeRoom(bytes: number): void {
    this.#cacheBytes += bytes;
    if (this.#cacheBytes <= CACHE_BYTES_MAX) return;
    for (const cache of [this.#wireEvents, this.#wireWithPrevious, ...(this.#decoded ?? [])]) cache.clear();
    this.#cacheBytes = 0;
  }

  /**
   * Returns the key's previous value. The key did not change between `previousRevision` and `revision - 1`, so a read
   * at either gives that value. The later one is used because it is less likely to have been compacted.
   */
  #previousValue({ key, previousRevision, revision }: Change): KeyValue | null {
    if (previousRevision === 0) return null;
    try {
      const previous = this.#store.get(key, { revision: revision - 1 });
      this.#previousBytesLeft -= previous?.value.length ?? 0;
      return previous;
    } catch (error) {
      if (error instanceof CompactedError) return null;
      throw error;
    }
  }
}

export function eventBytes({ change, previous }: WatchEvent): number {
  const previousBytes = previous === null ? 0 : previous.key.length + previous.value.length + COUNTERS_BYTES;
  return change.key.length + change.value.length + COUNTERS_BYTES + previousBytes;
}

function wireEventOf(change: Change, previous: KeyValue | null): WireEvent {
  const { key, value, revision: modRevision, createRevision, version, lease } = change;
  return new WireEvent(
    change.kind === "delete"
      ? { kind: "delete", key, modRevision, previous }
      : { kind: "put", key, value, createRevision, modRevision, version, lease, previous },
  );
}
