import { EncodedEvent } from "@raftkv/protocol";
import { CompactedError } from "@raftkv/store";
import type { Change, KeyValue, Store } from "@raftkv/store";
import type { WatchEvent } from "../service.js";

const KEPT_BYTES = 1024 * 1024;
/** The approximate size of a key's numeric fields in an event. */
const COUNTERS_BYTES = 32;

/** Caches each change's event so that watches share it. An instance is valid for one event-loop turn. */
export class ChangeEvents {
  readonly #store: Pick<Store, "get">;
  readonly #kept = new Map<Change, EncodedEvent>();
  readonly #keptWithPrevious = new Map<Change, EncodedEvent>();
  #decoded: readonly [Map<Change, WatchEvent>, Map<Change, WatchEvent>] | null = null;
  #keptBytes = 0;

  constructor(store: Pick<Store, "get">) {
    this.#store = store;
  }

  /** Returns the event in the native encoding. The previous value is omitted if it has been compacted. */
  of(change: Change, wantPrevious: boolean): EncodedEvent {
    const kept = wantPrevious ? this.#keptWithPrevious : this.#kept;
    const known = kept.get(change);
    if (known !== undefined) return known;
    const event = encoded(change, wantPrevious ? this.#before(change) : null);
    this.#makeRoom(event.wire.bytes.length);
    kept.set(change, event);
    return event;
  }

  /** Like `of`, but returns a plain object for other protocols to encode. */
  decoded(change: Change, wantPrevious: boolean): WatchEvent {
    this.#decoded ??= [new Map(), new Map()];
    const kept = this.#decoded[wantPrevious ? 1 : 0];
    const known = kept.get(change);
    if (known !== undefined) return known;
    const event = { change, previous: wantPrevious ? this.#before(change) : null, encoded: null };
    this.#makeRoom(eventBytes(event));
    kept.set(change, event);
    return event;
  }

  #makeRoom(bytes: number): void {
    this.#keptBytes += bytes;
    if (this.#keptBytes <= KEPT_BYTES) return;
    for (const kept of [this.#kept, this.#keptWithPrevious, ...(this.#decoded ?? [])]) kept.clear();
    this.#keptBytes = 0;
  }

  /**
   * Returns the key's previous value. The key did not change between `previousRevision` and `revision - 1`, so a read
   * at either gives that value. The later one is used because it is less likely to have been compacted.
   */
  #before({ key, previousRevision, revision }: Change): KeyValue | null {
    if (previousRevision === 0) return null;
    try {
      return this.#store.get(key, { revision: revision - 1 });
    } catch (error) {
      if (error instanceof CompactedError) return null;
      throw error;
    }
  }
}

export function eventBytes({ change, previous }: WatchEvent): number {
  const before = previous === null ? 0 : previous.key.length + previous.value.length + COUNTERS_BYTES;
  return change.key.length + change.value.length + COUNTERS_BYTES + before;
}

function encoded(change: Change, previous: KeyValue | null): EncodedEvent {
  const { key, value, revision: modRevision, createRevision, version, lease } = change;
  return new EncodedEvent(
    change.kind === "delete"
      ? { kind: "delete", key, modRevision, previous }
      : { kind: "put", key, value, createRevision, modRevision, version, lease, previous },
  );
}
